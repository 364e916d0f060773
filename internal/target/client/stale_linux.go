package client

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/access"
	"brownout/internal/sys/epoll"
)

// isStale reports whether the peer has closed an idle connection or has sent unsolicited bytes on it. It does not
// block.
func isStale(conn net.Conn) bool {
	sc, ok := access.UnderlyingConn(conn).(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	// Use Control, because raw.Read fails once the previous deadline has passed.
	err = raw.Control(func(fd uintptr) { gone = !epoll.IsOpenAndIdle(int(fd)) })
	return gone || err != nil
}

// IsRetransmitting reports whether the peer has not acknowledged data sent to it. The kernel of a slow or paused
// process still acknowledges; a powered-off or partitioned host does not.
func IsRetransmitting(conn net.Conn) bool {
	sc, ok := access.UnderlyingConn(conn).(syscall.Conn)
	if !ok {
		return true
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	unanswered := true
	_ = raw.Control(func(fd uintptr) { // Control fails on a closed connection, which then counts as retransmitting.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		unanswered = err != nil || info.Retransmits > 0
	})
	return unanswered
}
