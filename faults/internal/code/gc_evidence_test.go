package code

import (
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

// collectionsOf returns the log of a node that had nine collections, of which some were held.
func collectionsOf(hits ...tracer.Hit) []callLog {
	return []callLog{callsOf("n1", tracer.Stats{Calls: 9, Hits: len(hits)}, hits...)}
}

func TestSomeNodeNeedsACollectionOfTheRequestedLength(t *testing.T) {
	const ms = time.Millisecond
	held := func(length time.Duration) tracer.Hit { return tracer.Hit{Requested: 100 * ms, Length: length} }
	cutShort := tracer.Hit{Requested: 100 * ms, Length: ms, Unfinished: true}
	idle := callsOf("n2", tracer.Stats{})
	yes, no := wanted{Verdict: evidencetest.Yes}, wanted{Verdict: evidencetest.No}
	none := wanted{Verdict: evidencetest.No, Cause: run.CauseNoAffectedCall, Why: "n2 had no garbage collection in 4s"}

	for name, tt := range map[string]struct {
		nodes []callLog
		want  wanted
	}{
		"two outliers": {collectionsOf(held(ms), held(900*ms), held(100*ms)), wanted{
			Verdict: evidencetest.Yes, Why: "lengthened 3 of 9 collections by p50 100ms",
			Values: map[string]any{"collections_n": 9, "lengthened_n": 3, "p50_ns": int64(100 * ms)},
		}},
		"shortest":           {collectionsOf(held(90 * ms)), yes},
		"too short":          {collectionsOf(held(90*ms - 1)), no},
		"longest":            {collectionsOf(held(110 * ms)), yes},
		"too long":           {collectionsOf(held(110*ms + 1)), wanted{Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved}},
		"random length":      {collectionsOf(tracer.Hit{Requested: 700 * ms, Length: 700 * ms}), yes},
		"last one cut short": {collectionsOf(held(100*ms), cutShort), yes},
		"only one cut short": {collectionsOf(cutShort), wanted{Verdict: evidencetest.Unknown, Cause: run.CauseTooShort}},
		"none held":          {collectionsOf(), no},
		"no breakpoint":      {[]callLog{callsOf("n1", tracer.Stats{Problem: "no debug register"})}, no},
		"no collection":      {[]callLog{idle}, none},
		"one idle node": {append(collectionsOf(held(100*ms)), idle), wanted{
			Verdict: evidencetest.Yes, Values: map[string]any{run.UnaffectedKey: "n2"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := samples{Elapsed: 4 * time.Second, Nodes: tt.nodes}
			reading, answer, err := judgeCollections(s, fault.Dose{"length_ns": int64(100 * ms)})
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestIntervalsWithoutACollectionAreReported(t *testing.T) {
	d := fault.Dose{"length_ns": int64(time.Second), "every_ns": int64(3 * time.Second), "spread_ns": int64(time.Second)}
	nodes := collectionsOf(tracer.Hit{Requested: time.Second, Length: time.Second})
	for elapsed, want := range map[time.Duration]bool{8*time.Second - 1: false, 8 * time.Second: true} {
		_, answer, _ := judgeCollections(samples{Elapsed: elapsed, Nodes: nodes}, d)
		if !answer.Yes || strings.Contains(answer.Why, "had no collection") != want {
			t.Errorf("after %v: %+v", elapsed, answer)
		}
	}
}
