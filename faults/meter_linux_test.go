package faults_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/faults"
	"brownout/faults/internal/fault"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

// A link that was dead before the fault makes a link graph another graph than the requested one.
func TestLiveLinkGraphIsNotVerifiedIfAnotherLinkIsDead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	bench.Played = true
	cut := func(from, to string) {
		i, _ := c.Index(from)
		j, _ := c.Index(to)
		needs.Supported(t, c.Switch().Impair(t.Context(), i, j, wire.Impairment{Partition: true}))
	}
	params := faults.Dose{"cut": "n1 -> n3"}
	site := faults.Site{Links: []faults.Link{{From: "n1", To: "n3"}}}
	cut("n2", "n3")
	m := newMeterWithBaseline(t.Context(), t, bench, "net.partition", site, params)
	cut("n1", "n3")
	awaitMeasureResult(t, m, params, 200*time.Millisecond, func(r measureResult) bool {
		return !r.Yes && strings.Contains(r.Why, "should be unaffected")
	})
}

func TestLiveFaultIsNotVerifiedIfASimilarFaultWasInjectedInstead(t *testing.T) {
	t.Parallel()
	measureSimilarFaults(t, func(t *testing.T, r measureResult, _ string) {
		if r.Yes {
			t.Errorf("verified: %s", r.Why)
		}
	})
}

// If a busy host prolongs a pause, the meter rejects it for its length before it checks the mechanism.
func TestAccuracySimilarFaultIsRejectedForTheRightReason(t *testing.T) {
	needs.QuietHost(t)
	measureSimilarFaults(t, func(t *testing.T, r measureResult, reason string) {
		if r.Yes || !strings.Contains(r.Why, reason) {
			t.Errorf("Measure = %v, %q; want no, because of %q", r.Yes, r.Why, reason)
		}
	})
}

// measureSimilarFaults runs meters while another fault with a similar effect is injected, such as a freeze instead of a
// GC pause. check gets each result, and a part of the reason for which the meter should reject it.
func measureSimilarFaults(t *testing.T, check func(t *testing.T, r measureResult, reason string)) {
	c := startCluster(t, 3)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	pause := faults.Dose{"length_ns": 200 * ms}
	for _, tt := range []struct {
		name, kind, provider string // the case's name, and the fault that is injected
		meter                string // the kind of fault whose meter is used
		params               faults.Dose
		want                 string
	}{
		{"frozen process is not a GC pause", "process.pause", "freezer2", "gc.pause", pause, "no GC pause"},
		{"GC pause is not a process pause", "gc.pause", "agent", "process.pause", pause, "no full stop"},
		{"network delay is not a held lock", "net.delay", "wire", "lock.hold", faults.Dose{"add_ns": 60 * ms}, "mean hold time"},
		{
			"downtime shorter than requested", "process.restart", "signal", "process.kill",
			faults.Dose{"down_ns": 100 * ms, "restart_ns": 60_000 * ms},
			": down for",
		},
		{"process pauses are not a lock convoy", "process.pause", "freezer2", "lock.convoy", faults.Dose{
			"length_ns": 40 * ms, "every_ns": 100 * ms,
			"hold_ns": 40 * ms, "period_ns": 100 * ms,
		}, "apply lock wait"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.kind == "gc.pause" {
				needs.Host(t, needsNoRaceDetector)
			}
			site := faults.Site{Nodes: []string{"n3"}}
			p := bench.Source(tt.kind, tt.provider)
			needs.Supported(t, p.Probe(t.Context()))
			m := newMeterWithBaseline(t.Context(), t, bench, tt.meter, site, tt.params)
			where := site
			if strings.HasPrefix(tt.kind, "net.") {
				where = faults.Site{Links: []faults.Link{{From: "client", To: "n3"}}}
			}
			inj, err := p.Inject(t.Context(), where, tt.params)
			if err != nil {
				t.Fatal(err)
			}
			if tt.kind == "process.restart" { // a downtime is too short only once it has ended
				<-inj.(fault.FiniteInjection).Done()
			}
			r := awaitMeasureResult(t, m, tt.params, 500*time.Millisecond, measureResult.isConclusive)
			if err := inj.Heal(t.Context()); err != nil {
				t.Error(err)
			}
			check(t, r, tt.want)
		})
	}
}

// This test cancels the injection's context in the middle of a pause. The node must resume.
func TestLiveInterruptedPauseResumesTheNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	n, _ := c.Node("n1")
	for _, provider := range []string{"freezer2", "sigstop", "freezer1"} {
		p := bench.Source("process.pause", provider)
		if err := p.Probe(t.Context()); err != nil {
			t.Log(provider, err)
			continue
		}
		ctx, cancel := context.WithCancel(t.Context())
		inj, err := p.Inject(ctx, faults.Site{Nodes: []string{"n1"}}, faults.Dose{"length_ns": 60_000 * ms})
		if err != nil {
			t.Fatal(provider, err)
		}
		cancel()
		if err := inj.Heal(t.Context()); err != nil {
			t.Error(provider, err)
		}
		wait, cancel := context.WithTimeout(t.Context(), waitTimeout)
		if err := n.WaitReady(wait); err != nil {
			t.Errorf("after a pause by %s: %v", provider, err)
		}
		cancel()
		if s := faults.FrozenReason(n); s != "" {
			t.Error(provider, s)
		}
	}
}

// calibrationMu keeps calibrations apart, because they name their cluster after the process.
var calibrationMu sync.Mutex

// A slow host gets through fewer kinds of fault, and may miss their tolerances.
func TestLiveQuickCalibrationBeginsWithNetworkDelayAndSupportsEachVerdict(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	calibrationMu.Lock()
	defer calibrationMu.Unlock()

	rows, err := faults.Quick(t.Context(), "/proc/self/exe")
	if err != nil || len(rows) == 0 || rows[0].Kind != "net.delay" {
		t.Fatalf("%+v, %v; want net.delay first", rows, err)
	}
	for _, r := range rows {
		isMeasured := r.Verdict == faults.RowOK && r.Requested != ""
		isExplained := r.Verdict == faults.RowOff && r.Why != ""
		if r.Provider == "" || (!isMeasured && !isExplained) {
			t.Errorf("want a provider, and a measurement or a reason: %+v", r)
		}
	}
}

func TestAccuracyQuickCalibrationMeasuresNetworkAndDiskDelay(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	rows, err := faults.Quick(t.Context(), "/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	measured := map[string]bool{}
	for _, r := range rows {
		measured[r.Kind] = r.Verdict == faults.RowOK && r.Provider != "" && r.Requested != "" && r.N > 0
	}
	for _, kind := range []string{"net.delay", "disk.delay"} {
		if !measured[kind] {
			t.Errorf("%s was not measured within its tolerance: %+v", kind, rows)
		}
	}
}

// This test also checks that Calibrate rejects an unknown family of faults.
func TestLiveCalibrateMeasuresClockOffset(t *testing.T) {
	t.Parallel()
	startCluster(t, 1) // skips the test if this host cannot run a cluster
	calibrationMu.Lock()
	defer calibrationMu.Unlock()

	rows, err := faults.Calibrate(t.Context(), "/proc/self/exe", []string{"clock.offset"})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		t.Logf("%+v", r)
		// On a busy host, reading a clock can take longer than a small offset.
		offset, _ := time.ParseDuration(strings.TrimPrefix(r.Requested, "add "))
		mayBeHidden := offset > 0 && offset < time.Minute && r.Verdict == faults.RowOff && r.Why != ""
		if r.Verdict != faults.RowOK && !mayBeHidden {
			t.Errorf("%s is %s: %s", r.Kind, r.Verdict, r.Why)
		}
	}
	if len(rows) == 0 {
		t.Error("no rows")
	}
	if _, err := faults.Calibrate(t.Context(), "/proc/self/exe", []string{"magic"}); err == nil {
		t.Error("a family that there is not was calibrated")
	}
}

func TestLiveHostSupportIsReportedForEveryKindOfFault(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	began := time.Now()
	rows := faults.Survey(t.Context())
	t.Logf("took %v", time.Since(began))
	if len(rows) != len(plan.Kinds) {
		t.Fatalf("%d rows, %d kinds", len(rows), len(plan.Kinds))
	}
	for i, r := range rows {
		t.Logf("%+v", r)
		if r.Kind != plan.Kinds[i].Name {
			t.Errorf("row %d is %s, want %s", i, r.Kind, plan.Kinds[i].Name)
		}
	}
}
