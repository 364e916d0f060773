package transport

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// withTCPUserTimeout returns a control function that sets TCP_USER_TIMEOUT (tcp(7)) on new connections.
func withTCPUserTimeout(timeout time.Duration) func(string, string, syscall.RawConn) error {
	return func(_, _ string, raw syscall.RawConn) error {
		var err error
		ctl := raw.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
		})
		if ctl != nil {
			return ctl
		}
		return err
	}
}

// nonblockingWriter returns a function that writes as much to conn as is possible without blocking.
func nonblockingWriter(conn net.Conn) func([]byte) (int, error) {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return func([]byte) (int, error) { return 0, err }
	}
	var b []byte
	var n int
	var writeErr error
	attempt := func(fd uintptr) bool {
		for {
			n, writeErr = unix.Write(int(fd), b)
			switch writeErr {
			case unix.EINTR:
				continue
			case unix.EAGAIN:
				writeErr = nil
			}
			n = max(n, 0)
			return true
		}
	}
	return func(p []byte) (int, error) {
		b = p
		err := raw.Write(attempt)
		b = nil
		if err == nil {
			err = writeErr
		}
		return n, err
	}
}

// acknowledgedBytes returns how many bytes the peer's kernel has acknowledged on conn, or 0 if that is unknown.
func acknowledgedBytes(conn net.Conn) (n uint64) {
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // it fails only if conn is closed
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Bytes_acked
		}
	})
	return n
}
