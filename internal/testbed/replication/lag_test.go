package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

// formatLags returns the lag of each node, or "-" if it is missing. A "?" follows if the sample has no position.
func formatLags(statuses []cluster.Status, values map[string]map[string]float64) string {
	var words []string
	for _, status := range statuses {
		lag, hasLag := values[status.Node][run.ReplicationLag]
		_, hasPosition := values[status.Node][run.ReplicationPosition]
		switch {
		case !hasLag:
			words = append(words, "-")
		case !hasPosition:
			words = append(words, fmt.Sprint(lag, "?"))
		default:
			words = append(words, fmt.Sprint(lag))
		}
	}
	return strings.Join(words, " ")
}

func TestLagIsTheDistanceFromTheLeader(t *testing.T) {
	for name, rounds := range map[string][]struct{ statuses, want string }{
		"a follower is down, then catches up": {
			{"*10 9 10", "0 1 0"}, {"*50 50 down", "0 0 40?"}, {"*60 60 0", "0 0 60"}, {"*70 70 68", "0 0 2"},
		},
		"an unknown position is not zero":   {{"*10 10 ?", "0 0 -"}, {"*20 ? down", "0 - -"}},
		"a deposed leader is ahead":         {{"90 *80 75", "0 0 5"}},
		"two nodes claim to lead":           {{"*70 *80 75", "10 0 5"}},
		"no leader":                         {{"*90 80 75", "0 10 15"}, {"down 80 75", "0? 0 5"}},
		"all nodes are down":                {{"*9 9", "0 0"}, {"down down", "- -"}},
		"an arbiter, also while it is down": {{"*9 8 arbiter", "0 1 -"}, {"*9 8 down", "0 1 -"}},
		"only one node has a position":      {{"*9 ?", "- -"}},
		"a single node":                     {{"*9", "0"}},
		"a position passes 32 bits":         {{"*0xfffffff0 0xfffffff0", "0 0"}, {"*0x100000001 0xfffffff0", "0 17"}},
		"ZooKeeper changes its epoch": {
			{"*0 0 0", "0 0 0"},
			{"*0x100000009 0x100000009 0x100000002", "0 0 7"},
			{"down *0x200000005 0x100000002", "5? 0 12"},
		},
	} {
		var tracker Tracker
		for i, round := range rounds {
			statuses := parseStatuses(round.statuses)
			for n := range statuses {
				statuses[n].Term = statuses[n].Applied >> epochShift
			}
			values := tracker.Sample(cluster.ReplicaGroups(statuses), zero.Add(time.Duration(i)*time.Second))
			if got := formatLags(statuses, values); got != round.want {
				t.Errorf("%s, at %s: lags %s, want %s", name, round.statuses, got, round.want)
			}
		}
	}
}

func TestAgeOfASlowProbesReadingIsNotLag(t *testing.T) {
	var tracker Tracker
	for _, round := range []struct {
		now, leaderRead, followerRead time.Duration // in milliseconds
		statuses, want                string
		unobserved                    time.Duration
	}{
		{1000, 1000, 699, "*10 2", "0 -", 0},
		{1100, 1000, 700, "*10 9", "0? 1", 0},
		{3000, 3000, 700, "*300 9", "0 1?", 0},
		{3100, 3000, 3000, "*300 298", "0? 2", 2 * time.Second},
		{3200, 3000, 3000, "*300 298", "0? 2?", 0},
		{3400, 3400, 3400, "*340 340", "0 0", 0},
		{5000, 5000, 5000, "*500 500", "0 0", 0},
		{5100, 5000, 5000, "*500 500", "0? 0?", 0},
		{5200, 5200, 5200, "down down", "- -", 0},
		{9000, 9000, 9000, "*500 500", "0 0", 0},
	} {
		statuses := parseStatuses(round.statuses)
		statuses[0].Replication.ReadAt = zero.Add(round.leaderRead * time.Millisecond)
		statuses[1].Replication.ReadAt = zero.Add(round.followerRead * time.Millisecond)
		values := tracker.Sample(cluster.ReplicaGroups(statuses), zero.Add(round.now*time.Millisecond))

		unobserved := time.Duration(values["n2"][run.ReplicationUnobserved])
		if got := formatLags(statuses, values); got != round.want || unobserved != round.unobserved {
			t.Errorf("%+v: lags %s, unobserved for %v", round, got, unobserved)
		}
	}
}
