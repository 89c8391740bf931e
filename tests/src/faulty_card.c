// A Vulkan driver that hands its work to Mesa's software driver. It has a fault while a file of that name exists in the
// folder FAULTY_CARD, and notes each fault that strikes in the file `events` there.
#include <dlfcn.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);
// VkShaderModuleCreateInfo.
struct ModuleInfo { uint32_t type; void *next; uint32_t flags; size_t bytes; const uint32_t *code; };

enum { OUT_OF_DEVICE_MEMORY = -2, DEVICE_LOST = -4, UNKNOWN_ERROR = -13 };
enum { HEADER_WORDS = 5, OP_CAPABILITY = 17, OP_CONSTANT = 43, OP_ATOMIC_EXCHANGE = 229 };
enum { INT64_CAPABILITY = 11 };
// The compiler's faults strike the shaders that have this number.
enum { MARK = 7654321 };

static Resolver *mesa_for_device;
static void *mesa_vkCreateShaderModule, *mesa_vkCreateComputePipelines, *mesa_vkAllocateMemory;
static void *mesa_vkQueueSubmit, *mesa_vkWaitSemaphores;
static _Thread_local int is_refused;

#define MESA(function) ((__typeof__(function) *)mesa_##function)

static const char *path_of(const char *name) {
    static _Thread_local char path[4096];
    snprintf(path, sizeof path, "%s/%s", getenv("FAULTY_CARD"), name);
    return path;
}

static int strikes(const char *fault) {
    if (access(path_of(fault), F_OK) != 0) return 0;
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    FILE *events = fopen(path_of("events"), "a");
    fprintf(events, "%s %lld\n", fault, now.tv_sec * 1000000LL + now.tv_nsec / 1000);
    fclose(events);
    return 1;
}

static int strikes_once(const char *fault) {
    return strikes(fault) && unlink(path_of(fault)) == 0;
}

static void crash(void) {
    // No core file is written.
    prctl(PR_SET_DUMPABLE, 0);
    signal(SIGSEGV, SIG_DFL);
    raise(SIGSEGV);
}

static void hang(void) {
    for (;;) pause();
}

static int vkCreateShaderModule(Handle device, const struct ModuleInfo *info, void *allocator, void *module) {
    int is_marked = 0;
    int is_wide = 0;
    for (size_t index = HEADER_WORDS; index < info->bytes / 4; index += info->code[index] >> 16) {
        const uint32_t *instruction = info->code + index;
        uint16_t operation = instruction[0];
        is_marked |= operation == OP_CONSTANT && instruction[3] == MARK;
        is_wide |= operation == OP_CAPABILITY && instruction[1] == INT64_CAPABILITY;
        if (operation == OP_ATOMIC_EXCHANGE && strikes("exchange-crashes")) crash();
    }
    if (is_marked && strikes("compiler-crashes")) crash();
    if (is_marked && strikes("compiler-hangs")) hang();
    is_refused = (is_marked && strikes("compiler-refuses")) || (is_wide && strikes("refuses-64-bits"));
    return MESA(vkCreateShaderModule)(device, info, allocator, module);
}

static int vkCreateComputePipelines(Handle device, Handle cache, uint32_t count, void *infos, void *allocator, Handle *made) {
    *made = NULL;
    return is_refused ? UNKNOWN_ERROR : MESA(vkCreateComputePipelines)(device, cache, count, infos, allocator, made);
}

static int vkAllocateMemory(Handle device, void *info, void *allocator, void *memory) {
    if (strikes("opening-hangs")) hang();
    return strikes("full") ? OUT_OF_DEVICE_MEMORY : MESA(vkAllocateMemory)(device, info, allocator, memory);
}

static int vkQueueSubmit(Handle queue, uint32_t count, void *work, Handle fence) {
    if (strikes_once("crashes")) crash();
    if (strikes_once("hangs")) hang();
    strikes("submits");
    return MESA(vkQueueSubmit)(queue, count, work, fence);
}

static int vkWaitSemaphores(Handle device, void *info, uint64_t timeout) {
    int result = MESA(vkWaitSemaphores)(device, info, timeout);
    strikes("finishes");
    return strikes_once("resets") ? DEVICE_LOST : result;
}

#define REPLACE(function)                                \
    if (strcmp(name, #function) == 0) {                  \
        mesa_##function = mesa_for_device(device, name); \
        return function;                                 \
    }

static void *for_device(Handle device, const char *name) {
    REPLACE(vkCreateShaderModule)
    REPLACE(vkCreateComputePipelines)
    REPLACE(vkAllocateMemory)
    REPLACE(vkQueueSubmit)
    REPLACE(vkWaitSemaphores)
    return strcmp(name, "vkGetDeviceProcAddr") == 0 ? for_device : mesa_for_device(device, name);
}

static void *mesa_export(const char *name) {
    return dlsym(dlopen("libvulkan_lvp.so", RTLD_LAZY), name);
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    if (strikes("loading-crashes")) crash();
    int (*negotiate)(uint32_t *) = mesa_export(__func__);
    return negotiate(version);
}

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    Resolver *resolve = mesa_export(__func__);
    void *function = resolve(instance, name);
    if (!function || strcmp(name, "vkGetDeviceProcAddr") != 0) return function;
    mesa_for_device = function;
    return for_device;
}
