// Answers each command on stdin with one number: a time in seconds, or the duration of a wait in milliseconds.
#define _GNU_SOURCE
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define IS(name) (strcmp(command, name) == 0)

static long millis(clockid_t clock) {
	struct timespec t;
	clock_gettime(clock, &t);
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static long wait_for(const char *command, long length) {
	clockid_t clock = IS("timerfd-monotonic") ? CLOCK_MONOTONIC : CLOCK_REALTIME;
	long began = millis(CLOCK_MONOTONIC), end = millis(clock) + length;
	struct itimerspec at = {.it_value = {end / 1000, end % 1000 * 1000000}};
	if (IS("nanosleep")) {
		clock_nanosleep(clock, TIMER_ABSTIME, &at.it_value, NULL);
	} else if (IS("timerfd") || IS("timerfd-monotonic")) {
		int fd = timerfd_create(clock, 0);
		timerfd_settime(fd, TFD_TIMER_ABSTIME, &at, NULL);
		read(fd, &end, sizeof end);
	} else if (IS("timer")) {
		timer_t timer;
		sigset_t alarm;
		sigemptyset(&alarm);
		sigaddset(&alarm, SIGALRM);
		sigprocmask(SIG_BLOCK, &alarm, NULL);
		timer_create(clock, NULL, &timer);
		timer_settime(timer, TIMER_ABSTIME, &at, NULL);
		sigwaitinfo(&alarm, NULL);
	} else {
		sem_t never;
		sem_init(&never, 0, 0);
		if (IS("long")) puts("0");
		sem_timedwait(&never, &at.it_value);
	}
	return millis(CLOCK_MONOTONIC) - began;
}

static long answer(const char *command) {
	struct timeval v;
	if (IS("realtime")) return millis(CLOCK_REALTIME) / 1000;
	if (IS("coarse")) return millis(CLOCK_REALTIME_COARSE) / 1000;
	if (IS("monotonic")) return millis(CLOCK_MONOTONIC) / 1000;
	if (IS("time")) return time(NULL);
	if (IS("gettimeofday")) return gettimeofday(&v, NULL), v.tv_sec + v.tv_usec / 1000000;
	if (IS("sys-time")) return syscall(SYS_time, NULL);
	if (IS("sys-gettimeofday")) return syscall(SYS_gettimeofday, &v, NULL), v.tv_sec;
	if (IS("sys-realtime")) return syscall(SYS_clock_gettime, CLOCK_REALTIME, &v), v.tv_sec;
	return wait_for(command, IS("long") ? 1800000 : 12);
}

int main(int argc, char **argv) {
	char command[32];
	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc > 1) return printf("%ld\n", answer(argv[1])) < 0;
	while (scanf("%31s", command) == 1) {
		if (!IS("fork") && !IS("exec")) {
			printf("%ld\n", answer(command));
		} else if (fork() == 0) {
			if (IS("exec")) execl(argv[0], argv[0], "realtime", NULL);
			printf("%ld\n", answer("realtime"));
			_exit(0);
		} else {
			wait(NULL);
		}
	}
}
