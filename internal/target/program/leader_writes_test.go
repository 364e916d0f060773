package program

import (
	"strings"
	"testing"
	"time"
)

func TestTheNodeThatLastBeganToAcceptWritesLeads(t *testing.T) {
	for _, tt := range []struct {
		name, writes string // each write is a node, and + if it was accepted
		leader       string
		needWrites   string
	}{
		{"an election", "n1 n2", "", "n1 n2"},
		{"a stable leader gets no more writes", "n1+ n2", "n1", "n2"},
		{"a successor", "n1+ n2+", "n2", "n1"},
		{"the old leader refuses", "n1+ n2+ n1", "n2", "n1"},
		{"the old leader still accepts", "n1+ n2+ n1+", "n2", "n1 n2"},
		{"it was elected again at once", "n1+ n2+ n1+ n2", "n1", "n2"},
		{"it is elected again later", "n1+ n2+ n1 n1+", "n1", "n2"},
	} {
		state := acceptors{}
		for i, write := range strings.Fields(tt.writes) {
			node, isAccepted := strings.CutSuffix(write, "+")
			state.record(node, time.Unix(int64(i), 0), isAccepted)
		}

		if got := state.leader(); got != tt.leader {
			t.Errorf("%s: the leader is %q, want %q", tt.name, got, tt.leader)
		}
		for _, node := range []string{"n1", "n2"} {
			if got := state.needsWrite(node); got != strings.Contains(tt.needWrites, node) {
				t.Errorf("%s: %s needs a write: %t", tt.name, node, got)
			}
		}
	}
}
