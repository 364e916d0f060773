package scenarios

import (
	"context"

	"brownout/internal/run"
	"brownout/internal/telemetry"
)

// watchNodes records when a node stood still, whatever the reason, until ctx ends.
// Standstills that no fault of the plan explains are found when the run is judged.
func (s *session) watchNodes(ctx context.Context) error {
	return telemetry.Standstills(ctx, s.clock, s.standers(), func(node string, d run.StoodData) {
		s.events.emit(run.Event{T: max(d.End, 1), Type: run.NodeStood, Node: node, Data: run.Pack(d)})
	})
}

func (s *session) standers() (nodes []telemetry.Stander) {
	for _, n := range s.cluster.Boxes() {
		nodes = append(nodes, telemetry.Stander{Name: n.Name(), Group: n.Group(), PID: n.InitPid()})
	}
	return nodes
}
