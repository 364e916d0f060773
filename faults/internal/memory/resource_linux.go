package memory

import (
	"context"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/proc"
)

// Resources returns the memory limit that a node has even without a fault, with the meter that verifies it.
func (b *Bench) Resources(n *cluster.Node) []fault.Resource {
	if n.Resources().MemoryBytes == 0 {
		return nil
	}
	limit := n.Limits().MemoryBytes
	d := fault.Dose{"limit_bytes": limit}
	return []fault.Resource{{Name: "memory", Dose: d, NewMeter: func() (fault.Meter, error) {
		return &resourceMeter{limitMeter{memoryMeter: memoryMeter{b: b, nodes: []*cluster.Node{n}}, limit: limit}}, nil
	}}}
}

// A resourceMeter verifies a node's permanent memory limit. Unlike with a fault, the node itself need not reach that
// limit.
type resourceMeter struct{ limitMeter }

// maxFillBytes is the highest memory limit that the probe can fill with page cache within fillTimeout.
const maxFillBytes = 1 << 30

func (m *resourceMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	n := m.nodes[0]
	host, err := proc.ReadMemInfo()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	if m.limit > min(maxFillBytes, int64(host.Available/2)) {
		if why := m.Undone(ctx, d); why != "" {
			return fault.AnswerNo(nil, "%s", why)
		}
		limit, err := n.Group().MemoryLimit()
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		return fault.AnswerYes(map[string]any{"bytes": limit},
			"the kernel reports a limit of %s on the node's processes; it is too large to fill", formatLimit(limit))
	}
	peak, err := m.fillPageCache(ctx, n)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	return fault.Judge(judgeResourceLimit, fillSample{Node: n.Name(), Limit: m.limit, Peak: peak}, d)
}
