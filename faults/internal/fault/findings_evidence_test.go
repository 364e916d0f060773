package fault_test

import (
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
)

func TestEvidenceAgainstAFaultOutweighsALackOfEvidence(t *testing.T) {
	const yes, no, unknown = evidencetest.Yes, evidencetest.No, evidencetest.Unknown
	type finding func(*fault.Findings)
	mismatch := func(f *fault.Findings) { f.Mismatch("off") }
	noEffect := func(f *fault.Findings) { f.NoEffect(run.CauseLimitNotReached, "idle") }
	starved := func(f *fault.Findings) { f.Unknown(run.CauseProbeStarved, "starved") }
	tooFew := func(f *fault.Findings) { f.TooFewSamples(time.Second, "few") }

	for _, tt := range []struct {
		name     string
		findings []finding
		verdict  evidencetest.Verdict
		cause    run.Cause
		why      string
	}{
		{"none", nil, yes, "", "summary"},
		{"a mismatch", []finding{mismatch}, no, "", "summary: off"},
		{"no effect", []finding{mismatch, noEffect, mismatch}, no, run.CauseLimitNotReached, "off; idle; off"},
		{"a starved probe", []finding{starved}, unknown, run.CauseProbeStarved, "summary: starved"},
		{"too few samples", []finding{tooFew}, unknown, run.CauseTooShort, "summary: few"},
		{"the first cause counts", []finding{starved, tooFew}, unknown, run.CauseProbeStarved, "starved; few"},
		{"a mismatch comes first", []finding{starved, mismatch}, no, "", "summary: off; starved"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var found fault.Findings
			for _, record := range tt.findings {
				record(&found)
			}
			want := evidencetest.Want{Verdict: tt.verdict, Cause: tt.cause, Why: tt.why, Values: map[string]any{"n": 1}}

			reading, answer, err := found.Answer(map[string]any{"n": 1}, "summary")
			want.Check(t, reading, answer, err)
		})
	}
}

func TestAnswerListsAtMostFourDeviations(t *testing.T) {
	for deviations, want := range map[string]string{"a b c d": "a; b; c; d", "a b c d e": "a; b; c; d; and 1 more"} {
		_, answer, err := fault.AnswerFromDeviations(nil, "", strings.Fields(deviations))
		if answer != (fault.Answer{Why: want}) || err != nil {
			t.Errorf("got %+v, %v; want no, because of %q", answer, err, want)
		}
	}
}

func TestTooShortAFaultNeedsTheLongestDurationOfItsProbes(t *testing.T) {
	var found fault.Findings
	found.TooFewSamples(5*time.Second, "n1")
	found.TooFewSamples(2*time.Second, "n2")

	reading, _, _ := found.Answer(nil, "")
	if got := (run.Fault{Measured: reading.Values}).NeedsFor(); got != 5*time.Second {
		t.Errorf("got %v, want 5s", got)
	}
}

func TestInconclusiveAnswersNameTheirCause(t *testing.T) {
	want := evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort, Why: "too short to measure: n=3"}
	reading, answer, err := fault.AnswerTooShort(time.Second, "n=%d", 3)
	want.Check(t, reading, answer, err)

	want = evidencetest.Want{Verdict: evidencetest.Unknown, Cause: run.CauseOtherFault, Why: "is inconclusive: n=3"}
	reading, answer, err = fault.AnswerUnknown(run.CauseOtherFault, nil, "n=%d", 3)
	want.Check(t, reading, answer, err)
}

func TestSamplingTimeIsExtrapolatedWithAMargin(t *testing.T) {
	for _, tt := range []struct {
		name    string
		elapsed time.Duration
		have    float64
		want    time.Duration
	}{
		{"half of the samples", time.Second, 5, 3 * time.Second},
		{"no samples", time.Second, 0, 15 * time.Second},
		{"more than enough samples", 2 * time.Second, 20, 3 * time.Second},
		{"hardly any time", time.Millisecond, 5, 1500 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := fault.EstimateSamplingTime(tt.elapsed, tt.have, 10); got != tt.want {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}
