// A Vulkan driver that hands its work to Mesa's software driver, and fails on request. Like the driver of WSL2, it says
// that it has passed no conformance tests.
#include <dlfcn.h>
#include <stdint.h>
#include <string.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);

// The beginning of VkPhysicalDeviceDriverProperties. Every structure in a chain has the first two fields.
struct DriverProperties {
    uint32_t type;
    struct DriverProperties *next;
    uint32_t id;
    char name_and_info[512];
    uint32_t conformance;
};
enum { DRIVER_PROPERTIES = 1000196000 };

static Resolver *mesa_for_device;
static void (*mesa_describe)(Handle, struct DriverProperties *);
static Handle newest_device;
static int calls_left;
static int error_code;

// After `calls` more calls that submit or wait, every such call returns `code`. The code 0 mends the driver.
void fail_after(int calls, int code) {
    calls_left = calls;
    error_code = code;
}

static int outcome(int result) {
    if (error_code == 0 || calls_left-- > 0) return result;
    // A card that was reset no longer uses its buffers.
    int (*finish)(Handle) = mesa_for_device(newest_device, "vkDeviceWaitIdle");
    finish(newest_device);
    return error_code;
}

#define FAILING(name, parameters, arguments)                            \
    static int name parameters {                                        \
        int (*inner) parameters = mesa_for_device(newest_device, #name); \
        return outcome(inner arguments);                                \
    }
FAILING(vkQueueSubmit, (Handle queue, uint32_t count, void *work, uint64_t fence), (queue, count, work, fence))
FAILING(vkQueueWaitIdle, (Handle queue), (queue))
FAILING(vkWaitSemaphores, (Handle device, void *info, uint64_t timeout), (device, info, timeout))
FAILING(vkGetSemaphoreCounterValue, (Handle device, uint64_t semaphore, void *value), (device, semaphore, value))

static void describe(Handle adapter, struct DriverProperties *chain) {
    mesa_describe(adapter, chain);
    for (; chain; chain = chain->next) {
        if (chain->type == DRIVER_PROPERTIES) chain->conformance = 0;
    }
}

static void *for_device(Handle device, const char *name) {
    newest_device = device;
    if (strcmp(name, "vkGetDeviceProcAddr") == 0) return for_device;
    if (strcmp(name, "vkQueueSubmit") == 0) return vkQueueSubmit;
    if (strcmp(name, "vkQueueWaitIdle") == 0) return vkQueueWaitIdle;
    if (strstr(name, "vkWaitSemaphores")) return vkWaitSemaphores;
    if (strstr(name, "vkGetSemaphoreCounterValue")) return vkGetSemaphoreCounterValue;
    return mesa_for_device(device, name);
}

static void *mesa_export(const char *name) {
    void *mesa = dlopen("libvulkan_lvp.so", RTLD_LAZY);
    return dlsym(mesa, name);
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    int (*negotiate)(uint32_t *) = mesa_export(__func__);
    return negotiate(version);
}

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    Resolver *resolve = mesa_export(__func__);
    void *function = resolve(instance, name);
    if (function && strcmp(name, "vkGetDeviceProcAddr") == 0) {
        mesa_for_device = function;
        return for_device;
    }
    if (function && strstr(name, "vkGetPhysicalDeviceProperties2")) {
        mesa_describe = function;
        return describe;
    }
    return function;
}
