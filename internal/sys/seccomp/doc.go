// Package seccomp intercepts a program's system calls and lets another process decide each one (SECCOMP_RET_USER_NOTIF,
// seccomp_unotify(2)).
//
// A filter applies to a thread and its descendants, and cannot be removed. Its [Listener] must be served while any of
// them lives: an unanswered call blocks, and fails with ENOSYS once the listener is closed.
package seccomp
