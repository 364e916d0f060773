package metric

import (
	"reflect"
	"slices"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestMetricDuringAFaultIsValidOnlyIfTheFaultTookEffect(t *testing.T) {
	asIs := func(*Fault) {}
	notFired := func(f *Fault) { f.Fired = false }
	notHealed := func(f *Fault) { f.Healed = run.HealedNo }
	const unhealed = "f2 net.loss was not verified as healed: why"
	for _, tt := range []struct {
		query  string
		change func(*Fault) // changes the second of two faults
		reason run.Reason
		why    string
	}{
		{"p99", asIs, "", ""},
		{"p99 during f3", asIs, run.FaultNotFired, "there was no fault f3"},
		{"p99", notFired, run.FaultNotFired, "f2 net.loss was never injected: why"},
		{"p99 during net.loss", notFired, run.FaultNotFired, "f2 net.loss was never injected: why"},
		{"p99 during f1", notFired, "", ""},
		{"p99 in baseline", notFired, "", ""},
		{"p99 in warmup", notFired, "", ""},
		{"p99", func(f *Fault) { f.Bit = run.EffectAbsent }, run.FaultHadNoEffect, "f2 net.loss had no verified effect: why"},
		{"p99", func(f *Fault) { f.Bit = "" }, run.FaultUnmeasured, "f2 net.loss was not measured: why"},
		{"p99", notHealed, "", ""},
		{"p99 in recovery", asIs, "", ""},
		{"p99 in recovery", notHealed, run.FaultNotHealed, unhealed},
		{"time_to_recover(f2)", notHealed, run.FaultNotHealed, unhealed},
		{"time_to_catch_up(n3)", notHealed, run.FaultNotHealed, unhealed},
	} {
		src := newRunWithOneFault()
		second := verifiedFault("f2", "net.loss", 4e9, 5e9)
		second.Name = "lossy"
		second.Why = "why"
		tt.change(&second)
		src.Faults = append(src.Faults, second)
		if reason, why := mustParse(t, tt.query).UnverifiedReason(src); reason != tt.reason || why != tt.why {
			t.Errorf("%s: %q, %q; want %q, %q", tt.query, reason, why, tt.reason, tt.why)
		}
	}
}

func TestMetricAfterRemediationIsValidOnlyIfEveryRemedyTookEffect(t *testing.T) {
	fix := func(bit run.Bit) run.Fix { return run.Fix{ID: "x1", Kind: "heal", TookHold: bit, Why: "why"} }
	for want, fixes := range map[string][]run.Fix{
		"":                                 {fix(run.EffectVerified)},
		"there was no fix":                 nil,
		"x1 heal did not take effect: why": {fix(run.EffectVerified), fix(run.EffectAbsent)},
		"the effect of x1 heal was not measured: why": {fix(run.EffectVerified), fix("")},
	} {
		reason, why := mustParse(t, "p99 in fixed").UnverifiedReason(Source{Fixes: fixes})
		if why != want || (reason == run.FixUnverified) != (want != "") {
			t.Errorf("%q, %q; want %q", reason, why, want)
		}
	}
}

func TestPhaseOrFaultNamedInAQueryIsConvertedToTimeRanges(t *testing.T) {
	asIs := func(*Source) {}
	noFaultPhase := func(s *Source) { s.Phases = s.Phases[:2] }
	moreFaults := func(s *Source) {
		burst := verifiedFault("l1", plan.LoadKind, 2e9, 3e9)
		burst.Name = "burst"
		s.Faults = append(s.Faults, burst,
			verifiedFault("f2.1", "disk.delay", 4e9, 6e9), verifiedFault("f2.2", "disk.delay", 7e9, 8e9),
			verifiedFault("f3", "process.kill", 9e9, 9e9), verifiedFault("f4", "net.loss", 10e9, 0))
	}
	for _, tt := range []struct {
		name, query string
		change      func(*Source)
		want        []run.Span
		text        string
	}{
		{"the default period", "p99", asIs, []run.Span{{Start: 3e9, End: 5e9}}, "during faults"},
		{"a phase", "p99 in recovery", asIs, []run.Span{{Start: 5e9, End: 10e9}}, "in recovery"},
		{"the run excludes the warm-up", "p99 in run", asIs, []run.Span{{Start: 1e9, End: 10e9}}, "in run"},
		{"a missing phase", "p99 in fixed", asIs, nil, "in fixed"},
		{"an empty phase", "p99 in warmup", func(s *Source) { s.Phases[0].End = 0 }, nil, "in warmup"},
		{"only a warm-up", "p99 in run", func(s *Source) { s.Phases = s.Phases[:1] }, nil, "in run"},
		{"faults without their phase", "p99", noFaultPhase, nil, "during faults"},
		{
			"a fault phase without faults", "p99", func(s *Source) { s.Faults = nil },
			[]run.Span{{Start: 3e9, End: 5e9}},
			"during faults",
		},
		{"no faults", "p99", func(s *Source) { *s = Source{Phases: s.Phases[:2]} }, []run.Span{{Start: 1e9, End: 3e9}}, "in run"},
		{
			"no faults, but a phase", "p99 in warmup", func(s *Source) { *s = Source{Phases: s.Phases[:2]} },
			[]run.Span{{Start: 0, End: 1e9}},
			"in warmup",
		},
		{
			"overlapping faults", "p99 during disk.delay", moreFaults,
			[]run.Span{{Start: 3e9, End: 6e9}, {Start: 7e9, End: 8e9}},
			"during disk.delay",
		},
		{"a repeated fault", "p99 during f2", moreFaults, []run.Span{{Start: 4e9, End: 6e9}, {Start: 7e9, End: 8e9}}, "during f2"},
		{"a named entry", "p99 during burst", moreFaults, []run.Span{{Start: 2e9, End: 3e9}}, "during burst"},
		{"a fault that never ends", "p99 during f3", moreFaults, []run.Span{{Start: 9e9, End: 10e9}}, "during f3"},
		{"a fault at the end of the run", "p99 during f4", moreFaults, nil, "during f4"},
	} {
		src := newRunWithOneFault()
		tt.change(&src)
		if got, text := mustParse(t, tt.query).Spans(src); !slices.Equal(got, tt.want) || text != tt.text {
			t.Errorf("%s: %v %s, want %v %s", tt.name, got, text, tt.want, tt.text)
		}
	}
}

func TestOverlappingOrAdjacentTimeRangesAreSortedAndMerged(t *testing.T) {
	got := Union([]run.Span{{Start: 20, End: 30}, {Start: 1, End: 5}, {Start: 5, End: 10}, {Start: 2, End: 3}, {Start: 11, End: 12}, {Start: 22, End: 25}})
	if want := []run.Span{{Start: 1, End: 10}, {Start: 11, End: 12}, {Start: 20, End: 30}}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if total := TotalLength(got); total != 20 {
		t.Errorf("the total length is %d, want 20", total)
	}
}

func TestLoadBurstOfZeroDurationCountsAsNeverStarted(t *testing.T) {
	got := LoadEntriesAsFaults([]run.LoadEntry{
		{ID: "l1", Name: "burst", Start: 1, End: 2, Verified: run.EffectVerified, Why: "why", Recovery: 3},
		{ID: "l2", Start: 5, End: 5, Verified: run.EffectAbsent},
	})
	want := []Fault{
		{Fired: true, Fault: run.Fault{
			ID: "l1", Kind: plan.LoadKind, Start: 1, End: 2, Bit: run.EffectVerified, Why: "why", Healed: run.HealedYes,
			Recovery: 3, Name: "burst",
		}},
		{Fault: run.Fault{ID: "l2", Kind: plan.LoadKind, Start: 5, End: 5, Bit: run.EffectAbsent, Healed: run.HealedYes}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
