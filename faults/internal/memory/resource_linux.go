package memory

import (
	"cmp"
	"context"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/clock"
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
// limit, so a probe fills it before the load begins.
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

const (
	fillPollInterval = time.Millisecond
	fillSettleTime   = 50 * time.Millisecond // a cgroup near its limit counts as full after this long without growth
	fillTimeout      = 3 * time.Second
)

// fillTimeoutFor returns the timeout for filling a node's cgroup with page cache. It is longer for a node with a CPU
// limit, which the probe shares. While the usage is below the memory limit, the timeout restarts whenever the usage
// grows, so that a slow probe is not mistaken for a low limit.
func fillTimeoutFor(n *cluster.Node) time.Duration {
	return time.Duration(float64(fillTimeout) / min(cmp.Or(n.Limits().CPUs, 1), 1))
}

// fillPageCache reads a file that is larger than the limit in a node's cgroup, and returns the cgroup's peak usage. It
// allows for a slow disk.
func (m *resourceMeter) fillPageCache(ctx context.Context, n *cluster.Node) (peak int64, err error) {
	size := m.limit + m.limit/4 + 16<<20
	minPeak := m.limit - limitTolerance(m.limit)
	f, err := tenant.NewScratchFile(m.b.Bench, n, size)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	defer n.AllowProbeKill()()
	t, err := m.b.startInNode(n, tenant.Load{FileLoopBytes: size}, f)
	if err != nil {
		return 0, err
	}
	defer t.End()
	if err := t.Begin(); err != nil {
		return 0, err
	}
	last := time.Now()
	end := time.Now().Add(fillTimeoutFor(n))
	for (peak < minPeak || time.Since(last) < fillSettleTime) && time.Now().Before(end) {
		if !clock.Sleep(ctx, fillPollInterval) {
			return peak, ctx.Err()
		}
		now, err := n.Group().Memory()
		if err != nil {
			return peak, err
		}
		if now.Usage > peak {
			peak = now.Usage
			last = time.Now()
			if peak < minPeak {
				end = last.Add(fillTimeoutFor(n))
			}
		}
	}
	return peak, nil
}
