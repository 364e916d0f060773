package testbed

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// mountSmallTmpfs mounts a private tmpfs of 32 MiB, and returns a path to it that only this process can use.
func mountSmallTmpfs(t *testing.T) string {
	t.Helper()
	needs.Host(t, needs.Root)
	at, opened := t.TempDir(), make(chan error)
	var dir *os.File
	go func() {
		runtime.LockOSThread() // the thread and its namespace end with the goroutine
		err := unix.Unshare(unix.CLONE_NEWNS)
		if err == nil {
			err = unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
		}
		if err == nil {
			err = unix.Mount("bo-test", at, "tmpfs", 0, "size=32m")
		}
		if err == nil {
			dir, err = os.Open(at)
		}
		opened <- err
	}()
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dir.Close() })
	return "/proc/self/fd/" + strconv.Itoa(int(dir.Fd()))
}

func TestRunStopsOnAFullDiskAndCanStillWriteItsResults(t *testing.T) {
	dir := mountSmallTmpfs(t)
	p := &plan.Plan{Target: plan.Target{Nodes: 3}, Phases: []plan.Phase{{End: time.Minute}}}
	if err := CheckSpace(dir+"/runs/new", p); err == nil || !strings.Contains(err.Error(), "only 32MiB are free") {
		t.Errorf("a run of %s: %v", p.Space(), err)
	}
	write := func(name string, size int) error {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		if err == nil {
			_, err = f.Write(make([]byte, size))
			f.Close()
		}
		return err
	}
	if err := errors.Join(write(run.EventsFile, 100), write(run.SpoolFile, 100)); err != nil {
		t.Fatal(err)
	}
	var results Reserve
	results.Grow(dir, ResultReserveBytes(p))
	events := make(chan run.Event, 10)
	ctx, g := StartSpaceGuard(t.Context(), dir, 1<<20, func(e run.Event) { events <- e })
	if g.Check(nil) || write("other", 32<<20) == nil {
		t.Fatal("the disk is full too early, or never")
	}
	<-ctx.Done()
	if d, err := run.Unpack[run.SpaceData](<-events); err != nil || !d.Stopped || context.Cause(ctx) != ErrDiskFull {
		t.Errorf("%+v, %v, %v", d, err, context.Cause(ctx))
	}
	err := errors.Join(write(run.EventsFile, 500<<10), write(run.SpoolFile, 500<<10))
	g.ReleaseHistory()
	err = errors.Join(err, write(run.HistoryFile, 5<<20))
	g.Release()
	_ = write("other", 32<<20)
	results.Release()
	if err = errors.Join(err, write(run.ResultFile, 2<<20)); err != nil {
		t.Error(err)
	}
}
