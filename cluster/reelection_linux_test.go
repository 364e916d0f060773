package cluster

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestLeaderWithoutATermIsReelectedOnlyAfterItSteppedDown(t *testing.T) {
	answers := map[string]Status{
		"leads":      {Role: RoleLeader, ClaimCount: 1},
		"restarted":  {Role: RoleLeader, ClaimCount: 2},
		"follows":    {Role: RoleFollower},
		"overloaded": {Role: RoleFollower, RoleAssumed: true},
		"silent":     {Err: errNoResponse},
	}
	for polls, want := range map[string]int{
		"follows leads leads":                     0,
		"leads silent leads":                      0,
		"leads silent restarted restarted":        1,
		"leads overloaded leads":                  0,
		"leads silent follows silent leads":       1,
		"leads follows leads leads follows leads": 2,
	} {
		var state leaderState
		got := 0
		for poll := range strings.FieldsSeq(polls) {
			n1 := answers[poll]
			n1.Node = "n1"
			next := state.next(ReplicaGroup{Statuses: []Status{n1, {Node: "n2", Role: RoleFollower}}}, time.Time{})
			if next.isReelectionAfter(state) {
				got++
			}
			state = next
		}
		if got != want {
			t.Errorf("%s: %d elections, want %d", polls, got, want)
		}
	}
}

func TestRecordSaysWhileTwoNodesClaimToLead(t *testing.T) {
	claim := func(node string, term uint64) Status { return Status{Node: node, Role: RoleLeader, Term: term} }
	polls := [][]Status{
		{claim("n1", 1)},
		{claim("n1", 1), claim("n2", 2)},
		{claim("n1", 1), claim("n2", 2)},
		{claim("n2", 2)},
	}

	var state leaderState
	var events []run.Event
	for at, statuses := range polls {
		next := state.next(ReplicaGroup{Statuses: statuses}, time.Time{})
		for _, e := range next.eventsAfter(state, run.LeaderData{Term: next.term}) {
			e.T = int64(at)
			events = append(events, e)
		}
		state = next
	}

	record := run.LeadershipOf(events)
	if !record.Claims("n1", 0, 2) || record.Claims("n1", 0, 3) || record.LeaderAt(0, 2).Node != "n2" {
		t.Errorf("n1 must claim to lead beside n2, until the last poll: %+v", record)
	}
	if elections := record.Elections(); len(elections) != 1 || len(record) != 4 {
		t.Errorf("%d elections in %+v", len(elections), record)
	}
}
