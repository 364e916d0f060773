package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestLeaderWithoutATermIsReelectedOnlyAfterItSteppedDown(t *testing.T) {
	answers := map[string]Status{
		"leads":      {Role: RoleLeader, ProbedLife: 1},
		"restarted":  {Role: RoleLeader, ProbedLife: 2},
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
