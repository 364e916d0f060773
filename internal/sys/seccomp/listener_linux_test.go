package seccomp

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
)

func TestProbeReportsUnsupportedIfASeccompListenerExists(t *testing.T) {
	var err error
	runWithFilter(t, nil, func(*Listener, Call) {}, func() { err = probeListener() })
	if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "only one listener") {
		t.Errorf("below a filter with a listener: %v", err)
	}
}

func TestSkippedCallSucceedsWithoutAnEffect(t *testing.T) {
	needs.Supported(t, Probe())
	const noFile = -1

	var skipped, other error
	onDisposableThread(func() {
		if err := errors.Join(unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), Skip(FsyncCalls)); err != nil {
			t.Error(err)
		}
		skipped = unix.Fdatasync(noFile)
		other = unix.Ftruncate(noFile, 0)
	})
	if skipped != nil || !errors.Is(other, unix.EBADF) {
		t.Errorf("fdatasync: %v; ftruncate: %v", skipped, other)
	}
}

// runWithFilter runs f on a thread whose filter intercepts calls, and passes each intercepted call to decide.
func runWithFilter(t testing.TB, calls []int, decide func(*Listener, Call), f func()) {
	t.Helper()
	needs.Supported(t, Probe())
	listener, done := make(chan *Listener, 1), make(chan struct{})
	go onDisposableThread(func() {
		defer close(done)
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			t.Error(err)
		}
		l, err := Install(calls)
		listener <- l
		if err != nil {
			t.Error(err)
			return
		}
		f()
	})
	l := <-listener
	if l == nil {
		<-done
		t.FailNow()
	}
	served := make(chan error, 1)
	go func() { served <- l.Serve(func(c Call) { decide(l, c) }) }()
	<-done
	select {
	case err := <-served: // Serve returns once the last filtered thread has exited
		if err != nil {
			t.Error(err)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("Serve does not end with the last thread")
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}

func TestListenerContinuesOrFailsInterceptedCalls(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	var where []string
	runWithFilter(t, slices.Concat(SyncCalls, syscallNumbers(Opens), syscallNumbers(Renames)),
		func(l *Listener, c Call) {
			at, err := c.FilePath()
			if err != nil {
				t.Errorf("call %d: %v", c.Number, err)
			}
			where = append(where, at)
			if slices.Contains(SyncCalls, c.Number) {
				l.Fail(c.ID, syscall.EIO)
				return
			}
			l.Continue(c.ID)
		}, func() {
			fd, err := unix.Open(path, unix.O_CREAT|unix.O_RDWR, 0o600)
			if err != nil {
				t.Error(err)
				return
			}
			if err := unix.Fdatasync(fd); !errors.Is(err, syscall.EIO) {
				t.Errorf("fdatasync = %v, want EIO", err)
			}
			if _, err := unix.Pwrite(fd, []byte("x"), 0); err != nil {
				t.Error("what is not trapped:", err)
			}
			dirfd, err := unix.Open(dir, unix.O_DIRECTORY, 0)
			if err := errors.Join(err, unix.Renameat(dirfd, "f", dirfd, "g"), unix.Close(dirfd),
				unix.Close(fd)); err != nil {
				t.Error(err)
			}
		})
	if want := []string{path, path, dir, path}; !slices.Equal(where, want) {
		t.Errorf("calls about %q, want %q", where, want)
	}
	if _, err := os.Stat(filepath.Join(dir, "g")); err != nil {
		t.Error(err)
	}
}

func syscallNumbers(m map[int]Path) (nrs []int) {
	for nr := range m {
		nrs = append(nrs, nr)
	}
	return nrs
}

// BenchmarkTrap measures the cost of intercepting a call that is continued immediately.
func BenchmarkTrap(b *testing.B) {
	cost, err := MeasureOverhead(b.N)
	needs.Supported(b, err)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(cost.Nanoseconds()), "trap-p50-ns")
}
