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

// A testStall begins and ends one kind of stall.
type testStall struct {
	how         run.StallKind
	stop, start func() error
}

// startStallableNode starts a node with one process, and returns the stalls that stop, freeze and kill that process.
func startStallableNode(t *testing.T) (NodeToWatch, []testStall) {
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

	return NodeToWatch{Name: "n1", Group: g, PID: cmd.Process.Pid}, []testStall{
		{
			run.NodeStopped,
			func() error { return cmd.Process.Signal(syscall.SIGSTOP) },
			func() error { return cmd.Process.Signal(syscall.SIGCONT) },
		},
		{run.NodeFrozen, func() error { return g.Freeze(t.Context()) }, func() error { return g.Thaw(t.Context()) }},
		{run.NodeDown, func() error {
			err := cmd.Process.Kill()
			_ = cmd.Wait()
			return err
		}, func() error {
			cmd = exec.Command("sleep", "60")
			return errors.Join(cmd.Start(), g.Add(cmd.Process.Pid))
		}},
	}
}

func TestStallWatcherReportsStoppedFrozenAndDownNode(t *testing.T) {
	node, stalls := startStallableNode(t)
	watched := &watchedNode{NodeToWatch: node, files: proc.NewReader(), pidsStale: true}
	defer watched.files.Close()
	var reports []run.StallData
	report := func(node string, d run.StallData) {
		if node == "n1" {
			reports = append(reports, d)
		}
	}

	// pollUntil polls until the node is in the wanted state, and returns the number of that round, which serves as time.
	round := 0
	pollUntil := func(want run.StallKind) int64 {
		for end := time.Now().Add(time.Minute); watched.stallKind != want; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("the node's state is %q, want %q", watched.stallKind, want)
			}
			round++
			watched.recordState(watched.poll(round), time.Duration(round), report)
		}
		return int64(round)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	for _, tt := range stalls {
		reports = nil
		if err := tt.stop(); err != nil {
			t.Fatal(err)
		}
		began := pollUntil(tt.how)

		// A watcher that ends during a stall reports it too.
		err := WatchStalls(ended, clock.StartNow(), []NodeToWatch{node}, report)
		if err != nil || len(reports) != 1 || reports[0].Kind != tt.how {
			t.Fatalf("reports %+v, %v; want %s", reports, err, tt.how)
		}

		if err := tt.start(); err != nil {
			t.Fatal(err)
		}
		want := run.Span{Start: began, End: pollUntil("")}
		if len(reports) != 2 || reports[1].Kind != tt.how || reports[1].Span != want {
			t.Errorf("reports %+v, want a second one of %s in %+v", reports, tt.how, want)
		}
	}
}

func TestAccuracyOfStallLengths(t *testing.T) {
	needs.QuietHost(t)
	node, stalls := startStallableNode(t)
	ctx, end := context.WithCancel(t.Context())
	reports := make(chan run.StallData, 100)
	watched := make(chan error, 1)
	go func() {
		watched <- WatchStalls(ctx, clock.StartNow(),
			[]NodeToWatch{node},
			func(node string, d run.StallData) {
				if node == "n1" { // ignore stalls of the watcher itself
					reports <- d
				}
			})
	}()
	const long = 600 * time.Millisecond
	for _, tt := range stalls {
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
