package expect

import (
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const sec = int64(1e9)

func repeatValue(v, n int64) iter.Seq[opstats.Latency] {
	return slices.Values(slices.Repeat([]opstats.Latency{{NS: v}}, int(n)))
}

// newFakeSource returns the measurements of a run whose fault f1 lasts from 10s to 20s. Latency is 2ms in the baseline
// and 22ms in the fault phase. Each kind of operation runs 100 times a second.
func newFakeSource() metric.Source {
	phases := []run.Phase{
		{Name: "warmup", Start: 0, End: 2 * sec},
		{Name: "baseline", Start: 2 * sec, End: 10 * sec},
		{Name: "fault", Start: 10 * sec, End: 30 * sec},
		{Name: "recovery", Start: 30 * sec, End: 36 * sec},
	}
	length := func(spans []run.Span) (ns int64) {
		for _, s := range spans {
			ns += s.End - s.Start
		}
		return ns
	}
	return metric.Source{
		Phases: phases,
		Load:   plan.Load{}.Source(),
		Latencies: func(op metric.Ops, service bool, spans []run.Span) iter.Seq[opstats.Latency] {
			v := int64(2e6)
			if op.Shard != "" {
				return repeatValue(v, length(spans)/1e8)
			}
			if spans[0].Start >= 10*sec && spans[0].Start < 30*sec {
				v = 22e6
			}
			if service {
				v /= 2
			}
			n := length(spans) / 1e7
			if op.Kind == "cas" {
				n = 15
			}
			return repeatValue(v, n)
		},
		Count: func(op metric.Ops, spans []run.Span) metric.Counts {
			if op.Kind == "delete" {
				return metric.Counts{}
			}
			return metric.Counts{OK: length(spans)/1e7 - 3, Fail: 1, Unknown: 2}
		},
		Completed: func(op metric.Ops, spans []run.Span) int64 {
			n := length(spans) / 1e7
			if spans[0].Start >= 10*sec && spans[0].Start < 30*sec {
				n = n * 9 / 10
			}
			return n
		},
		LeaderChanges: func(shard string, spans []run.Span) int { return len(spans) + len(shard) },
		Faults: []metric.Fault{
			{Fault: run.Fault{ID: "f1", Kind: "disk.delay", Bit: run.EffectVerified, Healed: run.HealedYes, Start: 10 * sec, End: 20 * sec, Recovery: 15e8}, Fired: true},
			{Fault: run.Fault{ID: "f2", Kind: "net.delay", Bit: run.EffectVerified, Healed: run.HealedYes, Start: 15 * sec, End: 25 * sec, Recovery: 5e8, RoleMoved: "n1 no longer leads"}, Fired: true},
			{Fault: run.Fault{ID: "f3", Kind: "disk.delay", Bit: run.EffectVerified, Healed: run.HealedYes, Start: 18 * sec, End: 30 * sec, Recovery: 25e8}, Fired: true},
		},
		Consistency: run.Consistency{Verdict: "ok", Ops: 3600, Keys: 100},
		Durability:  run.Durability{Verdict: "ok", Acknowledged: 1700},
	}
}

func TestEvalReturnsVerdictAndExplanationForEachMetric(t *testing.T) {
	for _, tt := range []struct {
		in   string
		want run.Verdict
		why  string
	}{
		{"linearizable", run.Pass, "3600 operations on 100 keys"},
		{"no acknowledged write is lost", run.Pass, "all 1700 acknowledged writes are present"},
		{
			"p99(put) during f1 < 3x baseline", run.Fail,
			"p99(put) 22ms during f1 (n=1000) vs 2ms in baseline (n=800): 11x, limit < 3x",
		},
		{"p99(put) during f1 < 12x baseline", run.Pass, "11x, limit < 12x"},
		{
			"p50(put) of shard 1 during f1 < 2x baseline", run.Pass,
			"p50(put) of shard 1 2ms during f1 (n=100) vs 2ms in baseline (n=80): 1x, limit < 2x",
		},
		{"p999 of shard 1 during f1 < 2x baseline", run.Inconclusive, "only 100 operations of shard 1 during f1; p999 needs 1000"},
		{"leader_changes of shard 1 during f1 = 2", run.Pass, "2 leader changes of shard 1 during f1"},
		{"p50 during f1 > 20ms", run.Pass, "p50 22ms during f1 (n=1000), limit > 20ms"},
		{"service p50 during f1 <= 11ms", run.Pass, "service p50 11ms during f1 (n=1000), limit <= 11ms"},
		{"p99 during disk.delay < 30ms", run.Pass, "during disk.delay (n=2000)"}, // f1 and f3 overlap
		{"p99 < 30ms", run.Pass, "22ms during faults (n=2000)"},
		{"max in recovery < 3ms", run.Pass, "2ms in recovery (n=600)"},
		{"max in run < 3ms", run.Pass, "2ms in run (n=3400)"},
		{"p999 in recovery < 3ms", run.Inconclusive, "only 600 operations in recovery; p999 needs 1000"},
		{"p99(cas) in recovery < 3ms", run.Inconclusive, "only 15 cas operations in recovery; p99 needs 100"},
		{
			"throughput during f1 > 80% of baseline",
			run.Pass, "90/s during f1 (n=900) vs 100/s in baseline (n=800): 90 %, limit > 80 %",
		},
		{"throughput during f1 > 95% of baseline", run.Fail, "90 %, limit > 95 %"},
		{"throughput(put) in recovery >= 100/s", run.Pass, "throughput(put) 100/s in recovery (n=600), limit >= 100/s"},
		{"throughput(delete) in recovery > 1/s", run.Inconclusive, "only 0 delete operations due in recovery"},
		{"errors = 0", run.Fail, "3 errors of 2000 operations during faults, limit = 0"},
		{"errors during f2 is 3", run.Pass, "3 errors of 1000 operations during f2, limit = 3 (f2: n1 no longer leads)"},
		{"unknown during f1 < 0.5%", run.Pass, "2 unknown outcomes of 1000 operations during f1: 0.2 %, limit < 0.5 %"},
		{"fails during f1 < 1", run.Fail, "1 fail of 1000 operations during f1, limit < 1"},
		{"errors(delete) = 0", run.Inconclusive, "no delete operation was due"},
		{"leader_changes <= 1", run.Pass, "1 leader change during faults, limit <= 1"},
		{"leader_changes in run = 0", run.Fail, "1 leader change in run, limit = 0"},
		{"time_to_recover(f1) < 2s", run.Pass, "f1: back to baseline 1.5s after the heal, limit < 2s"},
		{"time_to_recover(disk.delay) < 2s", run.Fail, "f3: back to baseline 2.5s after the heal, limit < 2s"},
		{"time_to_recover(process.kill) < 2s", run.Inconclusive, "there was no fault process.kill"},
		{"p99 during f9 < 2s", run.Inconclusive, "there was no fault f9"},
		{"diagnosis during f1 is disk@leader", run.Inconclusive, "no diagnosis was made"},
	} {
		s, err := Parse(tt.in)
		if err != nil {
			t.Fatal(err)
		}
		got := Eval(s, newFakeSource())
		if got.Verdict != tt.want || !strings.Contains(got.Why, tt.why) || got.Text != s.String() {
			t.Errorf("%s: %s, %s\nwant %s, %s", tt.in, got.Verdict, got.Why, tt.want, tt.why)
		}
	}
}

func TestEvaluatedExpectationReportsObservedValueLimitAndUnit(t *testing.T) {
	for _, tt := range []struct {
		in              string
		observed, limit float64
		unit            string
	}{
		{"p99(put) during f1 < 3x baseline", 11, 3, "x"},
		{"p99(put) during f1 < 300% of baseline", 1100, 300, "%"},
		{"p50 during f1 > 20ms", 22e6, 20e6, "ns"},
		{"throughput during f1 > 50/s", 90, 50, "per_s"},
		{"errors during f1 = 0", 3, 0, "count"},
		{"time_to_recover(f1) < 2s", 15e8, 2e9, "ns"},
	} {
		s, err := Parse(tt.in)
		if err != nil {
			t.Fatal(err)
		}
		got := Eval(s, newFakeSource())
		if got.Observed == nil || got.Limit == nil {
			t.Errorf("%s: %+v", tt.in, got)
			continue
		}
		if diff := cmp.Diff([]any{tt.observed, tt.limit, tt.unit},
			[]any{*got.Observed, *got.Limit, got.Unit}); diff != "" {
			t.Errorf("%s: %s", tt.in, diff)
		}
	}
}

// If a fault was not injected, had no effect or was not measured, every expectation that depends on it must be
// inconclusive, and the others must still pass.
func TestUnverifiedFaultMakesDependentExpectationsInconclusive(t *testing.T) {
	dependent := []string{
		"p99 during f1 < 1h", "p99 < 1h", "errors during disk.delay < 100%", "errors < 100%", "throughput > 0/s",
		"leader_changes < 100", "time_to_recover(f1) < 1h", "p99 in recovery < 1h", "errors in run < 100%",
		"diagnosis is disk",
	}
	independent := []string{"p99 in baseline < 1h", "errors in warmup < 100%", "linearizable", "no acknowledged write is lost"}
	for _, tt := range []struct {
		name   string
		change func(*metric.Fault)
		why    string
	}{
		{
			"fault was never injected", func(f *metric.Fault) { f.Fired = false; f.Why = "no node leads" },
			"f1 disk.delay was never injected: no node leads",
		},
		{
			"fault had no effect", func(f *metric.Fault) { f.Bit = run.EffectAbsent; f.Why = "saw 0.1ms" },
			"f1 disk.delay had no verified effect: saw 0.1ms",
		},
		{"not measured", func(f *metric.Fault) { f.Bit = run.EffectUnmeasured }, "f1 disk.delay was not measured"},
	} {
		n := newFakeSource()
		withDiagnosis(1e9, run.AnswerSingleCause, run.Suspect{Culprit: "disk"})(&n)
		tt.change(&n.Faults[0])
		for _, in := range dependent {
			s, err := Parse(in)
			if err != nil {
				t.Fatal(err)
			}
			if got := Eval(s, n); got.Verdict != run.Inconclusive || got.Why != tt.why {
				t.Errorf("%s, %s: %s, %s; want inconclusive, %s", tt.name, in, got.Verdict, got.Why, tt.why)
			}
		}
		for _, in := range independent {
			s, err := Parse(in)
			if err != nil {
				t.Fatal(err)
			}
			if got := Eval(s, n); got.Verdict != run.Pass {
				t.Errorf("%s, %s: %s, %s; want pass", tt.name, in, got.Verdict, got.Why)
			}
		}
	}
}

func TestExpectationVerdictReflectsMissingPhasesCheckResultsAndDiagnoses(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*metric.Source)
		in     string
		want   run.Verdict
		why    string
	}{
		{"no baseline", func(n *metric.Source) { n.Phases = n.Phases[2:] }, "p99 < 3x baseline", run.Inconclusive, "the run has no baseline"},
		{"time to recover without a baseline", func(n *metric.Source) { n.Phases = n.Phases[2:] }, "time_to_recover(f1) < 3s", run.Inconclusive, "no baseline"},
		{
			"interrupted before the recovery", func(n *metric.Source) { n.Phases = n.Phases[:3] },
			"p99 in recovery < 3s",
			run.Inconclusive, "no such period",
		},
		{"no phases at all", func(n *metric.Source) { n.Phases = nil }, "p99 < 3s", run.Inconclusive, "no such period"},
		{"checker is undecided", func(n *metric.Source) { n.Consistency = run.Consistency{Verdict: "unknown", Why: "budget spent"} }, "linearizable", run.Inconclusive, "budget spent"},
		{
			"checker returned no result", func(n *metric.Source) { n.Consistency = run.Consistency{} }, "linearizable",
			run.Inconclusive,
			"no result",
		},
		{"nothing checked", func(n *metric.Source) { n.Consistency.Ops = 0 }, "linearizable", run.Inconclusive, "no operation"},
		{"history is not linearizable", func(n *metric.Source) {
			n.Consistency = run.Consistency{Verdict: "illegal", Violations: []run.Conflict{{Key: "k7", Label: "stale read"}, {}}}
		}, "linearizable", run.Fail, "stale read of k7, and 1 more"},
		{"lost", func(n *metric.Source) {
			n.Durability = run.Durability{Verdict: "lost", Acknowledged: 9, Lost: []run.LostWrite{{Text: "put 3 of k1"}}}
		}, "no acknowledged write is lost", run.Fail, "1 of 9 acknowledged writes are lost: put 3 of k1"},
		{
			"final reads missing", func(n *metric.Source) { n.Durability = run.Durability{Verdict: "unknown"} },
			"no acknowledged write is lost", run.Inconclusive, "is unknown",
		},
		{"nothing acknowledged", func(n *metric.Source) { n.Durability.Acknowledged = 0 }, "no acknowledged write is lost", run.Inconclusive, "no write"},
		{
			"not recovered long after the limit", func(n *metric.Source) { n.Faults[0].Recovery = -1 },
			"time_to_recover(f1) < 5s",
			run.Fail, "f1 had not recovered when the run ended 16s after the heal",
		},
		{"not recovered and a lower limit is expected", func(n *metric.Source) { n.Faults[0].Recovery = -1 }, "time_to_recover(f1) > 5s", run.Pass, "had not recovered"},
		{"not recovered but the run ended before the limit", func(n *metric.Source) { n.Faults[0].Recovery = -1 }, "time_to_recover(f1) < 20s", run.Inconclusive, "the limit is 20s"},
		{
			"not healed", func(n *metric.Source) { n.Faults[0].Healed = run.HealedNo }, "time_to_recover(f1) < 20s",
			run.Inconclusive, "was not verified as healed",
		},
		{"not healed and the limit is about the fault period", func(n *metric.Source) { n.Faults[0].Healed = run.HealedNo }, "p99 during f1 < 20s", run.Pass, ""},
		{"diagnosis matches by role", withDiagnosis(1e9, run.AnswerSingleCause, run.Suspect{Culprit: "disk", Node: "n2", Role: "leader", Confidence: 0.9}), "diagnosis is disk@leader", run.Pass, "names disk@n2 (leader), confidence 0.90"},
		{"diagnosis matches by node", withDiagnosis(1e9, run.AnswerSingleCause, run.Suspect{Culprit: "disk", Node: "n2"}), "diagnosis is disk@n2", run.Pass, ""},
		{
			"diagnosis names another cause", withDiagnosis(1e9, run.AnswerSingleCause,
				run.Suspect{Culprit: "cpu", Node: "n2"}),
			"diagnosis is disk",
			run.Fail, "diagnosis: it was cpu",
		},
		{"diagnosis matches the second of two suspects", withDiagnosis(1e9, run.AnswerSeveralCauses, run.Suspect{Culprit: "cpu", Node: "n2"}, run.Suspect{Culprit: "disk", Node: "n3"}), "diagnosis is disk@n3", run.Pass, "names disk@n3"},
		{
			"no slowdown and none is expected", func(n *metric.Source) { n.Diagnosis.Answer = run.AnswerNoSlowdown },
			"diagnosis is none", run.Pass,
			"no client impact",
		},
		{
			"no slowdown but a cause is expected", func(n *metric.Source) { n.Diagnosis.Answer = run.AnswerNoSlowdown },
			"diagnosis is disk", run.Fail,
			"no client impact",
		},
		{"slowdown without a known cause", withDiagnosis(1e9, run.AnswerUnexplained), "diagnosis is none", run.Fail, "diagnosis: it was"},
		{"quorum hides a slow node and no cause is expected", withDiagnosis(1e9, run.AnswerNoClientImpact, run.Suspect{Culprit: "disk", Node: "n3"}), "diagnosis is none", run.Pass, ""},
		{"quorum hides a slow node and that node is expected", withDiagnosis(1e9, run.AnswerNoClientImpact, run.Suspect{Culprit: "disk", Node: "n3"}), "diagnosis is disk@n3", run.Pass, ""},
		{
			"slowdown outside the expectation's period", withDiagnosis(60e9, run.AnswerSingleCause,
				run.Suspect{Culprit: "disk", Node: "n3"}),
			"diagnosis during f1 is none", run.Pass, "no client impact",
		},
	} {
		n := newFakeSource()
		tt.change(&n)
		s, err := Parse(tt.in)
		if err != nil {
			t.Fatal(err)
		}
		if got := Eval(s, n); got.Verdict != tt.want || !strings.Contains(got.Why, tt.why) {
			t.Errorf("%s: %s: %s, %s\nwant %s, %s", tt.name, tt.in, got.Verdict, got.Why, tt.want, tt.why)
		}
	}
}

func TestUnionMergesOverlappingAndAdjacentSpans(t *testing.T) {
	got := metric.Union([]run.Span{
		{Start: 5, End: 7},
		{Start: 1, End: 3},
		{Start: 2, End: 4},
		{Start: 7, End: 9},
		{Start: 20, End: 30},
		{Start: 21, End: 22},
	})
	if diff := cmp.Diff([]run.Span{{Start: 1, End: 4}, {Start: 5, End: 9}, {Start: 20, End: 30}}, got); diff != "" {
		t.Error(diff)
	}
}

// withDiagnosis returns a function that sets a source's diagnosis. The diagnosis has one slowdown of 3s, which begins
// delay ns after the start of the first fault.
func withDiagnosis(delay int64, answer run.Answer, suspects ...run.Suspect) func(*metric.Source) {
	return func(n *metric.Source) {
		from := n.Faults[0].Start + delay
		text := "it was"
		for _, s := range suspects {
			text += " " + s.Culprit
		}
		n.Diagnosis = run.Diagnosis{Answer: answer, Suspects: suspects, Slow: []run.SlowTime{
			{Start: from, End: from + 3e9, Answer: answer, Text: text, Suspects: suspects},
		}}
	}
}

func TestExpectationAboutFaultPhaseIsInconclusiveWithoutFaults(t *testing.T) {
	n := newFakeSource()
	n.Faults = nil
	n.Phases = n.Phases[:2]
	s, err := Parse("p50 < 1s")
	if got := Eval(s, n); err != nil || got.Verdict != run.Inconclusive {
		t.Errorf("%s: %s, %v; want inconclusive", got.Verdict, got.Why, err)
	}
}
