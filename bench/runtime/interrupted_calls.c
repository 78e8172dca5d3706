/* Calls sysinfo(2) under a timer of 1 ms, whose handler lacks SA_RESTART as Python's do.
 * Arguments: the number of calls, and the most microseconds of work before each.
 * Prints how many calls failed, how many buffers changed after their call, and the least and the most memory in an answer. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <time.h>

enum { BUFFERS = 64 };

static void tick(int number) {}

static long now_us(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int main(int count, char **arguments) {
    static struct sysinfo buffers[BUFFERS], blank;
    long calls = atol(arguments[1]), work_us = atol(arguments[2]), failed = 0, late = 0;
    unsigned long least = -1, most = 0;
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = tick}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1000}}, NULL);
    for (long call = 0; call < calls; call++) {
        struct sysinfo *buffer = &buffers[call % BUFFERS];
        for (long end_us = now_us() + rand() % (work_us + 1); now_us() < end_us;) {}
        late += memcmp(buffer, &blank, sizeof blank) != 0;
        if (sysinfo(buffer) != 0) {
            failed++;
        } else {
            if (buffer->totalram < least) least = buffer->totalram;
            if (buffer->totalram > most) most = buffer->totalram;
        }
        memset(buffer, 0, sizeof blank);
    }
    signal(SIGALRM, SIG_IGN);
    printf("%ld %ld %lu %lu\n", failed, late, least, most);
}
