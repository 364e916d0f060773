package disk

import (
	"context"
	"errors"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// An impactMeter wraps a disk meter and also requires that the fault affected the node itself. A probe may see a fault
// that the node never encounters. So the meter counts the affected operations of the node's own processes, and the
// fault is not verified if there are none.
type impactMeter struct {
	*mountMeter
	kind        string
	op          faultfs.Op
	baselineOps map[string]nodeOpCounts
	allAffected bool // whether the latest Measure found that the fault has affected every node
}

// readNodeOps reads a node's operation counters from slowfs and from its seccomp filter, and adds them up.
func readNodeOps(ctx context.Context, n *cluster.Node) (nodeOpCounts, error) {
	out := nodeOpCounts{}
	st, err := n.DiskStats(ctx)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, err
	}
	for op, o := range st.Ops {
		out[op] = o.Total
	}
	if len(n.Trapped()) == 0 {
		return out, nil
	}
	trapped, err := n.TrapStats(ctx)
	for op, o := range trapped {
		sum := out[op]
		sum.N += o.N
		sum.Held += o.Held
		sum.Failed += o.Failed
		out[op] = sum
	}
	return out, err
}

// readAllNodeOps calls readNodeOps for each of the meter's nodes.
func (m *impactMeter) readAllNodeOps(ctx context.Context) (map[string]nodeOpCounts, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	out := map[string]nodeOpCounts{}
	for _, n := range m.nodes {
		now, err := readNodeOps(ctx, n)
		if err != nil {
			return nil, err
		}
		out[n.Name()] = now
	}
	return out, nil
}

func (m *impactMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	if r, err = m.mountMeter.Baseline(ctx); err == nil {
		m.baselineOps, err = m.readAllNodeOps(ctx)
	}
	return r, err
}

func (m *impactMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, answer, err := m.mountMeter.Measure(ctx, d)
	if err != nil {
		return r, answer, err
	}
	now, err := m.readAllNodeOps(ctx)
	if err != nil {
		return r, fault.Answer{}, err
	}

	s := impactSamples{Probe: innerVerdictOf(r, answer), Kind: m.kind, Op: m.op}
	for _, n := range m.nodes {
		s.Nodes = append(s.Nodes, impactNode{
			Node: n.Name(), Before: m.baselineOps[n.Name()], Now: now[n.Name()], HasDevice: n.Block() != "",
			Misses: readMisses(ctx, n, d.String("file")),
		})
	}
	m.allAffected = s.allAffected()
	return fault.Judge(judgeImpact, s, d)
}

// UnmetYet reports whether the fault has not yet affected some node.
func (m *impactMeter) UnmetYet() bool { return !m.allAffected }

// withImpactCheck wraps m in an impactMeter if the fault has an effect only on operations that the nodes do themselves.
func (b *Bench) withImpactCheck(kind string, d fault.Dose, m *mountMeter) fault.Meter {
	op := faultfs.ClassOf(string(diskOp(d)))
	switch kind {
	case "disk.corrupt":
		op = faultfs.Read
	case "disk.full":
		op = faultfs.Write
	case "disk.delay", "disk.hang", "disk.error":
	case "disk.rate", "disk.iops":
		if d.String("op") == "" {
			op = faultfs.All
		}
		if len(m.nodes) > 0 && m.nodes[0].OwnDisk() { // the kernel does not count throttled operations
			return m
		}
	default:
		return m
	}
	return &impactMeter{mountMeter: m, kind: kind, op: op}
}

// A meterConstructor creates the meter of a disk fault.
type meterConstructor = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)

// withDiskChecks wraps a meter constructor. The resulting meter also checks that the node's disk stays mounted, and
// that the fault affected the node itself.
func withDiskChecks(kind string, meter meterConstructor) meterConstructor {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		m, err := meter(b, site, d)
		if err == nil && plan.FineSelectorParam(kind, d) != "" {
			m, err = b.withFilter(m, site, d)
		}
		if err != nil {
			return m, err
		}
		nodes, err := b.Nodes(site.Nodes)
		wrapped := &mountMeter{Meter: m, nodes: nodes}
		_, byStatfs := m.(*spaceMeter) // low free space affects a store even if no operation fails
		if err != nil || !b.Played || byStatfs {
			return wrapped, err
		}
		return b.withImpactCheck(kind, d, wrapped), nil
	}
}

// Again prepares the meter for a repetition of its fault, by restarting the count of the nodes' affected operations.
func (m *impactMeter) Again() {
	if now, err := m.readAllNodeOps(context.Background()); err == nil {
		m.baselineOps = now
		m.allAffected = false
	}
}
