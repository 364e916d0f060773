// Package epoll waits for sockets and uses them without the Go scheduler, for an event loop whose wake-ups must be
// cheap. The sockets must be non-blocking and stay open while they are watched.
package epoll
