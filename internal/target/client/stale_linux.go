package client

import (
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// stale says whether an idle connection was closed by the other side, or has
// bytes that nobody asked for. It does not wait.
func stale(conn net.Conn) bool {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	err = raw.Control(func(fd uintptr) { // not Read, which fails once the last deadline has passed
		var b [1]byte
		_, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&b)), 1,
			unix.MSG_PEEK|unix.MSG_DONTWAIT, 0, 0) // raw, so that the runtime's monitor thread stays asleep
		gone = errno != unix.EAGAIN && errno != unix.EINTR
	})
	return gone || err != nil
}

// Retransmitting reports whether the peer has not acknowledged data sent to it. The kernel of a slow or paused process
// still acknowledges; a powered-off or partitioned host does not.
func Retransmitting(conn net.Conn) bool {
	sc, ok := conn.(syscall.Conn)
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
