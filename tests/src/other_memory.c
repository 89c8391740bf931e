// A preloaded library that makes a process read the file MEMINFO in the place of /proc/meminfo.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int mode = va_arg(rest, int);
    va_end(rest);
    if (strcmp(path, "/proc/meminfo") == 0) path = getenv("MEMINFO");
    return syscall(SYS_openat, AT_FDCWD, path, flags | O_LARGEFILE, mode);
}
