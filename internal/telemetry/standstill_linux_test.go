package telemetry

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

// The test stops, freezes and kills the only process of a node.
func TestStallWatcherReportsStoppedFrozenAndDownNode(t *testing.T) {
	needs.Host(t, needs.Root)
	h, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	born, err := proc.StartTime(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	g, err := h.Create(fmt.Sprintf("bo-testst-%d-%d", os.Getpid(), born))
	needs.Supported(t, err)
	cmd := exec.Command("sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if err := g.Delete(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := g.Add(cmd.Process.Pid); err != nil {
		t.Fatal(err)
	}

	ctx, end := context.WithCancel(t.Context())
	reports := make(chan run.StallData, 100)
	watched := make(chan error, 1)
	go func() {
		watched <- WatchStalls(ctx, clock.NewWithZero(clock.MonotonicNow()),
			[]NodeToWatch{{Name: "n1", Group: g, PID: cmd.Process.Pid}},
			func(node string, d run.StallData) {
				if node == "n1" { // ignore stalls of the watcher itself, which a busy host can cause
					reports <- d
				}
			})
	}()
	const long = 600 * time.Millisecond
	for _, tt := range []struct {
		how         run.StallKind
		stop, start func() error
	}{
		{run.NodeStopped, func() error { return cmd.Process.Signal(syscall.SIGSTOP) }, func() error { return cmd.Process.Signal(syscall.SIGCONT) }},
		{run.NodeFrozen, func() error { return g.Freeze(ctx) }, func() error { return g.Thaw(ctx) }},
		{run.NodeDown, func() error {
			err := cmd.Process.Kill()
			_ = cmd.Wait()
			return err
		}, func() error {
			cmd = exec.Command("sleep", "60")
			return errors.Join(cmd.Start(), g.Add(cmd.Process.Pid))
		}},
	} {
		time.Sleep(long) // let the watcher see the node running
		began := time.Now()
		if err := tt.stop(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(long)
		if err := tt.start(); err != nil {
			t.Fatal(err)
		}
		lasted := time.Since(began)
		got := <-reports
		if d := time.Duration(got.End - got.Start); got.Kind != tt.how || d <= 0 || d > time.Since(began)+long {
			t.Errorf("%s for %v, want %s for %v", got.Kind, d, tt.how, lasted)
		}
	}
	end()
	if err := <-watched; err != nil || len(reports) > 0 {
		t.Errorf("Standstills = %v, and told of %d more", err, len(reports))
	}
}
