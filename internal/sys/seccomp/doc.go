// Package seccomp intercepts a program's system calls, and lets another process continue or fail each call
// (SECCOMP_RET_USER_NOTIF, seccomp_unotify(2)).
//
// A filter applies to a thread and its descendants, and cannot be removed. The filter's [Listener] must be served as
// long as any of those threads is alive: an unanswered call blocks, and fails with ENOSYS once the listener is closed.
package seccomp
