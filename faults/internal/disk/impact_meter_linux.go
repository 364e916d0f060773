package disk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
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

// A nodeOpCounts holds the counters of the operations that a node's own processes did on its disk, by class of
// operation.
type nodeOpCounts map[faultfs.Op]faultfs.Own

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
	var unaffected, details []string
	var totalOps, totalHits uint64
	cause := run.CauseNoAffectedCall
	for _, n := range m.nodes {
		ops, hits := now[n.Name()].countSince(m.baselineOps[n.Name()], m.kind, m.op, n.Block() != "")
		totalOps += ops
		totalHits += hits
		if hits == 0 && ops > 0 && (m.kind == "disk.rate" || m.kind == "disk.iops") {
			cause = run.CauseLimitNotReached
		}
		if file := d.String("file"); hits == 0 && file != "" {
			unaffected = append(unaffected,
				fmt.Sprintf("%s was not affected: the fault reached no %s of a file like %s",
					n.Name(), opName(faultfs.Op(d.String("op"))), file))
		} else if hits == 0 {
			unaffected = append(unaffected, n.Name()+" was not affected: "+explainUnaffected(m.kind, m.op, ops,
				now[n.Name()].classesSince(m.baselineOps[n.Name()])))
		}
		details = append(details, fmt.Sprintf("%s: %d operations affected", n.Name(), hits))
	}
	if r.Values == nil {
		r.Values = map[string]any{}
	}
	r.Values["node_n"] = totalOps
	r.Values["node_hits"] = totalHits
	m.allAffected = unaffected == nil
	switch {
	case !answer.Yes:
	case m.allAffected:
		answer.Why += "; " + strings.Join(details, ", ")
	default:
		r.Values = cause.Mark(r.Values)
		answer = fault.Answer{Why: fmt.Sprintf("the fault was active (%s), but %s", answer.Why,
			strings.Join(unaffected, "; "))}
	}
	return r, answer, nil
}

// UnmetYet reports whether the fault has not yet affected some node.
func (m *impactMeter) UnmetYet() bool { return !m.allAffected }

// countSince counts the operations since an earlier snapshot of the counters. ops is the number of new operations of
// the classes that the fault selects, and hits is how many of them the fault affected. If the node has its own block
// device, the fault may act below slowfs, so every operation that reaches the device counts as affected.
func (now nodeOpCounts) countSince(before nodeOpCounts, kind string, op faultfs.Op, device bool) (ops, hits uint64) {
	for _, class := range faultfs.Ops {
		if kind != "disk.full" && op != class && op != faultfs.All {
			continue
		}
		is := now[class]
		was := before[class]
		ops += is.N - was.N
		switch kind {
		case "disk.full":
			hits += is.NoSpace - was.NoSpace
		case "disk.error":
			hits += is.Failed - was.Failed
		case "disk.corrupt":
			hits += is.Flipped - was.Flipped
		case "disk.rate", "disk.iops":
			hits += is.Bound - was.Bound
		default:
			hits += is.Held - was.Held
			if device {
				hits += is.N - was.N
			}
		}
	}
	return ops, hits
}

// classesSince returns the classes of operations that a node has performed since an earlier snapshot of the counters.
// The classes are spelled as values of the parameter "op".
func (now nodeOpCounts) classesSince(before nodeOpCounts) []string {
	var out []string
	for _, class := range faultfs.Ops {
		if class != faultfs.Meta && now[class].N != before[class].N {
			out = append(out, string(class))
		}
	}
	return out
}

// explainUnaffected returns why a fault did not affect a node, and a remedy. ops is the number of selected operations
// that the node did, and classes lists the classes of all its operations.
func explainUnaffected(kind string, op faultfs.Op, ops uint64, classes []string) string {
	// A remedy names only the operations that this kind of fault accepts.
	spec, _ := plan.LookupKind(kind)
	classes = slices.DeleteFunc(slices.Clone(classes), func(class string) bool {
		return !slices.ContainsFunc(spec.Params, func(p plan.Param) bool {
			return p.Name == "op" && slices.Contains(p.Words, class)
		})
	})
	performed := fmt.Sprintf("it performed %s", formatOpCount(int(ops), op))
	switch {
	case kind == "disk.full":
		return "the node wrote nothing, or only into space that it had allocated before; send it more writes, " +
			"or make the files of its log smaller (for kvserver, target.config.segment_bytes: 1MiB)"
	case kind == "disk.corrupt" && ops == 0:
		return "the node read nothing from its disk, perhaps because it keeps all data in memory; add a process.restart during the fault, which makes it read"
	case ops == 0 && op == faultfs.Fsync:
		return "the target performed no fsync during the fault; it needs writes, and a setting that syncs each of them"
	case ops == 0 && len(classes) > 0 && op != faultfs.All:
		return fmt.Sprintf("the target performed no %s during the fault, only other operations (op: %s); it opens, "+
			"reads and renames files when it starts (process.restart)", opName(op), strings.Join(classes, ", "))
	case ops == 0:
		return "the target performed no such operation during the fault; send it writes, or make the fault longer"
	case kind == "disk.rate" || kind == "disk.iops":
		return performed + ", which is below the limit; set a lower limit, or send the node more requests"
	}
	return performed + ", and the fault affected none of them; make the fault longer, or raise its percentage"
}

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
		if len(m.nodes) > 0 && m.nodes[0].OwnDisk() { // the kernel's counters include the probe's operations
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
