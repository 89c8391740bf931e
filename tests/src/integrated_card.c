// A Vulkan driver that presents Mesa's software driver as an integrated card with a heap of HEAP_BYTES. It refuses every
// large buffer, and appends its size to the file BUFFERS.
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);
// The beginnings of VkPhysicalDeviceProperties, VkPhysicalDeviceMemoryProperties and VkBufferCreateInfo.
struct Properties {
    uint32_t versions_and_ids[4], type;
    char name[256], cache_id[16];
    _Alignas(8) uint32_t earlier_limits[7];
    uint32_t storage_range_max;
};
struct Memory { uint32_t type_count, types[32][2], heap_count; uint64_t first_heap_bytes; };
struct BufferInfo { uint32_t type; void *next; uint32_t flags; uint64_t bytes; };
struct Properties2 { uint32_t type; void *next; struct Properties properties; };
struct Memory2 { uint32_t type; void *next; struct Memory memory; };

enum { INTEGRATED = 1, OUT_OF_DEVICE_MEMORY = -2, LARGE_BYTES = 64 << 20 };

static void *mesa_vkGetDeviceProcAddr, *mesa_vkCreateBuffer, *mesa_vkGetPhysicalDeviceMemoryProperties2;
static void *mesa_vkGetPhysicalDeviceProperties, *mesa_vkGetPhysicalDeviceProperties2;

#define MESA(function) ((__typeof__(function) *)mesa_##function)
#define REPLACE(function)                        \
    if (found && strcmp(name, #function) == 0) { \
        mesa_##function = found;                 \
        return function;                         \
    }

static void describe(struct Properties *properties) {
    properties->type = INTEGRATED;
    properties->storage_range_max = UINT32_MAX;
}

static void vkGetPhysicalDeviceProperties(Handle card, struct Properties *properties) {
    MESA(vkGetPhysicalDeviceProperties)(card, properties);
    describe(properties);
}

static void vkGetPhysicalDeviceProperties2(Handle card, struct Properties2 *chain) {
    MESA(vkGetPhysicalDeviceProperties2)(card, chain);
    describe(&chain->properties);
}

static void vkGetPhysicalDeviceMemoryProperties2(Handle card, struct Memory2 *chain) {
    // The only structure that may follow is VkPhysicalDeviceMemoryBudgetPropertiesEXT.
    struct { uint32_t type; void *next; uint64_t budget[16], usage[16]; } *heaps = chain->next;
    MESA(vkGetPhysicalDeviceMemoryProperties2)(card, chain);
    chain->memory.first_heap_bytes = atoll(getenv("HEAP_BYTES"));
    if (!heaps) return;
    heaps->budget[0] = chain->memory.first_heap_bytes;
    heaps->usage[0] = 0;
}

static int vkCreateBuffer(Handle device, struct BufferInfo *info, void *allocator, void *buffer) {
    if (info->bytes <= LARGE_BYTES) return MESA(vkCreateBuffer)(device, info, allocator, buffer);
    FILE *buffers = fopen(getenv("BUFFERS"), "a");
    fprintf(buffers, "%llu\n", (unsigned long long)info->bytes);
    fclose(buffers);
    return OUT_OF_DEVICE_MEMORY;
}

static void *vkGetDeviceProcAddr(Handle device, const char *name) {
    void *found = MESA(vkGetDeviceProcAddr)(device, name);
    REPLACE(vkCreateBuffer)
    return strcmp(name, __func__) == 0 ? vkGetDeviceProcAddr : found;
}

static void *mesa_export(const char *name) {
    return dlsym(dlopen("libvulkan_lvp.so", RTLD_LAZY), name);
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    int (*negotiate)(uint32_t *) = mesa_export(__func__);
    return negotiate(version);
}

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    Resolver *resolve = mesa_export(__func__);
    void *found = resolve(instance, name);
    REPLACE(vkGetDeviceProcAddr)
    REPLACE(vkGetPhysicalDeviceProperties)
    REPLACE(vkGetPhysicalDeviceProperties2)
    REPLACE(vkGetPhysicalDeviceMemoryProperties2)
    return found;
}
