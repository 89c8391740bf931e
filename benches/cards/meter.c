// A Vulkan driver that hands its work to Mesa's software driver, and meters the last thread that submits work. At the
// end it prints that thread's processor time and the bytes that it had copied. The driver computes on other threads.
//
// If the library is also preloaded, the thread's clock counts only a hundredth of its waits for the driver. It then sizes
// its submissions as for a card that is a hundred times as fast.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);
typedef struct { uint64_t from, to, bytes; } Region;

enum { CARD_SPEED = 100, NS_PER_S = 1000000000 };

static Resolver *mesa_for_device;
static void (*mesa_copy)(Handle, Handle, Handle, uint32_t, const Region *);
static int (*mesa_wait)(Handle, void *, uint64_t);
static int (*system_clock)(clockid_t, struct timespec *);

static _Thread_local int64_t hidden_ns;
static _Thread_local uint64_t own_bytes;
static pthread_key_t exit_hook;
// These describe the metered thread.
static _Atomic clockid_t thread_clock;
static _Atomic int64_t thread_ns;
static _Atomic uint64_t thread_bytes;

static int64_t read_ns(clockid_t clock) {
    struct timespec time;
    if (!system_clock) system_clock = dlsym(RTLD_NEXT, "clock_gettime");
    return system_clock(clock, &time) == 0 ? time.tv_sec * NS_PER_S + time.tv_nsec : -1;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int64_t ns = read_ns(clock);
    if (ns < 0) return -1;
    if (clock == CLOCK_MONOTONIC) ns -= hidden_ns;
    time->tv_sec = ns / NS_PER_S;
    time->tv_nsec = ns % NS_PER_S;
    return 0;
}

// The clock of a thread that has ended cannot be read, so this also runs as each copying thread ends.
static void note_time(void *unused) {
    int64_t ns = read_ns(thread_clock);
    if (ns >= 0) thread_ns = ns;
}

__attribute__((constructor)) static void begin(void) {
    pthread_key_create(&exit_hook, note_time);
}

__attribute__((destructor)) static void report(void) {
    if (!thread_bytes) return;
    note_time(NULL);
    printf("{\"host_s\": %f, \"bytes\": %lu}\n", (double)thread_ns / NS_PER_S, (unsigned long)thread_bytes);
}

static void copy(Handle commands, Handle from, Handle to, uint32_t count, const Region *regions) {
    for (const Region *region = regions; region < regions + count; region++) own_bytes += region->bytes;
    mesa_copy(commands, from, to, count, regions);
    clockid_t own_clock;
    pthread_getcpuclockid(pthread_self(), &own_clock);
    pthread_setspecific(exit_hook, &exit_hook);
    thread_clock = own_clock;
    thread_bytes = own_bytes;
}

static int wait_for(Handle device, void *semaphores, uint64_t timeout) {
    // The driver's own deadline needs the true clock.
    int64_t earlier_ns = hidden_ns;
    hidden_ns = 0;
    int64_t start_ns = read_ns(CLOCK_MONOTONIC);
    int result = mesa_wait(device, semaphores, timeout);
    hidden_ns = earlier_ns + (read_ns(CLOCK_MONOTONIC) - start_ns) / CARD_SPEED * (CARD_SPEED - 1);
    return result;
}

static void *for_device(Handle device, const char *name) {
    void *function = mesa_for_device(device, name);
    if (strcmp(name, "vkCmdCopyBuffer") == 0) {
        mesa_copy = function;
        return copy;
    }
    if (function && strstr(name, "vkWaitSemaphores")) {
        mesa_wait = function;
        return wait_for;
    }
    return strcmp(name, "vkGetDeviceProcAddr") == 0 ? for_device : function;
}

static void *from_mesa(const char *name) {
    return dlsym(dlopen("libvulkan_lvp.so", RTLD_LAZY), name);
}

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    void *function = ((Resolver *)from_mesa(__func__))(instance, name);
    if (!function || strcmp(name, "vkGetDeviceProcAddr") != 0) return function;
    mesa_for_device = function;
    return for_device;
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    int (*negotiate)(uint32_t *) = from_mesa(__func__);
    return negotiate(version);
}
