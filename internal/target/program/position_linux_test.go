package program

import (
	"testing"

	"brownout/internal/plan"
)

func TestPositionComesFromTheLeaderProbesResponseToTheSameRequest(t *testing.T) {
	var target Target
	target.spec.Leader = plan.Question{HTTP: ":8080/status", Field: "state"}
	target.spec.Position.Question = plan.Question{HTTP: ":8080/status", Field: "applied"}

	query := target.declaredPositionQuery(nil, []byte(`{"state": "leader", "applied": 42}`)) // There is no node to ask.
	if position, replication, err := query(t.Context()); position != 42 || !replication.Known || err != nil {
		t.Errorf("got %d, %+v and the error %v, want the known position 42", position, replication, err)
	}
}
