// Package timerfd provides more precise sleeps than the Go runtime's timers.
//
// The runtime sleeps in epoll_wait, with millisecond resolution. A timerfd(2) uses high-resolution timers and wakes the
// same epoll: it blocks no thread, does not spin, and fires about 50 µs late.
package timerfd
