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

// An impactMeter is the meter of a fault that a node has to run into: a probe may feel it
// while the node never does. It counts the operations of the node's own programs that
// the fault reached, and without any the fault did not bite.
type impactMeter struct {
	*mountMeter
	kind   string
	op     faultfs.Op
	before map[string]met
	met    bool // by all nodes, so far
}

// A met is what a node's own programs did on its disk, by class.
type met map[faultfs.Op]faultfs.Own

// metOf asks who gives a node's disk its faults.
func metOf(ctx context.Context, n *cluster.Node) (met, error) {
	out := met{}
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

// metNow is metOf for all nodes of the meter.
func (m *impactMeter) metNow(ctx context.Context) (map[string]met, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWithin)
	defer cancel()
	out := map[string]met{}
	for _, n := range m.nodes {
		now, err := metOf(ctx, n)
		if err != nil {
			return nil, err
		}
		out[n.Name()] = now
	}
	return out, nil
}

func (m *impactMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	if r, err = m.mountMeter.Baseline(ctx); err == nil {
		m.before, err = m.metNow(ctx)
	}
	return r, err
}

func (m *impactMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	r, answer, err := m.mountMeter.Measure(ctx, d)
	if err != nil {
		return r, answer, err
	}
	now, err := m.metNow(ctx)
	if err != nil {
		return r, fault.Answer{}, err
	}
	var spared, words []string
	var did, hit uint64
	cause := run.NotCalled
	for _, n := range m.nodes {
		ops, hits := now[n.Name()].since(m.before[n.Name()], m.kind, m.op, n.Block() != "")
		did += ops
		hit += hits
		if hits == 0 && ops > 0 && (m.kind == "disk.rate" || m.kind == "disk.iops") {
			cause = run.NotReached
		}
		if file := d.String("file"); hits == 0 && file != "" {
			spared = append(spared, fmt.Sprintf("%s was not affected: the fault reached no %s of a file like %s",
				n.Name(), named(faultfs.Op(d.String("op"))), file))
		} else if hits == 0 {
			spared = append(spared, n.Name()+" was not affected: "+unmet(m.kind, m.op, ops,
				now[n.Name()].did(m.before[n.Name()])))
		}
		words = append(words, fmt.Sprintf("%s: %d operations affected", n.Name(), hits))
	}
	if r.Values == nil {
		r.Values = map[string]any{}
	}
	r.Values["node_n"] = did
	r.Values["node_hits"] = hit
	m.met = spared == nil
	switch {
	case !answer.Yes:
	case m.met:
		answer.Why += "; " + strings.Join(words, ", ")
	default:
		r.Values = cause.Mark(r.Values)
		answer = fault.Answer{Why: fmt.Sprintf("the fault was active (%s), but %s", answer.Why,
			strings.Join(spared, "; "))}
	}
	return r, answer, nil
}

// UnmetYet reports whether some node has not met the fault so far.
func (m *impactMeter) UnmetYet() bool { return !m.met }

// since counts what a node did since an earlier look of what a fault is about, and how
// often it met the fault. On a device of its own a fault may be below what slowfs sees:
// then what reaches the device meets it.
func (now met) since(before met, kind string, op faultfs.Op, device bool) (ops, hits uint64) {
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

// did names the classes of operations that a node did since an earlier look, as the
// fault's op has them.
func (now met) did(before met) []string {
	var out []string
	for _, class := range faultfs.Ops {
		if class != faultfs.Meta && now[class].N != before[class].N {
			out = append(out, string(class))
		}
	}
	return out
}

// unmet says why a node that did so many such operations, and others of the classes did,
// did not meet a fault, and how it would.
func unmet(kind string, op faultfs.Op, ops uint64, did []string) string {
	// A remedy names only the operations that this kind of fault accepts.
	words, _ := plan.KindNamed(kind)
	did = slices.DeleteFunc(slices.Clone(did), func(class string) bool {
		return !slices.ContainsFunc(words.Params, func(p plan.Param) bool {
			return p.Name == "op" && slices.Contains(p.Words, class)
		})
	})
	itself := fmt.Sprintf("it performed %s", howMany(int(ops), op))
	switch {
	case kind == "disk.full":
		return "the node wrote nothing, or only into space that it had allocated before; send it more writes, " +
			"or make the files of its log smaller (for kvserver, target.config.segment_bytes: 1MiB)"
	case kind == "disk.corrupt" && ops == 0:
		return "the node read nothing from its disk, perhaps because it keeps all data in memory; add a process.restart during the fault, which makes it read"
	case ops == 0 && op == faultfs.Fsync:
		return "the target performed no fsync during the fault; it needs writes, and a setting that syncs each of them"
	case ops == 0 && len(did) > 0 && op != faultfs.All:
		return fmt.Sprintf("the target performed no %s during the fault, only other operations (op: %s); it opens, "+
			"reads and renames files when it starts (process.restart)", named(op), strings.Join(did, ", "))
	case ops == 0:
		return "the target performed no such operation during the fault; send it writes, or make the fault longer"
	case kind == "disk.rate" || kind == "disk.iops":
		return itself + ", which is below the limit; set a lower limit, or send the node more requests"
	}
	return itself + ", and the fault affected none of them; make the fault longer, or raise its percentage"
}

// meeting has a fault's meter ask whether the nodes met it, where they have to run
// into it.
func (b *Bench) meeting(kind string, d fault.Dose, m *mountMeter) fault.Meter {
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
		if len(m.nodes) > 0 && m.nodes[0].OwnDisk() { // the kernel's account has the probe's as well
			return m
		}
	default:
		return m
	}
	return &impactMeter{mountMeter: m, kind: kind, op: op}
}

type meterFunc = func(*Bench, fault.Site, fault.Dose) (fault.Meter, error)

// onDisk has a meter also ask whether its disk is still the node's, and whether the node
// met the fault.
func onDisk(kind string, meter meterFunc) meterFunc {
	return func(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
		m, err := meter(b, site, d)
		if err == nil && plan.Selects(kind, d) != "" {
			m, err = b.filtered(m, site, d)
		}
		if err != nil {
			return m, err
		}
		nodes, err := b.Nodes(site.Nodes)
		whole := &mountMeter{Meter: m, nodes: nodes}
		_, byStatfs := m.(*spaceMeter) // a store meets low space without a failed operation
		if err != nil || !b.Played || byStatfs {
			return whole, err
		}
		return b.meeting(kind, d, whole), nil
	}
}

// Again counts what the nodes meet from now on.
func (m *impactMeter) Again() {
	if now, err := m.metNow(context.Background()); err == nil {
		m.before = now
		m.met = false
	}
}
