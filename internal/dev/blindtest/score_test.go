package blindtest

import (
	"math"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
	"brownout/internal/stats"
)

func TestFaultOnSeveralLinksIsBlamedOnTheNodeTheyShare(t *testing.T) {
	for _, tt := range []struct{ places, want []string }{
		{[]string{"n2"}, []string{"n2"}},
		{[]string{"n1>n2", "n1>n3"}, []string{"n1"}},
		{[]string{"n2>n1", "n3>n1"}, []string{"n1"}},
		{[]string{"n1>n2"}, []string{"n1", "n2"}},
		{[]string{"n1>client"}, []string{"n1"}},
		{[]string{"n1>cache"}, []string{"cache", "n1"}},
	} {
		if got := nodesToBlame(run.ParseSite(tt.places)); !slices.Equal(got, tt.want) {
			t.Errorf("blamed(%v) = %v, want %v", tt.places, got, tt.want)
		}
	}
}

// newDiagnosis returns a diagnosis with one slowdown from start to end, in seconds.
func newDiagnosis(start, end float64, answer run.Answer, suspects ...run.Suspect) run.Diagnosis {
	return run.Diagnosis{Slow: []run.SlowTime{{Start: int64(start * 1e9), End: int64(end * 1e9), Answer: answer, Suspects: suspects}}}
}

func newSuspect(culprit, node string) run.Suspect {
	return run.Suspect{Culprit: culprit, Node: node, Onset: 20.3e9}
}

func TestDiagnosesAreScoredAgainstTheInjectedFaults(t *testing.T) {
	impact := ClientImpact{Measured: true, Felt: true, What: "p50(put)", Factor: 3}
	disk := InjectedFault{Culprit: "disk", Role: "leader", Nodes: []string{"n1"}, Start: 20e9, End: 25e9, Impact: impact}
	cpu := InjectedFault{Culprit: "cpu", Role: "follower", Nodes: []string{"n2"}, Start: 22e9, End: 27e9, Impact: impact}
	weak := cpu
	weak.Impact = ClientImpact{Measured: true}
	one := GroundTruth{Nodes: 3, Cases: []Case{{Start: 20e9, End: 25e9, Faults: []InjectedFault{disk}, Impact: impact}}}
	noImpact := GroundTruth{Nodes: 3, Cases: []Case{{Start: 20e9, End: 25e9, Faults: []InjectedFault{weak}, Impact: weak.Impact}}}
	pair := GroundTruth{Nodes: 3, Cases: []Case{{Start: 20e9, End: 27e9, Faults: []InjectedFault{disk, cpu}, Impact: impact}}}
	half := GroundTruth{Nodes: 3, Cases: []Case{{Start: 20e9, End: 27e9, Faults: []InjectedFault{disk, weak}, Impact: impact}}}
	clean := GroundTruth{FaultFree: []FaultFreeInterval{{Start: 10e9, End: 14e9}}}
	disturbed := GroundTruth{FaultFree: []FaultFreeInterval{{Start: 10e9, End: 14e9, Impact: impact}}}
	slow := GroundTruth{Cause: &CauseCase{Cause: Cause{Culprit: "disk", SlowFromStart: true}}}
	replay := GroundTruth{Cause: &CauseCase{Cause: Cause{Culprit: "recovery", After: "down"}, Start: 5e9, End: 8e9}}
	bottleneck := func(culprit string) run.Diagnosis {
		return run.Diagnosis{Bottleneck: &run.Bottleneck{Culprit: culprit}}
	}
	causes := func(s *Score) stats.Ratio { return s.OtherCauses }
	misled := func(s *Score) stats.Ratio { return s.ConfidentlyWrong }
	for _, tt := range []struct {
		name      string
		labels    GroundTruth
		diagnosis run.Diagnosis
		want      func(*Score) stats.Ratio
		hit       int
		total     int
	}{
		{
			"correct cause and node", one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.SingleFaults.Node }, 1, 1,
		},
		{
			"wrong node", one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("disk", "n2")),
			func(s *Score) stats.Ratio { return s.SingleFaults.Node }, 0, 1,
		},
		{
			"wrong node but correct cause", one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("disk", "n2")),
			func(s *Score) stats.Ratio { return s.SingleFaults.Culprit }, 1, 1,
		},
		{
			"correct cause only as the second suspect", one,
			newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("cpu", "n1"),
				newSuspect("disk", "n1")), func(s *Score) stats.Ratio { return s.SingleFaults.Culprit }, 0, 1,
		},
		{
			"fault with client impact reported as having none", one, newDiagnosis(20, 25, run.AnswerNoClientImpact,
				newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.SingleFaults.Node }, 0, 1,
		},
		{"no slowdown diagnosed", one, run.Diagnosis{}, func(s *Score) stats.Ratio { return s.SingleFaults.Node }, 0, 1},
		{
			"slowdown diagnosed at the wrong time", one, newDiagnosis(30, 35, run.AnswerSingleCause,
				newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.SingleFaults.Node }, 0, 1,
		},
		{
			"fault without client impact reported as such", noImpact, newDiagnosis(20, 25, run.AnswerNoClientImpact,
				newSuspect("cpu", "n2")),
			func(s *Score) stats.Ratio { return s.NoImpactRecognized }, 1, 1,
		},
		{
			"fault without client impact blamed for a slowdown", noImpact, newDiagnosis(20, 25, run.AnswerSingleCause,
				newSuspect("cpu", "n2")),
			func(s *Score) stats.Ratio { return s.NoImpactRecognized }, 0, 1,
		},
		{
			"both overlapping faults found", pair, newDiagnosis(20, 27, run.AnswerSeveralCauses,
				newSuspect("cpu", "n2"), newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.PairsFound }, 1, 1,
		},
		{
			"only one of two overlapping faults found", pair, newDiagnosis(20, 27, run.AnswerSingleCause,
				newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.PairsFound }, 0, 1,
		},
		{
			"pair is not scored if one fault has no impact", half, newDiagnosis(20, 27, run.AnswerSingleCause,
				newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.PairsFound }, 0, 0,
		},
		{
			"cause named in a fault-free interval", clean, newDiagnosis(11, 12, run.AnswerSingleCause,
				newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.FalsePositives }, 1, 1,
		},
		{
			"fault without impact reported in a fault-free interval", clean, newDiagnosis(11, 12,
				run.AnswerNoClientImpact, newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.FalsePositives }, 1, 1,
		},
		{
			"an unexplained slowdown is a false positive", clean, newDiagnosis(11, 12, run.AnswerUnexplained),
			func(s *Score) stats.Ratio { return s.FalsePositives }, 1, 1,
		},
		{"wrong cause counts as misleading", one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("cpu", "n1")), misled, 1, 1},
		{"unclear answer does not count as misleading", one, newDiagnosis(20, 25, run.AnswerUnexplained), misled, 0, 1},
		{"correct bottleneck of a store that is always slow", slow, bottleneck("disk"), causes, 1, 1},
		{"wrong bottleneck", slow, bottleneck("cpu"), causes, 0, 1},
		{"unknown bottleneck does not count as misleading", slow, bottleneck(run.CulpritUnknown), misled, 0, 1},
		{"node down and then log replay are both named", replay, newDiagnosis(5, 8, run.AnswerSeveralCauses, newSuspect("down", "n1"), newSuspect("recovery", "n1")), causes, 1, 1},
		{"node down is named but log replay is missed", replay, newDiagnosis(5, 8, run.AnswerSingleCause, newSuspect("down", "n1")), causes, 0, 1},
		{
			"earlier slowdown that spills into a fault-free interval", clean, newDiagnosis(5, 10.5,
				run.AnswerSingleCause, newSuspect("disk", "n1")),
			func(s *Score) stats.Ratio { return s.FalsePositives }, 0, 1,
		},
		{
			"fault-free interval with client impact is not a false positive", disturbed, newDiagnosis(11, 12,
				run.AnswerSingleCause, newSuspect("cpu", "n1")),
			func(s *Score) stats.Ratio { return s.FalsePositives }, 0, 0,
		},
	} {
		var s Score
		s.Add(tt.labels, tt.diagnosis)
		if got := tt.want(&s); got != (stats.Ratio{Hits: tt.hit, N: tt.total}) {
			t.Errorf("%s: %d of %d, want %d of %d", tt.name, got.Hits, got.N, tt.hit, tt.total)
		}
	}
	var s Score
	disk.Impact.Lost, cpu.Impact.Lost = map[string]float64{"put": 3e6}, map[string]float64{"put": 1e6, "get": 2e6}
	a, b := newSuspect("disk", "n1"), newSuspect("cpu", "n2")
	a.Share, b.Share = new(0.5), new(0.25)
	s.Add(GroundTruth{Nodes: 3, Cases: []Case{{Start: 20e9, End: 27e9, Faults: []InjectedFault{disk, cpu}, Impact: impact}}},
		newDiagnosis(20, 27, run.AnswerSeveralCauses, a, b))
	if !slices.Equal(s.PairShareErrors, []float64{0.25, 0}) {
		t.Errorf("shares of a pair are off by %v, want 0.25 and 0", s.PairShareErrors)
	}
	s = Score{}
	s.Add(one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("disk", "n1")))
	s.Add(one, newDiagnosis(20, 25, run.AnswerSingleCause, newSuspect("gc", "n1")))
	if len(s.OnsetErrors) != 1 || math.Abs(s.OnsetErrors[0]-0.3) > 1e-9 || s.Matrix["disk"]["gc"] != 1 ||
		len(s.WrongAnswers) != 1 ||
		!strings.Contains(s.WrongAnswers[0], "gc@n1") {
		t.Errorf("onsets %v, matrix %v, wrong %q", s.OnsetErrors, s.Matrix, s.WrongAnswers)
	}
}
