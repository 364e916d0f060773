package faults_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/faults"
)

// notFooled fails the test unless a meter says that no fault is in force, and
// why: by one of some reasons, with | between them.
func notFooled(t *testing.T, bench faults.Bench, kind string, site faults.Site, dose faults.Dose, look time.Duration, why string) {
	t.Helper()
	m := readyMeter(t.Context(), t, bench, kind, site, dose)
	r := awaitReading(t, m, dose, look, func(r reading) bool {
		told := func(one string) bool { return strings.Contains(r.Why, one) }
		return r.Yes || r.decided() && slices.ContainsFunc(strings.Split(why, "|"), told)
	})
	if r.Yes {
		t.Errorf("verified: %s; want no, because of %q", r.Why, why)
	}
}

// TestSystemMetersSeeThroughFaultsThatDoNothing: in place of each mechanism
// there is none, and no meter may be content with that. What half a dose does not
// satisfy, see TestHalfADoseIsNotTheWhole, is not satisfied with none either.
func TestSystemMetersSeeThroughFaultsThatDoNothing(t *testing.T) {
	t.Parallel()
	c := up(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	for _, tt := range []struct {
		kind string
		dose faults.Dose
		want string // part of the reason
	}{
		{"cpu.pin", faults.Dose{"cpus": "0"}, "n1 may run on CPUs"},
		{"memory.limit", faults.Dose{"limit_bytes": int64(64 << 20)}, "tolerance"},
		{"memory.oom", faults.Dose{}, "still alive"},
		{"memory.stall", faults.Dose{"length_ns": 200 * ms}, "tolerance"},
		{"process.term", faults.Dose{}, "still alive"},
		{"process.restart", faults.Dose{"data": "lost"}, "still alive"},
	} {
		t.Run(tt.kind, func(t *testing.T) {
			site := faults.Site{Nodes: []string{"n1"}}
			if tt.kind == "cpu.pin" && faults.Usable() < 2 {
				t.Skip("one CPU")
			}
			notFooled(t, bench, tt.kind, site, tt.dose, 700*time.Millisecond, tt.want)
		})
	}
}

// TestACrashLoopThatSparesANodeIsSeen: in a few turns two nodes crash nearly as often
// as three should.
func TestACrashLoopThatSparesANodeIsSeen(t *testing.T) {
	t.Parallel()
	bench := faults.NewBench(faults.Bed{Cluster: up(t, 3)})
	all, dose := []string{"n1", "n2", "n3"}, faults.Dose{"every_ns": 600 * ms}
	m, err := bench.Meter("process.crashloop", faults.Site{Nodes: all}, dose)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if _, err := m.Baseline(t.Context()); err != nil {
		t.Fatal(err)
	}
	inj, err := supported(t, bench, "process.crashloop", "signal").Inject(t.Context(), faults.Site{Nodes: all[:2]}, dose)
	if err != nil {
		t.Fatal(err)
	}
	look, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	_, answer, err := m.Measure(look, dose)
	if err := errors.Join(err, inj.Heal(t.Context())); err != nil {
		t.Fatal(err)
	}
	if answer.Yes || !strings.Contains(answer.Why, "n3: 0 crashes") {
		t.Errorf("Measure = %v, %q", answer.Yes, answer.Why)
	}
}
