package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"
)

// transientAcceptErrors are the errors of accept(2) that are worth a retry: a shortage of file descriptors or memory,
// an interrupted call, or a peer that has already disconnected.
var transientAcceptErrors = []syscall.Errno{
	syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.ECONNABORTED, syscall.EPROTO,
	syscall.EINTR,
}

// Accept waits for the next connection until ctx ends. It retries after transient errors such as EMFILE.
func Accept(ctx context.Context, ln net.Listener) (net.Conn, error) {
	const minPause, maxPause = 5 * time.Millisecond, 500 * time.Millisecond
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		conn, err := ln.Accept()
		var errno syscall.Errno
		if err == nil || !errors.As(err, &errno) || !slices.Contains(transientAcceptErrors, errno) {
			return conn, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pause):
		}
	}
}

// A RetryListener is a listener that retries after transient errors (see [Accept]) until Ctx ends.
type RetryListener struct {
	net.Listener
	Ctx context.Context
}

// Accept implements [net.Listener].
func (l RetryListener) Accept() (net.Conn, error) { return Accept(l.Ctx, l.Listener) }
