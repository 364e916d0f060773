package faults_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
)

// A thread that is blocked on a hung disk cannot be frozen. The pause must still stall the node for the requested time,
// the meter must name the blocked thread, and the node must resume afterwards.
func TestLivePauseWorksWhileAThreadIsBlockedOnAHungDisk(t *testing.T) {
	t.Parallel()
	for _, providerName := range []string{"freezer2", "sigstop", "freezer1"} {
		t.Run(providerName, func(t *testing.T) {
			c := startClusterWith(t, 1, map[string]string{"timeout": "1m"})
			bench := faults.NewBench(faults.Bed{Cluster: c})
			provider := bench.Source("process.pause", providerName)
			needs.Supported(t, provider.Probe(t.Context()))
			site := faults.Site{Nodes: []string{"n1"}}
			n, _ := c.Node("n1")
			ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
			defer cancel()
			hang, err := bench.Source("disk.hang", "fuse").Inject(ctx, site, faults.Dose{"op": "fsync"})
			if err != nil {
				t.Fatal(err)
			}
			acknowledged := make(chan bool, 1)
			go func() {
				ok, _ := setKey(ctx, c, n, "k", "v")
				acknowledged <- ok
			}()
			awaitBlockedDiskOp(ctx, t, n)
			params := faults.Dose{"length_ns": 600 * ms}
			m := newMeterWithBaseline(ctx, t, bench, "process.pause", site, params)
			pause, err := provider.Inject(ctx, site, params)
			if err != nil {
				t.Fatalf("pause a node whose disk hangs: %v", err)
			}
			r := awaitMeasureResult(t, m, params, time.Second, showsEffect("process.pause"))
			// The cgroup v1 freezer can freeze a thread inside the kernel, so only v2 must name the thread.
			if r.Yes && providerName == "freezer2" && !strings.Contains(r.Why, "in uninterruptible sleep") {
				t.Errorf("%q does not name the thread in uninterruptible sleep", r.Why)
			}
			if err := pause.Heal(ctx); err != nil {
				t.Error(err)
			}
			awaitHealed(t, m)
			if err := hang.Heal(ctx); err != nil {
				t.Error(err)
			}
			if !<-acknowledged {
				t.Error("the write that hung was never acknowledged")
			}
		})
	}
}

// The measurement's context ends while the node is still paused. The meter must wait for the node to resume, and then
// report the whole pause.
func TestLiveProcessPauseIsVerifiedEvenIfItOutlastsTheProbesDeadline(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site, params := faults.Site{Nodes: []string{"n1"}}, faults.Dose{"length_ns": 800 * ms}
	m := newMeterWithBaseline(t.Context(), t, bench, "process.pause", site, params)
	pause, err := bench.Source("process.pause", "sigstop").Inject(t.Context(), site, params)
	if err != nil {
		t.Fatal(err)
	}
	measureCtx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if r := measureOnce(measureCtx, t, m, params); !showsEffect("process.pause")(r) {
		t.Errorf("Measure = %v, %q, %v; want a pause of 800ms", r.Values, r.Why, r.err)
	}
	if err := pause.Heal(t.Context()); err != nil {
		t.Error(err)
	}
}
