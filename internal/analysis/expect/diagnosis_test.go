package expect

import (
	"testing"

	"brownout/internal/run"
)

func TestDiagnosisMustNameTheExpectedCauseAndLocation(t *testing.T) {
	disk := run.Suspect{Culprit: "disk", Node: "n2", Confidence: 0.5}
	slowdown := func(answer run.Answer, missing []string, suspects ...run.Suspect) run.Diagnosis {
		slow := run.SlowTime{Start: 11 * sec, End: 15 * sec, Answer: answer, Text: "slow", Suspects: suspects}
		return run.Diagnosis{Answer: answer, Missing: missing, Slow: []run.SlowTime{slow}}
	}
	bottleneck := func(noBaseline bool) run.Diagnosis {
		return run.Diagnosis{Answer: run.AnswerNoSlowdown, Bottleneck: &run.Bottleneck{Text: "the disk", NoBaseline: noBaseline}}
	}
	traces := []string{"traces"}
	named := passOutcome("the diagnosis names disk@n2, confidence 0.50")
	const noImpact = "no client impact during faults"
	for _, tt := range []struct {
		name, text string
		diagnosis  run.Diagnosis
		want       outcome
	}{
		{"no diagnosis", "diagnosis is none", run.Diagnosis{}, inconclusiveOutcome("no diagnosis was made")},
		{
			"not checked", "diagnosis is none",
			run.Diagnosis{Answer: run.NotChecked, Missing: traces},
			inconclusiveOutcome("no diagnosis was made: traces"),
		},
		{"the cause anywhere", "diagnosis is disk", slowdown(run.AnswerSingleCause, nil, disk), named},
		{
			"the cause on a node with a role", "diagnosis is disk",
			slowdown(run.AnswerSingleCause, nil,
				run.Suspect{Culprit: "disk", Node: "n1", Role: "leader", Confidence: 1}),
			passOutcome("the diagnosis names disk@n1 (leader), confidence 1.00"),
		},
		{
			"one of several slow followers", "diagnosis is disk@n2",
			slowdown(run.AnswerSingleCause, nil, run.Suspect{Culprit: "disk", Node: "n3", Nodes: []string{"n2", "n3"}}),
			passOutcome("the diagnosis names disk@n2,n3, confidence 0.00"),
		},
		{"another node", "diagnosis is disk@n1", slowdown(run.AnswerSingleCause, nil, disk), failOutcome("diagnosis: slow")},
		{"another role", "diagnosis is disk@leader", slowdown(run.AnswerSingleCause, nil, disk), failOutcome("diagnosis: slow")},
		{
			"another cause despite missing data",
			"diagnosis is cpu", slowdown(run.AnswerSingleCause, traces, disk), failOutcome("diagnosis: slow"),
		},
		{"unclear with all data", "diagnosis is disk", slowdown(run.AnswerUnexplained, nil), failOutcome("diagnosis: slow")},
		{
			"unclear with missing data",
			"diagnosis is disk", slowdown(run.AnswerUnexplained,
				traces), inconclusiveOutcome("the diagnosis lacked traces"),
		},
		{"a period that the run lacks", "diagnosis in warmup is disk", slowdown(run.AnswerSingleCause, nil, disk), named},
		{"only a bottleneck", "diagnosis is disk", bottleneck(false), failOutcome(noImpact)},
		{
			"only a bottleneck and no baseline", "diagnosis is disk", bottleneck(true),
			failOutcome(noImpact + ", or no baseline to show it; the bottleneck is the disk"),
		},
		{"no cause is expected and no baseline", "diagnosis is none", bottleneck(true), passOutcome(noImpact)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			source := newFakeSource()
			source.Phases = source.Phases[1:] // no warm-up
			source.Diagnosis = tt.diagnosis
			checkOutcome(t, tt.text, source, tt.want)
		})
	}
}

// The overlap must exceed half of the slowdown or a quarter of the period.
func TestSlowdownThatOverlapsTheExpectationsPeriodMostIsChosen(t *testing.T) {
	period := []run.Span{{Start: 100, End: 120}, {Start: 130, End: 150}}
	for _, tt := range []struct {
		name string
		slow []run.SlowTime
		want int64 // the start of the slowdown that is found, or 0
	}{
		{"half of the slowdown", []run.SlowTime{{Start: 96, End: 104}}, 0},
		{"more than half", []run.SlowTime{{Start: 97, End: 104}}, 97},
		{"a quarter of the period", []run.SlowTime{{Start: 1, End: 110}}, 0},
		{"more than a quarter", []run.SlowTime{{Start: 1, End: 111}}, 1},
		{"the longer of two comes first", []run.SlowTime{{Start: 101, End: 109}, {Start: 131, End: 135}}, 101},
		{"the longer of two comes last", []run.SlowTime{{Start: 101, End: 105}, {Start: 131, End: 139}}, 131},
		{"two of the same length", []run.SlowTime{{Start: 101, End: 105}, {Start: 131, End: 135}}, 101},
	} {
		if got, ok := findMainSlowdown(tt.slow, period); got.Start != tt.want || ok != (tt.want != 0) {
			t.Errorf("%s: got the slowdown at %d, found %t; want %d", tt.name, got.Start, ok, tt.want)
		}
	}
}

func TestSuspectCountsOnlyForThePeriodInWhichItWasActive(t *testing.T) {
	fault := []run.Span{{Start: 0, End: 10}}
	for active, want := range map[run.Span]bool{{Start: 1, End: 9}: true, {Start: 9, End: 20}: false, {}: true} {
		if got := wasActiveDuring(run.Suspect{Onset: active.Start, End: active.End}, fault); got != want {
			t.Errorf("%v: got %v", active, got)
		}
	}
}

func TestShortOutageOutweighsALongDriftDuringTheSameFault(t *testing.T) {
	outage := run.SlowTime{Start: 10 * sec, End: 11 * sec, Added: 500e6}
	drift := run.SlowTime{Start: 20 * sec, End: 60 * sec, Added: 1e6}
	got, _ := findMainSlowdown([]run.SlowTime{drift, outage}, []run.Span{{Start: 10 * sec, End: 70 * sec}})
	if got.Start != outage.Start {
		t.Errorf("chose the slowdown from %d, want the outage", got.Start)
	}
}
