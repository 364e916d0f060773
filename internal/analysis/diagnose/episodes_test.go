package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// The wait in this test is too small a part of the latency to be detected by its size alone.
func TestTenfoldIncreaseOfSmallWaitIsDetected(t *testing.T) {
	o := syntheticRun{faultRates: map[string]float64{"n1 runtime.codec_encode_ns": 8e7}}.observations()
	for i := range o.ops {
		o.ops[i].bits += 10e6 << latencyShift
	}
	all := o.findEpisodes(nil)
	if !slices.ContainsFunc(all, func(e waitEpisode) bool { return e.cause == cause{run.InCodec, "n1"} }) {
		t.Errorf("episodes %+v, want the codec of n1", all)
	}
}

// The measured rate of new peer connections in the baseline must stay valid if a node crashes just after the baseline.
func TestBaselineReconnectRateStaysValidIfNodeCrashesLater(t *testing.T) {
	o := syntheticRun{}.observations()
	opened := &series{isCounter: true}
	for at := int64(0); at <= runEnd; at += sampleInterval {
		opened.add(at, 0)
	}
	o.nodes["n1"]["tcp.peer_opened"] = opened
	o.stalls = map[string][]run.StoodData{"n2": {{How: run.NodeDown, Still: run.Still{Start: faultStart + 1e8, End: faultEnd}}}}
	i := slices.IndexFunc(stateMeters, func(m stateMeter) bool { return m.name == "new connections to its peers" })
	for s, want := range map[span]bool{{0, faultStart}: true, {faultStart, faultEnd}: false} {
		if got := o.accountPerSecond(s, 1, "n1", median).reading("n1", i).known; got != want {
			t.Errorf("%v: the reading is known: %v, want %v", s, got, want)
		}
	}
}

func TestSlowdownEvidenceIsWeakUnlessWaitIsLongOrSevere(t *testing.T) {
	one := []waitEpisode{{}}
	for _, tt := range []struct {
		name  string
		group slowdownCandidate
		want  bool
	}{
		{"no raised wait", slowdownCandidate{span: span{faultStart, faultEnd}, severe: true}, true},
		{"briefly raised wait", slowdownCandidate{span: span{0, minStatsWindow}, episodes: one}, true},
		{"a short outage", slowdownCandidate{span: span{0, minStatsWindow}, episodes: one, severe: true}, false},
		{"wait raised for a long time", slowdownCandidate{span: span{faultStart, faultEnd}, episodes: one}, false},
	} {
		if got := tt.group.hasWeakEvidence(); got != tt.want {
			t.Errorf("%s: faint is %v", tt.name, got)
		}
	}
}
