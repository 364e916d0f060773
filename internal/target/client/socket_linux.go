//go:build !race

package client

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A fastSocket sends a request and reads its reply with only two system calls. The calls never block, so they bypass
// the Go scheduler, which would wake its monitor thread for each call. The race detector cannot track them.
type fastSocket struct {
	net.Conn
	raw        syscall.RawConn
	send, recv func(fd uintptr) bool // callbacks for raw, created once to avoid allocations

	// The following fields hold the buffer and the result of the current system call.
	buf              []byte
	n                int
	errno            syscall.Errno
	syscallAttempted bool
}

func newSocket(conn net.Conn) socket {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return plainSocket{conn}
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return plainSocket{conn}
	}
	s := &fastSocket{Conn: conn, raw: raw}
	s.send = func(fd uintptr) bool {
		if s.syscallAttempted {
			return true
		}
		s.rawSyscall(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL)
		return s.n < len(s.buf)
	}
	s.recv = func(fd uintptr) bool {
		s.rawSyscall(unix.SYS_RECVFROM, fd, 0)
		return s.errno != unix.EAGAIN
	}
	return s
}

func (s *fastSocket) rawSyscall(trap, fd, flags uintptr) {
	for s.errno = unix.EINTR; s.errno == unix.EINTR; {
		var n uintptr
		n, _, s.errno = unix.RawSyscall6(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(s.buf))),
			uintptr(len(s.buf)), flags, 0, 0)
		s.n = max(int(n), 0)
		s.syscallAttempted = true
	}
}

// sendRequest writes a request and waits until the reply begins to arrive. It writes from inside the callback of
// [syscall.RawConn.Read], so the reply cannot arrive before the wait starts. That saves one read system call, which
// would otherwise check for an early reply.
func (s *fastSocket) sendRequest(request []byte) (int, error) {
	s.buf = request
	s.n = 0
	s.errno = 0
	s.syscallAttempted = false
	_ = s.raw.Read(s.send) // The error is ignored, because the Write below or the next Read returns the same error.
	switch {
	case s.n == len(request):
		return s.n, nil
	case s.errno != 0 && s.errno != unix.EAGAIN:
		return 0, s.opError("write", os.NewSyscallError("write", s.errno))
	}
	n, err := s.Write(request[s.n:])
	return s.n + n, err
}

func (s *fastSocket) Read(p []byte) (int, error) {
	s.buf = p
	switch err := s.raw.Read(s.recv); {
	case err != nil:
		return 0, s.opError("read", errors.Unwrap(err))
	case s.errno != 0:
		return 0, s.opError("read", os.NewSyscallError("read", s.errno))
	case s.n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return s.n, nil
}

// opError wraps err in the same way as package net.
func (s *fastSocket) opError(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: err}
}

// NewFastConn returns a connection whose reads and writes bypass the Go scheduler, if conn is plain TCP. One goroutine
// may read while another writes.
func NewFastConn(conn net.Conn) net.Conn {
	in, ok := newSocket(conn).(*fastSocket)
	if !ok {
		return conn
	}
	c := &fastConn{fastSocket: in}
	c.write = func(fd uintptr) bool {
		c.out.rawSyscall(unix.SYS_SENDTO, fd, unix.MSG_NOSIGNAL)
		return c.out.errno != unix.EAGAIN
	}
	return c
}

type fastConn struct {
	*fastSocket
	out   fastSocket // holds only the state of the write system call
	write func(fd uintptr) bool
}

func (c *fastConn) Write(p []byte) (n int, err error) {
	for n < len(p) {
		c.out.buf = p[n:]
		if err := c.raw.Write(c.write); err != nil {
			return n, c.opError("write", errors.Unwrap(err))
		}
		if c.out.errno != 0 {
			return n, c.opError("write", os.NewSyscallError("write", c.out.errno))
		}
		n += c.out.n
	}
	return n, nil
}
