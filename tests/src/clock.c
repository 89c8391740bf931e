/* A clock that is wrong by as many seconds as the target of the link CLOCK_AHEAD_LINK says, for a process that is started
 * with this in LD_PRELOAD. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int status = (int)syscall(SYS_clock_gettime, clock, now);
    const char *link = getenv("CLOCK_AHEAD_LINK");
    char ahead[24] = {0};

    if (status == 0 && clock == CLOCK_REALTIME && link && readlink(link, ahead, sizeof ahead - 1) > 0)
        now->tv_sec += atol(ahead);
    return status;
}
