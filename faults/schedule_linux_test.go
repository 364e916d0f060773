package faults_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A scheduled fault ends on time, whether or not a busy host let its meter collect enough samples. Only the accuracy
// test can therefore require a verdict.
func TestLiveScheduledFaultsAreInjectedMeasuredAndHealed(t *testing.T) {
	t.Parallel()
	runMixedFaults(t)
}

func TestAccuracyScheduledFaultsAreVerified(t *testing.T) {
	needs.QuietHost(t)
	checkVerified(t, runMixedFaults(t))
}

// runMixedFaults runs network, disk, GC and process faults. They overlap where they do not disturb each other.
func runMixedFaults(t *testing.T) []run.Event {
	c := startCluster(t, 3)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { // a disk delay takes effect only if its node writes
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			for _, n := range c.Nodes() {
				once, stop := context.WithTimeout(ctx, 200*time.Millisecond)
				done, _ := setKey(once, c, n, "k", "v") // only the leader accepts the write
				if stop(); done {
					break
				}
			}
		}
	})

	const s = time.Second
	fs := []plan.Fault{
		{
			ID: "f1", Kind: "net.delay", From: "leader", To: "followers", Start: 1 * s, End: 4 * s,
			Params: plan.Params{"add_ns": 20 * ms, "jitter_ns": 2 * ms, "dist": "normal"},
		},
		{
			ID: "f2", Kind: "disk.delay", On: "one follower", Start: 1 * s, End: 4 * s,
			Params: plan.Params{"op": "fsync", "add_ns": 50 * ms},
		},
		{ID: "f3", Kind: "net.partition", Split: "leader | followers", Plane: "client", Start: 5 * s, End: 6 * s},
		{
			ID: "f4", Kind: "gc.pause", On: "n1", Start: 7 * s, End: 7 * s,
			Params: plan.Params{"length_ns": 200 * ms},
		},
		{
			ID: "f5", Kind: "process.kill", On: "one follower", Start: 8 * s, End: 9 * s,
			Params: plan.Params{},
		},
	}
	if raceEnabled {
		fs = slices.DeleteFunc(fs, func(f plan.Fault) bool { return f.Kind == "gc.pause" })
	}
	return runFaults(t, c, fs)
}

// runFaults runs faults on a cluster. Each must be injected, measured and healed, and leave nothing behind. It returns
// the last [run.FaultMeasured] event of each fault.
func runFaults(t *testing.T, c *cluster.Cluster, fs []plan.Fault) (measurements []run.Event) {
	t.Helper()
	residue := watchResidue(faults.NewBench(faults.Bed{Cluster: c}))
	events := playFaults(t, c, fs)
	if left := residue(); left != "" {
		t.Errorf("left after the faults: %s", left)
	}

	for _, f := range fs {
		for _, step := range []run.EventType{run.FaultFired, run.FaultMeasured, run.FaultHealed} {
			if _, ok := events[eventKey(f.ID, step)]; !ok {
				t.Errorf("%s %s: no event %s", f.ID, f.Kind, step)
			}
		}
		if e := events[eventKey(f.ID, run.FaultHealVerified)]; e.Healed != run.HealedYes {
			t.Errorf("%s %s: healed %q: %s", f.ID, f.Kind, e.Healed, e.Text)
		}
		measurements = append(measurements, events[eventKey(f.ID, run.FaultMeasured)])
	}
	return measurements
}

// playFaults has a nemesis run faults, and returns each fault's last event of each type, by [eventKey].
func playFaults(t *testing.T, c *cluster.Cluster, fs []plan.Fault) map[string]run.Event {
	t.Helper()
	events := map[string]run.Event{}
	emit := func(e run.Event) { // the nemesis serializes the calls
		// On a busy host, a late heal withdraws a verification although the fault had its effect.
		key := eventKey(e.Fault, e.Type)
		isWithdrawn := events[key].Bit == run.EffectVerified && run.CauseOf(e.Measured) == run.CauseProbeStarved
		if !isWithdrawn || strings.HasPrefix(t.Name(), needs.AccuracyPrefix) {
			events[key] = e
		}
		t.Logf("%8.3fs %s %s %s%s %v %s", time.Duration(e.T).Seconds(), e.Fault, e.Type, e.Bit, e.Healed,
			e.Measured, e.Text)
	}
	runClock := clock.StartNow()
	n, err := faults.NewNemesis(t.Context(), faults.Bed{Cluster: c, Clock: runClock, Seed: 1, Emit: emit})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Prepare(t.Context(), fs); err != nil {
		t.Fatal(errors.Join(err, n.Close(t.Context())))
	}

	setupTime := runClock.Now() // this time must not count toward a fault's length or the timeout of a trigger
	for i := range fs {
		fs[i].Start += setupTime
		fs[i].End += setupTime
	}
	if err := errors.Join(n.Play(t.Context(), fs), n.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	return events
}

func eventKey(faultID string, eventType run.EventType) string {
	return faultID + " " + string(eventType)
}

func checkVerified(t *testing.T, measurements []run.Event) {
	t.Helper()
	for _, e := range measurements {
		if e.Bit != run.EffectVerified {
			t.Errorf("%s %s is not verified: %s", e.Fault, e.Kind, e.Text)
		}
	}
}

// resultOf returns the measurement that a [run.FaultMeasured] event reports.
func resultOf(e run.Event, requested faults.Dose) measureResult {
	return measureResult{
		Reading: faults.Reading{Values: e.Measured},
		Answer:  faults.Answer{Yes: e.Bit == run.EffectVerified, Why: e.Text},
		params:  requested,
	}
}
