package progress

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestNodeNoLongerCountsAsDownOnceRemovedFromTheCluster(t *testing.T) {
	member := func(at int64, kind string) run.Event {
		return run.Event{T: at, Type: run.MemberChanged, Node: "n2", Kind: kind}
	}
	exit := func(at int64) run.Event { return run.Event{T: at, Type: run.NodeExited, Node: "n2"} }
	leaving := member(1, run.MemberLeaving)
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   [][2]int64
	}{
		{"node exits before its removal is confirmed", []run.Event{leaving, exit(2), member(3, run.MemberRemoved)}, [][2]int64{{1, 3}, {2, 3}}},
		{"node exits after its removal is confirmed", []run.Event{leaving, member(2, run.MemberRemoved), exit(3)}, [][2]int64{{1, 2}}},
		{"unknown outcome", []run.Event{leaving}, [][2]int64{{1, 100}}},
	} {
		var got [][2]int64
		for _, s := range unavailablePeriods(&record.Record{Events: tt.events}, 100, "") {
			got = append(got, [2]int64{s.Start, s.End})
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
	}
}

// The store may stall while a node is down, an action is running, or the membership is changing.
func TestStoreMayBeUnavailableDuringNodeDowntimeActionsAndMembershipChanges(t *testing.T) {
	node := func(at int64, what run.EventType) run.Event { return run.Event{T: at, Type: what, Node: "n1"} }
	action := func(at int64, what run.EventType) run.Event { return run.Event{T: at, Type: what, Fix: "a1"} }
	member := func(at int64, kind string) run.Event {
		return run.Event{T: at, Type: run.MemberChanged, Node: "n1", Kind: kind}
	}
	const end = 10
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   []run.Span
	}{
		{"a restart", []run.Event{node(1, run.NodeExited), node(3, run.NodeReady)}, []run.Span{{Start: 1, End: 3}}},
		{"two exits", []run.Event{node(1, run.NodeExited), node(3, run.NodeExited)}, []run.Span{{Start: 1, End: end}}},
		{"an exit at the end", []run.Event{node(end, run.NodeExited)}, []run.Span{}},
		{"a first start", []run.Event{node(1, run.NodeStarted), node(2, run.NodeReady)}, nil},
		{"an action", []run.Event{action(1, run.ActionStarted), action(3, run.ActionEnded)}, []run.Span{{Start: 1, End: 3}}},
		{"a join", []run.Event{member(1, run.MemberJoining), member(3, run.MemberJoined)}, []run.Span{{Start: 1, End: 3}}},
		{
			"an exit after a removal",
			[]run.Event{member(1, run.MemberLeaving), member(3, run.MemberRemoved), node(4, run.NodeExited)},
			[]run.Span{{Start: 1, End: 3}},
		},
		{"a removal after an exit", []run.Event{node(1, run.NodeExited), member(3, run.MemberRemoved)}, []run.Span{{Start: 1, End: 3}}},
		{"a node stays down", []run.Event{node(1, run.NodeExited), member(3, run.MemberDown)}, []run.Span{{Start: 1, End: end}}},
		{
			"a removed node exits while it joins again",
			[]run.Event{
				member(1, run.MemberRemoved), member(2, run.MemberJoining), node(3, run.NodeExited),
				member(4, run.MemberJoined),
			},
			[]run.Span{{Start: 2, End: 4}, {Start: 3, End: end}},
		},
	} {
		rec := &record.Record{Events: tt.events}
		judgetest.AssertEqual(t, tt.name, unavailablePeriods(rec, end, ""), tt.want)
	}
}
