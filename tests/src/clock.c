/* A clock that is wrong by as many seconds as CLOCK_AHEAD_S says, for a process that is started with this in LD_PRELOAD. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int status = (int)syscall(SYS_clock_gettime, clock, now);
    const char *ahead = getenv("CLOCK_AHEAD_S");

    if (status == 0 && clock == CLOCK_REALTIME && ahead)
        now->tv_sec += atol(ahead);
    return status;
}
