// A preloaded library that holds the first write with the text HELD_TEXT. It creates the file HELD_MARK, and lets the
// write go on when that file is gone, or after a minute.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAUSE_US = 10000, PAUSES_MAX = 6000 };

static int has_held;

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t offset) {
    const char *text = getenv("HELD_TEXT");
    const char *mark = getenv("HELD_MARK");
    if (memmem(bytes, length, text, strlen(text)) && !__atomic_exchange_n(&has_held, 1, __ATOMIC_SEQ_CST)) {
        close(creat(mark, 0600));
        for (int pauses = 0; pauses < PAUSES_MAX && access(mark, F_OK) == 0; pauses++) {
            usleep(PAUSE_US);
        }
    }
    return syscall(SYS_pwrite64, file, bytes, length, offset);
}
