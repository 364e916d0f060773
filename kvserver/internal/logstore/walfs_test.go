package logstore

import (
	"errors"
	"syscall"
	"testing"
)

// A failingWriter fails its first writes with the errors in errs, and then succeeds. A write that fails with ENOMEM at
// an odd offset still writes one byte.
type failingWriter struct {
	errs    []error
	written string
}

func (w *failingWriter) WriteAt(p []byte, off int64) (int, error) {
	if len(w.errs) > 0 {
		err := w.errs[0]
		w.errs = w.errs[1:]
		if err != syscall.ENOMEM || off%2 == 0 {
			return 0, err
		}
		w.written += string(p[:1])
		return 1, err
	}
	w.written += string(p)
	return len(p), nil
}

func TestFailedWALWriteIsRetriedOnlyOnENOMEM(t *testing.T) {
	for _, tt := range []struct {
		name string
		errs []error
		n    int
		err  error
	}{
		{name: "the first attempt succeeds", n: 4},
		{name: "ENOMEM twice, then success", errs: []error{syscall.ENOMEM, syscall.ENOMEM}, n: 4},
		{name: "the disk is full", errs: []error{syscall.ENOMEM, syscall.ENOSPC}, n: 1, err: syscall.ENOSPC},
	} {
		w := &failingWriter{errs: tt.errs}
		n, err := writeRetrying(w, []byte("abcd"), 7)
		if n != tt.n || !errors.Is(err, tt.err) || w.written != "abcd"[:n] {
			t.Errorf("%s: %d bytes, %v, wrote %q; want %d, %v", tt.name, n, err, w.written, tt.n, tt.err)
		}
	}
}
