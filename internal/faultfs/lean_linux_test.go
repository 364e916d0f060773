package faultfs

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// runInBothServerModes runs a test on an ordinary server and on a server in low-overhead mode ([Options.Lean]).
func runInBothServerModes(t *testing.T, test func(*testing.T, *testMount)) {
	for _, mode := range []string{"ordinary", "lean"} {
		t.Run(mode, func(t *testing.T) { test(t, newTestMount(t, mode)) })
	}
}

func TestRealFsyncIsSkippedOnlyInLowOverheadMode(t *testing.T) {
	for lean, want := range map[bool]syscall.Errno{false: syscall.EIO, true: 0} {
		s := &Server{opt: Options{Lean: lean}}
		if got := s.syncOrSimulate(false, func() syscall.Errno { return syscall.EIO }); got != want {
			t.Errorf("lean %v, a backing fsync that fails: got %d, want %d", lean, got, want)
		}
	}
}

func TestSimulatedFsyncOfDirtyDataTakesTime(t *testing.T) {
	m := newTestMount(t, "lean")
	m.send(serverRequest{Arm: true})
	f := createFile(t, m.path("f"))
	const calls = 20
	timeCalls(t, calls, func(int) error {
		_, err := f.WriteString("x")
		return errors.Join(err, f.Sync())
	})
	if took := m.stats().Ops[Fsync].Backing; took < calls*simulatedFsyncLatency {
		t.Errorf("%d fsyncs took %v, want at least %v each", calls, took, simulatedFsyncLatency)
	}
}

// The kernel caches the listing that the first reader of a directory gets, and serves it to all later readers.
func TestCachedDirectoryListingShowsNewlyCreatedFiles(t *testing.T) {
	m := newTestMount(t, "lean")
	if err := os.Mkdir(m.path("d"), 0o755); err != nil {
		t.Fatal(err)
	}
	for i, name := range []string{"d/a", "d/b"} {
		early, err := os.Open(m.path("d"))
		if err != nil {
			t.Fatal(err)
		}
		defer early.Close()
		createFile(t, m.path(name))
		if _, err := os.Stat(m.path("d")); err != nil { // makes the kernel fetch the directory's new mtime
			t.Fatal(err)
		}
		_, _ = early.ReadDir(0) // POSIX allows this listing to miss the new file
		if got, err := os.ReadDir(m.path("d")); len(got) != i+1 {
			t.Errorf("after the creation of %s: %v, %v", name, got, err)
		}
	}
}
