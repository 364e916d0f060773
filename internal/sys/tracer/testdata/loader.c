// Calls a function of the library in argv[1] in the way that each command names, and prints the nanoseconds it took.
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int (*work)(int);

static void *print_call_time(void *unused) {
	struct timespec began, ended;
	clock_gettime(CLOCK_MONOTONIC, &began);
	work(1);
	clock_gettime(CLOCK_MONOTONIC, &ended);
	dprintf(1, "%ld\n", (ended.tv_sec - began.tv_sec) * 1000000000 + ended.tv_nsec - began.tv_nsec);
	return unused;
}

int main(int argc, char **argv) {
	work = dlsym(dlopen(argv[1], RTLD_NOW), "library_work");
	if (argc > 2) { // after the command exec
		print_call_time(NULL);
	}

	for (char command[16]; scanf("%15s", command) == 1;) {
		if (strcmp(command, "thread") == 0) {
			pthread_t thread;
			pthread_create(&thread, NULL, print_call_time, NULL);
			pthread_join(thread, NULL);
		} else if (strcmp(command, "fork") == 0) {
			if (fork() == 0) {
				print_call_time(NULL);
				_exit(0);
			}
			wait(NULL);
		} else if (strcmp(command, "exec") == 0) {
			execl(argv[0], argv[0], argv[1], "again", NULL);
		} else {
			print_call_time(NULL);
		}
	}
}
