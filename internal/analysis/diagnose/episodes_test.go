package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// The wait in this test is too small a part of the latency to be detected by its size alone.
func TestSmallWaitThatRoseTenfoldIsAnEpisode(t *testing.T) {
	o := syntheticRun{faultRates: map[string]float64{"n1 runtime.codec_encode_ns": 8e7}}.observed()
	for i := range o.ops {
		o.ops[i].bits += 10e6 << flagBits
	}
	all := o.findEpisodes(nil)
	if !slices.ContainsFunc(all, func(e episode) bool { return e.cause == cause{run.InCodec, "n1"} }) {
		t.Errorf("episodes %+v, want the codec of n1", all)
	}
}

// The measured rate of new peer connections in the baseline must stay valid if a node crashes just after the baseline.
func TestCrashAfterBaselineKeepsReconnectReading(t *testing.T) {
	o := syntheticRun{}.observed()
	opened := &series{counter: true}
	for at := int64(0); at <= runEnd; at += sampleInterval {
		opened.add(at, 0)
	}
	o.nodes["n1"]["tcp.peer_opened"] = opened
	o.stalls = map[string][]run.StoodData{"n2": {{How: run.NodeDown, Still: run.Still{Start: faultStart + 1e8, End: faultEnd}}}}
	i := slices.IndexFunc(meters, func(m meter) bool { return m.name == "new connections to its peers" })
	for s, want := range map[span]bool{{0, faultStart}: true, {faultStart, faultEnd}: false} {
		if got := o.accountPerSecond(s, 1, "n1", median).reading("n1", i).known; got != want {
			t.Errorf("%v: the reading is known: %v, want %v", s, got, want)
		}
	}
}

func TestCandidateIsWeakWithoutLongOrSevereEpisode(t *testing.T) {
	one := []episode{{}}
	for _, tt := range []struct {
		name  string
		group candidate
		want  bool
	}{
		{"no episode", candidate{span: span{faultStart, faultEnd}, severe: true}, true},
		{"a short episode", candidate{span: span{0, minStatsWindow}, episodes: one}, true},
		{"a short outage", candidate{span: span{0, minStatsWindow}, episodes: one, severe: true}, false},
		{"a long episode", candidate{span: span{faultStart, faultEnd}, episodes: one}, false},
	} {
		if got := tt.group.weak(); got != tt.want {
			t.Errorf("%s: faint is %v", tt.name, got)
		}
	}
}
