package transport

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
)

// A flakyListener returns the errors in errs, one per Accept, and then succeeds.
type flakyListener struct {
	net.Listener
	errs []error
}

func (l *flakyListener) Accept() (net.Conn, error) {
	if len(l.errs) == 0 {
		c, _ := net.Pipe()
		return c, nil
	}
	err := l.errs[0]
	l.errs = l.errs[1:]
	return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", err)}
}

func TestAcceptRetriesTransientErrors(t *testing.T) {
	for _, tt := range []struct {
		name string
		errs []error
		want error
	}{
		{"none", nil, nil},
		{"transient errors are retried", []error{syscall.ENFILE, syscall.EMFILE, syscall.ENOMEM, syscall.ECONNABORTED}, nil},
		{"a bad file descriptor is not retried", []error{syscall.EMFILE, syscall.EBADF}, syscall.EBADF},
	} {
		t.Run(tt.name, func(t *testing.T) {
			conn, err := Accept(t.Context(), &flakyListener{errs: tt.errs})
			if !errors.Is(err, tt.want) || (conn == nil) != (tt.want != nil) {
				t.Errorf("accept = %v, %v; want %v", conn, err, tt.want)
			}
		})
	}
	if conn, err := (RetryListener{&flakyListener{errs: []error{syscall.ENOMEM}}, t.Context()}).Accept(); err != nil ||
		conn == nil {
		t.Errorf("a listener that is short of memory: %v, %v", conn, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Accept(ended, &flakyListener{errs: []error{syscall.EMFILE, syscall.EMFILE}}); !errors.Is(err,
		syscall.EMFILE) {
		t.Errorf("accept after the end = %v", err)
	}
}
