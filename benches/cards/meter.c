// A Vulkan driver that hands its work to Mesa's software driver. If it is also preloaded, it meters the threads of a worker
// that work for the card: the last one that submits work, and those with the names below. The driver computes on other
// threads. Each process keeps its `Reading` in the file `reading-PID`, since a card's process is ended by a signal.
//
// A thread's clock counts only a hundredth of its waits for the driver. It therefore sizes its submissions as for a card
// that is a hundred times as fast. `METER_BINDING_BYTES` lowers the driver's limit for the binding of a buffer.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

typedef void *Handle;
typedef void *Resolver(Handle, const char *);
typedef struct { uint64_t from, to, bytes; } Region;
// The beginning of `VkPhysicalDeviceProperties`.
typedef struct {
    uint32_t identity[5];
    char name[256];
    uint8_t cache[16];
    _Alignas(8) uint32_t earlier_limits[7];
    uint32_t binding_bytes_max;
} DeviceProperties;
typedef struct { clockid_t clock; int64_t ns; } MeteredThread;
typedef struct {
    int64_t host_ns;
    // The time of these threads, and of the parent process, between a submission and the end of the wait for it.
    int64_t overlapped_ns;
    int64_t copied_bytes;
} Reading;

enum { CARD_SPEED = 100, NS_PER_S = 1000000000, THREADS_MAX = 64 };
static const char *const NAMES[] = {"compute-", "card", "requests", "watchdog", "points-", NULL};

static Resolver *mesa_for_device;
static void (*mesa_copy)(Handle, Handle, Handle, uint32_t, const Region *);
static void (*mesa_free)(Handle, Handle, void *);
static int (*mesa_submit)(Handle, uint32_t, void *, Handle);
static int (*mesa_wait)(Handle, void *, uint64_t);
static void (*mesa_properties)(Handle, DeviceProperties *);
static int (*system_clock)(clockid_t, struct timespec *);

static _Thread_local int64_t hidden_ns;
static _Thread_local int64_t submitted_at_ns;
static pthread_key_t exit_hook;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
// The first is the one that submits.
static MeteredThread threads[THREADS_MAX];
static int thread_count = 1;
static clockid_t parent_clock;
static Reading *reading;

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

// The clock of a thread that has ended cannot be read, so this also runs as each metered thread ends.
static void note_times(void *unused) {
    pthread_mutex_lock(&lock);
    for (MeteredThread *thread = threads; thread < threads + thread_count; thread++) {
        int64_t ns = thread->clock ? read_ns(thread->clock) : -1;
        if (ns < 0) continue;
        reading->host_ns += ns - thread->ns;
        thread->ns = ns;
    }
    pthread_mutex_unlock(&lock);
}

static int64_t both_processes_ns(void) {
    note_times(NULL);
    return reading->host_ns + read_ns(parent_clock);
}

static MeteredThread this_thread(void) {
    MeteredThread thread = {0};
    pthread_getcpuclockid(pthread_self(), &thread.clock);
    pthread_setspecific(exit_hook, &exit_hook);
    return thread;
}

__attribute__((constructor)) static void begin(void) {
    pthread_key_create(&exit_hook, note_times);
    clock_getcpuclockid(getppid(), &parent_clock);
    char name[32];
    snprintf(name, sizeof name, "reading-%d", getpid());
    int file = open(name, O_RDWR | O_CREAT | O_TRUNC, 0600);
    if (ftruncate(file, sizeof *reading) != 0) abort();
    reading = mmap(NULL, sizeof *reading, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    close(file);
}

__attribute__((destructor)) static void end(void) {
    note_times(NULL);
}

// Each of Rust's threads names itself.
int pthread_setname_np(pthread_t thread, const char *name) {
    pthread_mutex_lock(&lock);
    for (const char *const *start = NAMES; *start && thread_count < THREADS_MAX; start++) {
        if (strstr(name, *start) == name) threads[thread_count++] = this_thread();
    }
    pthread_mutex_unlock(&lock);
    int (*set_name)(pthread_t, const char *) = dlsym(RTLD_NEXT, __func__);
    return set_name(thread, name);
}

// A reply may be the last thing that a card's process does.
ssize_t send(int socket, const void *bytes, size_t length, int flags) {
    ssize_t sent = sendto(socket, bytes, length, flags, NULL, 0);
    if (sent > 0 && hidden_ns) note_times(NULL);
    return sent;
}

static void copy(Handle commands, Handle from, Handle to, uint32_t count, const Region *regions) {
    MeteredThread own = this_thread();
    // What came before has opened and tested the card.
    if (own.clock != threads[0].clock) {
        note_times(NULL);
        pthread_mutex_lock(&lock);
        threads[0] = own;
        *reading = (Reading){0};
        pthread_mutex_unlock(&lock);
    }
    for (const Region *region = regions; region < regions + count; region++) reading->copied_bytes += region->bytes;
    mesa_copy(commands, from, to, count, regions);
}

// The software driver returns each page of the card's memory to the system, which is no work of a card's host.
static void free_memory(Handle device, Handle memory, void *allocator) {
    int64_t start_ns = read_ns(CLOCK_THREAD_CPUTIME_ID);
    mesa_free(device, memory, allocator);
    pthread_mutex_lock(&lock);
    if (this_thread().clock == threads[0].clock) threads[0].ns += read_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns;
    pthread_mutex_unlock(&lock);
}

static int submit(Handle queue, uint32_t count, void *work, Handle fence) {
    int result = mesa_submit(queue, count, work, fence);
    if (!submitted_at_ns) submitted_at_ns = both_processes_ns();
    return result;
}

static int wait_for(Handle device, void *semaphores, uint64_t timeout) {
    // The main thread times the kernels for half a second, which would take a minute.
    if (gettid() == getpid()) return mesa_wait(device, semaphores, timeout);
    // The driver's own deadline needs the true clock.
    int64_t earlier_ns = hidden_ns;
    hidden_ns = 0;
    int64_t start_ns = read_ns(CLOCK_MONOTONIC);
    int result = mesa_wait(device, semaphores, timeout);
    hidden_ns = earlier_ns + (read_ns(CLOCK_MONOTONIC) - start_ns) / CARD_SPEED * (CARD_SPEED - 1);
    if (submitted_at_ns) reading->overlapped_ns += both_processes_ns() - submitted_at_ns;
    submitted_at_ns = 0;
    return result;
}

static void *for_device(Handle device, const char *name) {
    void *function = mesa_for_device(device, name);
    if (strcmp(name, "vkCmdCopyBuffer") == 0) {
        mesa_copy = function;
        return copy;
    }
    if (strcmp(name, "vkFreeMemory") == 0) {
        mesa_free = function;
        return free_memory;
    }
    if (strcmp(name, "vkQueueSubmit") == 0) {
        mesa_submit = function;
        return submit;
    }
    if (function && strstr(name, "vkWaitSemaphores")) {
        mesa_wait = function;
        return wait_for;
    }
    return strcmp(name, "vkGetDeviceProcAddr") == 0 ? for_device : function;
}

static void properties(Handle device, DeviceProperties *found) {
    mesa_properties(device, found);
    const char *bytes = getenv("METER_BINDING_BYTES");
    if (bytes) found->binding_bytes_max = strtoul(bytes, NULL, 10);
}

static void *from_mesa(const char *name) {
    return dlsym(dlopen("libvulkan_lvp.so", RTLD_LAZY), name);
}

void *vk_icdGetInstanceProcAddr(Handle instance, const char *name) {
    void *function = ((Resolver *)from_mesa(__func__))(instance, name);
    if (function && strcmp(name, "vkGetPhysicalDeviceProperties") == 0) {
        mesa_properties = function;
        return properties;
    }
    if (!function || strcmp(name, "vkGetDeviceProcAddr") != 0) return function;
    mesa_for_device = function;
    return for_device;
}

int vk_icdNegotiateLoaderICDInterfaceVersion(uint32_t *version) {
    int (*negotiate)(uint32_t *) = from_mesa(__func__);
    return negotiate(version);
}
