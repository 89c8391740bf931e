// A preloaded library that imitates a machine with 4,096 possible CPUs. The process may use 1500 and 3000, which are
// threads of one core. If PINNING is `refused` or `ignored`, no thread can choose between them.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { POSSIBLE = 4096, FIRST = 1500, SECOND = 3000 };
static const char SIBLINGS[] = "1500,3000\n";

static __thread int current = FIRST;

int sched_getcpu(void) { return current; }

int sched_getaffinity(pid_t thread, size_t size, cpu_set_t *cores) {
    if (size < POSSIBLE / 8) {
        errno = EINVAL;
        return -1;
    }
    CPU_ZERO_S(size, cores);
    CPU_SET_S(FIRST, size, cores);
    CPU_SET_S(SECOND, size, cores);
    return 0;
}

int sched_setaffinity(pid_t thread, size_t size, const cpu_set_t *cores) {
    const char *pinning = getenv("PINNING");
    if (strcmp(pinning, "refused") == 0) {
        errno = EPERM;
        return -1;
    }
    if (strcmp(pinning, "ignored") != 0 && thread == gettid()) {
        current = CPU_ISSET_S(SECOND, size, cores) ? SECOND : FIRST;
    }
    return 0;
}

int open64(const char *path, int flags, ...) {
    if (strstr(path, "/topology/thread_siblings_list")) {
        int file = memfd_create("siblings", MFD_CLOEXEC);
        return pwrite(file, SIBLINGS, strlen(SIBLINGS), 0) < 0 ? -1 : file;
    }
    va_list rest;
    va_start(rest, flags);
    int has_mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = has_mode ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}
