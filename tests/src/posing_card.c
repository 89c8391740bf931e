// A Vulkan driver that offers Mesa's software adapter as a discrete card. Each copy of the library is one driver with one
// card, whose bus is the last digit before `.so`. The driver is named after its file.
//
// It has a fault while a file exists whose name is that of the library with the fault as a further extension. It creates
// such a file with the extension `opened` when its card is opened.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);

// The beginnings of Vulkan's structures.
struct Chained { uint32_t type; struct Chained *next; };
struct Properties { uint32_t api, driver, vendor, device, kind; char name[256]; };
struct Properties2 { struct Chained head; struct Properties properties; };
struct Ids { struct Chained head; uint8_t uuid[16]; };
struct DriverName { struct Chained head; uint32_t id; char name[256]; };
struct BusAddress { struct Chained head; uint32_t domain, bus, device, function; };
struct Extension { char name[256]; uint32_t version; };

enum { IDS = 1000071004, DRIVER_NAME = 1000196000, BUS_ADDRESS = 1000212000 };
enum { DISCRETE = 2, NVIDIA = 0x10de, INITIALIZATION_FAILED = -3 };

static void *mesa_vkEnumeratePhysicalDevices, *mesa_vkEnumeratePhysicalDeviceGroups, *mesa_vkCreateDevice;
static void *mesa_vkGetPhysicalDeviceProperties, *mesa_vkGetPhysicalDeviceProperties2;
static void *mesa_vkEnumerateDeviceExtensionProperties;

#define MESA(function) ((__typeof__(function) *)mesa_##function)

static const char *own_path(void) {
    Dl_info library;
    dladdr(own_path, &library);
    return library.dli_fname;
}

static int bus(void) {
    return own_path()[strlen(own_path()) - strlen("0.so")] - '0';
}

static const char *path_of(const char *extension) {
    static _Thread_local char path[4096];
    snprintf(path, sizeof path, "%s.%s", own_path(), extension);
    return path;
}

static int has(const char *fault) {
    return access(path_of(fault), F_OK) == 0;
}

static int lists_card(uint32_t *count) {
    while (has("hangs")) pause();
    if (has("crashes")) {
        // No core file is written.
        prctl(PR_SET_DUMPABLE, 0);
        signal(SIGSEGV, SIG_DFL);
        raise(SIGSEGV);
    }
    if (!has("absent")) return 1;
    *count = 0;
    return 0;
}

static int vkEnumeratePhysicalDevices(Handle instance, uint32_t *count, void *cards) {
    return lists_card(count) ? MESA(vkEnumeratePhysicalDevices)(instance, count, cards) : 0;
}

static int vkEnumeratePhysicalDeviceGroups(Handle instance, uint32_t *count, void *groups) {
    return lists_card(count) ? MESA(vkEnumeratePhysicalDeviceGroups)(instance, count, groups) : 0;
}

static void pose(struct Properties *properties) {
    properties->vendor = NVIDIA;
    properties->kind = DISCRETE;
    snprintf(properties->name, sizeof properties->name, "Card %d", bus());
}

static void vkGetPhysicalDeviceProperties(Handle card, struct Properties *properties) {
    MESA(vkGetPhysicalDeviceProperties)(card, properties);
    pose(properties);
}

static void vkGetPhysicalDeviceProperties2(Handle card, struct Properties2 *all) {
    MESA(vkGetPhysicalDeviceProperties2)(card, all);
    pose(&all->properties);
    for (struct Chained *part = all->head.next; part; part = part->next) {
        // All cards have the same UUID.
        if (part->type == IDS) memset(((struct Ids *)part)->uuid, 7, 16);
        if (part->type == DRIVER_NAME) strcpy(((struct DriverName *)part)->name, basename(own_path()));
        if (part->type == BUS_ADDRESS) *(struct BusAddress *)part = (struct BusAddress){*part, 0, bus(), 0, 0};
    }
}

static int vkEnumerateDeviceExtensionProperties(Handle card, char *layer, uint32_t *count, struct Extension *all) {
    int result = MESA(vkEnumerateDeviceExtensionProperties)(card, layer, count, all);
    if (all) all[*count] = (struct Extension){"VK_EXT_pci_bus_info", 2};
    *count += 1;
    return result;
}

static int vkCreateDevice(Handle card, void *info, void *allocator, void *device) {
    close(creat(path_of("opened"), 0600));
    return has("refuses") ? INITIALIZATION_FAILED : MESA(vkCreateDevice)(card, info, allocator, device);
}

static void *mesa_export(const char *name) {
    return dlsym(dlopen("libvulkan_lvp.so", RTLD_LAZY), name);
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    int (*negotiate)(uint32_t *) = mesa_export(__func__);
    return negotiate(version);
}

#define REPLACE(function)                                                       \
    if (strcmp(name, #function) == 0 || strcmp(name, #function "KHR") == 0) {   \
        mesa_##function = found;                                                \
        return function;                                                        \
    }

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    Resolver *resolve = mesa_export(__func__);
    void *found = resolve(instance, name);
    if (!found) return NULL;
    REPLACE(vkEnumeratePhysicalDevices)
    REPLACE(vkEnumeratePhysicalDeviceGroups)
    REPLACE(vkGetPhysicalDeviceProperties)
    REPLACE(vkGetPhysicalDeviceProperties2)
    REPLACE(vkEnumerateDeviceExtensionProperties)
    REPLACE(vkCreateDevice)
    return found;
}
