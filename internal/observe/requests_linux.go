package observe

import (
	"context"
	"net/netip"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/telemetry/requests"
)

// TraceRequests emits request samples of the nodes until ctx ends.
func TraceRequests(
	ctx context.Context, c clock.Clock, observed []Node, tracer *requests.Tracer, emit func(run.RequestSample) error,
) error {
	files := proc.NewReader()
	defer files.Close()
	var nodes []requests.Node
	names := map[netip.Addr]string{}
	for _, s := range observed {
		names[s.Addr] = s.Name
		for _, addr := range s.Peer {
			names[addr] = s.Name
		}
		if pids := s.pidLister(files); pids != nil {
			nodes = append(nodes, requests.Node{Name: s.Name, Pids: pids})
		}
	}
	return tracer.Run(ctx, c, nodes, names, emit)
}
