package run

import (
	"fmt"
	"strings"
	"testing"
)

// leaderEventsOf parses words such as n1:2, a node and its term. A ! marks the node's own claim, and a ^ a reelection.
func leaderEventsOf(words string) (events []Event) {
	for i, word := range strings.Fields(words) {
		node, rest, _ := strings.Cut(word, ":")
		data := LeaderData{Claimed: strings.Contains(rest, "!"), Reelected: strings.Contains(rest, "^")}
		_, _ = fmt.Sscanf(rest, "%d", &data.Term)
		events = append(events, Event{T: int64(i), Type: LeaderChanged, Node: node, Data: Pack(data)})
	}
	return events
}

func TestElectionsAreThoseOfTheStoresLog(t *testing.T) {
	for _, tt := range []struct {
		name, events, want string
	}{
		{"a failover", "n1:2! : n2:3!", "n2"},
		{"a missed probe", "n1:2! : n1:2!", ""},
		{"the same leader in a new term", "n1:2! n1:3!", "n1"},
		{"a follower that lags", "n1:2! n3:3! n1:2 n3:3! n1:2 n3:3!", "n3"},
		{"a follower that lags by two terms", "n2:2! n3:4! n1:1 n3:4!", "n3"},
		{"an old leader that is cut off", "n1:2! n3:3! n1:2! n3:3!", "n3"},
		{"a new leader with the old term", "n1:2! n3:2! n1:2 n3:3! n3:4!", "n3 n3"},
		{"a follower with the new leader and the old term", "n1:2! n3:3! n3:2 n3:3!", "n3"},
		{"terms that go back", "n1:2! n2:1! n1:2!", "n2 n1"},
		{"lost disks", "n1:2! n2:5! n1:2!^ n2:3!", "n2 n1 n2"},
		{"no terms", "n1:0! n2:0! n1:0! : n1:0! n1:0!^", "n2 n1 n1"},
	} {
		var elected []string
		for _, election := range LeadershipOf(leaderEventsOf(tt.events)).Elections() {
			elected = append(elected, election.Node)
		}

		if got := strings.Join(elected, " "); got != tt.want {
			t.Errorf("%s: elected %q, want %q", tt.name, got, tt.want)
		}
	}
}
