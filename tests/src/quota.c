// Puts the folder QUOTA_FOLDER under a quota of which statvfs knows nothing. The link QUOTA_LINK holds the limit in bytes and
// a word for the way in which it shows:
//
//   early   A write fails, even if it only overwrites, as on btrfs.
//   late    A write is lost in silence, and the next sync of its descriptor fails once, as over NFS.
//   files   As early, and no file can be created.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define DESCRIPTORS_MAX 4096

static _Atomic char has_lost_a_write[DESCRIPTORS_MAX];
static __thread long long used_bytes;

static int refused(int error) {
    errno = error;
    return -1;
}

static const char *setting(void) {
    static __thread char text[64];
    ssize_t length = readlink(getenv("QUOTA_LINK"), text, sizeof text - 1);
    text[length < 0 ? 0 : length] = 0;
    return text;
}

static int is_inside(const char *path) {
    const char *folder = getenv("QUOTA_FOLDER");
    return strncmp(path, folder, strlen(folder)) == 0;
}

static int is_counted(int descriptor) {
    char link[64], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    return descriptor < DESCRIPTORS_MAX && readlink(link, path, sizeof path - 1) > 0 && is_inside(path);
}

static int count(const char *path, const struct stat *file, int kind) {
    if (kind == FTW_F) used_bytes += file->st_blocks * 512;
    return 0;
}

static void count_files_without_name(void) {
    DIR *descriptors = opendir("/proc/self/fd");
    for (struct dirent *entry; (entry = readdir(descriptors));) {
        struct stat file;
        int descriptor = atoi(entry->d_name);
        if (fstat(descriptor, &file) == 0 && S_ISREG(file.st_mode) && file.st_nlink == 0 && is_counted(descriptor))
            used_bytes += file.st_blocks * 512;
    }
    closedir(descriptors);
}

static int exceeds(int descriptor, long long bytes) {
    if (!is_counted(descriptor)) return 0;
    used_bytes = 0;
    ftw(getenv("QUOTA_FOLDER"), count, 8);
    count_files_without_name();
    return used_bytes + bytes > atoll(setting());
}

ssize_t pwrite64(int descriptor, const void *bytes, size_t length, off64_t offset) {
    if (!exceeds(descriptor, length)) return NEXT(pwrite64)(descriptor, bytes, length, offset);
    if (!strstr(setting(), "late") || (fcntl(descriptor, F_GETFL) & O_DSYNC)) return refused(EDQUOT);
    has_lost_a_write[descriptor] = 1;
    return length;
}

ssize_t write(int descriptor, const void *bytes, size_t length) {
    return exceeds(descriptor, length) ? refused(EDQUOT) : NEXT(write)(descriptor, bytes, length);
}

int fallocate(int descriptor, int mode, off_t offset, off_t length) {
    if (strstr(setting(), "late")) return refused(EOPNOTSUPP);
    return exceeds(descriptor, length) ? refused(EDQUOT) : NEXT(fallocate)(descriptor, mode, offset, length);
}

int fdatasync(int descriptor) {
    if (descriptor >= DESCRIPTORS_MAX || !has_lost_a_write[descriptor]) return NEXT(fdatasync)(descriptor);
    has_lost_a_write[descriptor] = 0;
    return refused(EDQUOT);
}

int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int creates = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    int mode = creates ? va_arg(rest, int) : 0;
    va_end(rest);
    int is_new = (flags & O_TMPFILE) == O_TMPFILE || (creates && access(path, F_OK) != 0);
    if (is_new && is_inside(path) && strstr(setting(), "files")) return refused(EDQUOT);
    return NEXT(open64)(path, flags, mode);
}
