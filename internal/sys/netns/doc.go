// Package netns creates anonymous network namespaces and opens sockets in other namespaces.
//
// Each thread has a network namespace, and a socket stays in the namespace in which it was opened. Each function enters
// the namespace briefly on one OS thread; the files and sockets that it returns work from any goroutine. A namespace
// lives as long as a process, socket or open file refers to it, so closing the last file is the only cleanup needed.
//
// The package creates nothing under /run/netns and mounts nothing.
package netns
