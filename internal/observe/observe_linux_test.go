package observe

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/sys/cgroup"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/stacks"
)

// startBusyProcess starts a process that spins until the test ends, and returns its PID.
func startBusyProcess(t *testing.T) int {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process.Pid
}

func newSinglePidLister(pid int) func() ([]int, error) {
	return func() ([]int, error) { return []int{pid}, nil }
}

// awaitCounterGrowth samples one node until the named counter of a telemetry source has grown.
func awaitCounterGrowth(t *testing.T, s Node, source, counter string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	host, err := telemetry.NewHostMonitor(func() time.Duration { return 0 })
	if err != nil {
		t.Fatal(err)
	}
	grown := errors.New("the counter has grown")
	first := math.Inf(1)
	sampler := telemetry.Sampler{Clock: clock.StartNow(), Interval: 20 * time.Millisecond}
	err = SampleTelemetry(ctx, sampler, []Node{s}, host, func(sm run.Sample) error {
		if sm.Source == run.LinkSource {
			t.Errorf("a subject without an address has link probes: %+v", sm)
		}
		if v, ok := sm.Values[counter]; ok && sm.Node == s.Name && sm.Group == s.Group && sm.Source == source {
			if first = min(first, v); v > first {
				return grown
			}
		}
		return nil
	})
	if !errors.Is(err, grown) {
		t.Errorf("%s of %s did not grow from %v: %v", counter, source, first, err)
	}
}

func TestTelemetryIsSampledForProcessWithoutCgroup(t *testing.T) {
	awaitCounterGrowth(t, Node{Name: "busy", Group: "proxy", Pids: newSinglePidLister(startBusyProcess(t))},
		run.SchedSource,
		run.SchedOnCPUTime)
}

func TestStacksAreSampledForProcessWithoutCgroup(t *testing.T) {
	needs.Host(t, needs.Root)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	subjects := []Node{{Name: "busy", Pids: newSinglePidLister(startBusyProcess(t))}}
	var got run.StackSample
	_, err := SampleStacks(ctx, clock.StartNow(), subjects, LoadSymbols(subjects), nil,
		stacks.LongRunningRate,
		func(s run.StackSample) error {
			if len(s.OnCPU) > 0 {
				got = s
				cancel()
			}
			return nil
		})
	needs.Supported(t, err)
	if got.Node != "busy" || len(got.OnCPU) == 0 {
		t.Errorf("got %+v, want stacks of busy", got)
	}
}

// The cgroup simulates one that another program created: its name lacks brownout's prefix.
func TestTelemetryIsSampledForCgroupCreatedByAnotherProgram(t *testing.T) {
	needs.Host(t, needs.Root)
	host, err := cgroup.Discover()
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprintf("observe-test-%d", os.Getpid())
	if _, err := host.Reader(name); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("reader of a missing cgroup: %v", err)
	}
	c, err := host.Controller("cpuacct")
	if err != nil {
		c, err = host.Controller("cpu")
	}
	needs.Supported(t, err)
	dir := filepath.Join(c.Dir, name)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Remove(dir) })
	if err := os.WriteFile(filepath.Join(dir, "cgroup.procs"), fmt.Append(nil, startBusyProcess(t)), 0); err != nil {
		t.Fatal(err)
	}
	if _, err := host.Open(name); err == nil {
		t.Error("a foreign cgroup was opened for writing")
	}
	reader, err := host.Reader(name)
	if err != nil {
		t.Fatal(err)
	}
	awaitCounterGrowth(t, Node{Name: "unit", Cgroup: reader}, run.CgroupSource, run.CgroupCPU)
	// The cgroup's member processes must be sampled too.
	awaitCounterGrowth(t, Node{Name: "unit", Cgroup: reader}, run.SchedSource, run.SchedOnCPUTime)
}

func TestDiagnosisFailsWithTheErrorThatStoppedMonitoring(t *testing.T) {
	broken := errors.New("no connection")
	w := &Watcher{
		Clock: clock.StartNow(), OwnCPU: func() time.Duration { return 0 },
		Clients: func(context.Context, func(history.Op)) error { return broken },
	}
	if _, known, err := w.Diagnose(diagnose.Options{}); known || err != nil {
		t.Errorf("without samples: known %v, %v", known, err)
	}
	w.Run(t.Context())
	if _, _, err := w.Diagnose(diagnose.Options{}); !errors.Is(err, broken) {
		t.Errorf("got %v, want %v", err, broken)
	}
}
