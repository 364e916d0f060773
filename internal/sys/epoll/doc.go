// Package epoll waits for, reads and writes sockets with raw system calls that bypass the Go scheduler. It is meant for
// an event loop whose wake-ups must be cheap. The sockets must be non-blocking and stay open while they are watched.
package epoll
