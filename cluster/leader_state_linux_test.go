package cluster

import (
	"errors"
	"testing"
	"time"
)

func TestOutdatedViewNamesNoLeader(t *testing.T) {
	silent := func(node string) Status { return Status{Node: node, Err: errors.New("timeout")} }
	view := func(node, leader string, term uint64) Status {
		status := Status{Node: node, Leader: leader, Term: term, Role: RoleFollower}
		if node == leader {
			status.Role = RoleLeader
		}
		return status
	}

	var state leaderState
	for _, step := range []struct {
		name         string
		n1, n2       Status
		want         string
		isReelection bool
	}{
		{"first leader", view("n1", "n1", 2), view("n2", "n1", 2), "n1", false},
		{"failover", view("n1", "n1", 2), view("n2", "n2", 3), "n2", false},
		{"only the old leader answers", view("n1", "n1", 2), silent("n2"), "", false},
		{"the leader answers again", silent("n1"), view("n2", "n2", 3), "n2", false},
		{"both have lost their disks", view("n1", "n1", 2), view("n2", "n1", 2), "n1", true},
		{"and nothing changes", view("n1", "n1", 2), view("n2", "n1", 2), "n1", false},
	} {
		next := state.next(ReplicaGroup{Statuses: []Status{step.n1, step.n2}}, time.Time{})
		if next.leader != step.want || next.isReelectionAfter(state) != step.isReelection {
			t.Errorf("%s: leader %q, reelection %t", step.name, next.leader, next.isReelectionAfter(state))
		}
		state = next
	}
}
