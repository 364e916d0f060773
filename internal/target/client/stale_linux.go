package client

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/access"
	"brownout/internal/sys/epoll"
)

// stale says whether an idle connection was closed by the other side, or has
// bytes that nobody asked for. It does not wait.
func stale(conn net.Conn) bool {
	sc, ok := access.Socket(conn).(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	// Not Read, which fails once the last deadline has passed.
	err = raw.Control(func(fd uintptr) { gone = !epoll.Quiet(int(fd)) })
	return gone || err != nil
}

// Retransmitting reports whether the peer has not acknowledged data sent to it. The kernel of a slow or paused process
// still acknowledges; a powered-off or partitioned host does not.
func Retransmitting(conn net.Conn) bool {
	sc, ok := access.Socket(conn).(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	unanswered := true
	_ = raw.Control(func(fd uintptr) { // it fails on a closed connection
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		unanswered = err != nil || info.Retransmits > 0
	})
	return unanswered
}
