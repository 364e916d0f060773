package httpproxy

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
)

// bufferSize is the size of each read buffer. A connection whose first line is longer is forwarded unread.
const bufferSize = 16 << 10

// A side is one of the two connections, read through a buffer so that its first bytes can be inspected.
type side struct {
	net.Conn
	// spoke is closed once the peer has sent a byte or has gone. The buffer must not be used before.
	spoke chan struct{}
	in    *bufio.Reader
	// drained is closed, by markDrained, once the proxy forwards no more of the peer's bytes.
	drained     chan struct{}
	markDrained func()

	readErr                    error // only the reading goroutine may use it
	writeFailed, writeSawReset atomic.Bool
}

func watch(conn net.Conn) *side {
	s := &side{Conn: conn, spoke: make(chan struct{}), drained: make(chan struct{})}
	s.markDrained = sync.OnceFunc(func() { close(s.drained) })
	s.in = bufio.NewReaderSize(stickyReader{s}, bufferSize)
	go func() {
		_, _ = s.in.Peek(1) // the next read returns the error again
		close(s.spoke)
	}()
	return s
}

func (s *side) Read(b []byte) (int, error) {
	<-s.spoke
	return s.in.Read(b)
}

func (s *side) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	if errors.Is(err, syscall.ECONNRESET) {
		s.writeSawReset.Store(true)
	}
	if err != nil {
		s.writeFailed.Store(true)
	}
	return n, err
}

func (s *side) closeWrite() {
	if tcp, ok := s.Conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite() // if the peer is gone, the other direction reports it
	} else {
		s.Close()
	}
}

// A stickyReader reads a side's socket and repeats its first error, unless a deadline caused it. A socket reports a
// reset only once, to a read or to a write, and an ordinary end from then on.
type stickyReader struct{ side *side }

func (r stickyReader) Read(b []byte) (int, error) {
	s := r.side
	if s.readErr != nil {
		return 0, s.readErr
	}

	n, err := s.Conn.Read(b)
	if errors.Is(err, io.EOF) && s.writeSawReset.Load() {
		err = syscall.ECONNRESET
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		s.readErr = err
	}
	return n, err
}

// isClosedByPeer reports whether a read ended with the peer's FIN or reset, and not by an action on the proxy's socket.
func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}
