package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// TestSmallWaitThatRoseTenfoldIsAnEpisode uses a wait that is too small a part of the latency to count by its size
// alone.
func TestASmallWaitThatRoseTenfoldIsAnEpisode(t *testing.T) {
	o := world{grow: map[string]float64{"n1 runtime.codec_encode_ns": 8e7}}.observed()
	for i := range o.ops {
		o.ops[i].bits += 10e6 << flagBits
	}
	all := o.episodes(nil)
	if !slices.ContainsFunc(all, func(e episode) bool { return e.cause == cause{run.InCodec, "n1"} }) {
		t.Errorf("episodes %+v, want the codec of n1", all)
	}
}

// TestCrashAfterBaselineKeepsReconnectReading checks that the baseline's reading of new connections stays valid if a
// node crashes just after the baseline.
func TestACrashJustAfterABaseline(t *testing.T) {
	o := world{}.observed()
	opened := &series{counter: true}
	for at := int64(0); at <= over; at += sampleEvery {
		opened.add(at, 0)
	}
	o.nodes["n1"]["tcp.peer_opened"] = opened
	o.stood = map[string][]run.StoodData{"n2": {{How: run.NodeDown, Still: run.Still{Start: happens + 1e8, End: ends}}}}
	i := slices.IndexFunc(meters, func(m meter) bool { return m.name == "new connections to its peers" })
	for s, want := range map[span]bool{{0, happens}: true, {happens, ends}: false} {
		if got := o.bySeconds(s, 1, "n1", median).reading("n1", i).known; got != want {
			t.Errorf("%v: the reading is known: %v, want %v", s, got, want)
		}
	}
}

func TestAHandoverReplacesOnlyAFaintGroup(t *testing.T) {
	one := []episode{{}}
	for _, tt := range []struct {
		name  string
		group group
		want  bool
	}{
		{"no episode", group{span: span{happens, ends}, severe: true}, true},
		{"a short episode", group{span: span{0, shortest}, episodes: one}, true},
		{"a short outage", group{span: span{0, shortest}, episodes: one, severe: true}, false},
		{"a long episode", group{span: span{happens, ends}, episodes: one}, false},
	} {
		if got := tt.group.faint(); got != tt.want {
			t.Errorf("%s: faint is %v", tt.name, got)
		}
	}
}
