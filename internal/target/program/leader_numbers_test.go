package program

import (
	"strings"
	"testing"

	"brownout/internal/plan"
)

var numberedReplicas = []NodeInfo{{Name: "n1", Number: 1}, {Name: "n2", Number: 2}, {Name: "n3", Number: 3}}

// poll gives each replica one digit of a round as its answer, and returns what the last round means.
func (l *leaderNumbers) poll(rounds string) string {
	meanings := make([]string, len(numberedReplicas))
	for round := range strings.FieldsSeq(rounds) {
		for i, n := range numberedReplicas {
			meanings[i] = l.translate(n.Name, round[i:i+1], byNumber, numberedReplicas)
		}
	}
	return strings.Join(meanings, " ")
}

func TestOneAndZerosAreAFlag(t *testing.T) {
	for rounds, want := range map[string]string{
		"000 010 010":     "follower leader follower",
		"100 100 110":     "leader leader follower",
		"100 111 111":     "n1 n1 n1",
		"222 111 010 010": "0 n1 0",
		"x1x x1x":         "x n1 x",
	} {
		if got := new(leaderNumbers).poll(rounds); got != want {
			t.Errorf("%s means %q, want %q", rounds, got, want)
		}
	}
}

func TestAnIDThatCanMeanTwoNodesIsResolvedOrRefused(t *testing.T) {
	for _, tt := range []struct{ answers, command, writers, want string }{
		{"000", "store", "n1 n2 n3", "n1"},
		{"333", "store {index}", "", "n3"},
		{"111", "store", "n2", "n2"},
		{"111", "store {index}", "n1", "n1"},
		{"111", "store {index}", "n1 n2 n3", "n2"},
		{"111", "store {number}", "n1 n2 n3", "n1"},
		{"111", "store {number} {index}", "n1 n2 n3", "target.leader.field"},
		{"222", "store", "n1 n2 n3", "target.leader.field"},
	} {
		var numbers leaderNumbers
		numbers.poll(tt.answers)
		id, _ := numbers.commonID(len(numberedReplicas))

		program := plan.Program{Command: strings.Fields(tt.command)}
		err := numbers.decide(id, strings.Fields(tt.writers), program, numberedReplicas)
		got := numbers.poll(tt.answers)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) || (err != nil) != strings.HasPrefix(tt.want, "target") {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
