package cluster

import (
	"slices"
	"testing"
	"time"
)

// leaderAfter returns the leader after rounds of answers. Each has a letter for n1, n2 and n3: L for a claim without a
// term, f for a follower, and - for no answer. A digit is a follower that names that node.
func leaderAfter(ages *[3]claimAge, rounds ...string) (leader string) {
	for at, round := range rounds {
		var statuses []Status
		for i, answer := range round {
			st := Status{Node: NodeName(i), Role: RoleFollower}
			switch answer {
			case 'L':
				st.Role = RoleLeader
			case '-':
				continue
			case '1', '2', '3':
				st.Leader = "n" + string(answer)
			}

			st.ClaimedAfter = ages[i].observe(st, 1, time.Unix(int64(at), 0))
			statuses = append(statuses, st)
		}
		leader, _ = leaderOf(statuses)
	}
	return leader
}

func TestWithoutTermsTheLatestClaimWins(t *testing.T) {
	for want, histories := range map[string][][]string{
		"n2": {
			{"Lff", "Lff", "LLf"},
			{"Lff", "-ff", "-Lf", "LLf"}, // n1 was paused
			{"ffL", "ffL", "fLL"},
		},
		"n3": {
			{"Lff", "-ff", "--f", "--L", "-LL"}, // n2 was paused just after its election
			{"f3L", "f3L", "L3L"},               // votes outrank the age
		},
	} {
		for _, rounds := range histories {
			if got := leaderAfter(new([3]claimAge), rounds...); got != want {
				t.Errorf("%v: %s leads, want %s", rounds, got, want)
			}
		}
	}
}

func TestAcknowledgedWriteRenewsAClaimThatWasNeverWithdrawn(t *testing.T) {
	var ages [3]claimAge
	rounds := []string{"Lff", "Lff", "LLf", "LLf"}
	leaders := []string{leaderAfter(&ages, rounds[:3]...)}

	ages[0].supersede(&ages[1])
	leaders = append(leaders, leaderAfter(&ages, rounds[3]), leaderAfter(&ages, "LLf", "LLf", "LLf", "LLL"))
	if want := []string{"n2", "n1", "n3"}; !slices.Equal(leaders, want) {
		t.Errorf("the leaders are %v, want %v", leaders, want)
	}
}
