package hunt

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// In this test, n3 was the leader when the second plan began, and the failure was observed before that plan's last
// fault.
func TestReplayedPlanKeepsNodeRolesAndDropsLaterFaults(t *testing.T) {
	on := func(nodes ...string) (p Plan) {
		for i, n := range nodes {
			params := search.Params("on: " + n)
			p.Faults = append(p.Faults, search.Fault{At: time.Duration(i) * time.Second, Params: params})
		}
		return p
	}
	s := NewSession(search.Case{}, []Plan{on("n1"), on("n3", "n1", "n2", "leader", "all"), on("n2")})
	events := []run.Event{
		{T: -1, Type: run.LeaderChanged, Node: "n1"},
		{T: int64(s.planStarts[0]) + second, Type: run.LeaderChanged, Node: "n3"},
		{T: int64(s.planStarts[1]) + second, Type: run.LeaderChanged, Node: "n2"},
	}
	got := s.TruncateAt(events, int64(s.planStarts[1])+3*second).lastPlans(1)
	if diff := cmp.Diff(on("n1", "n3", "n2", "leader").Faults, got.Faults); diff != "" {
		t.Error(diff)
	}
}
