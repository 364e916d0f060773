package diagnose

import (
	"cmp"
	"hash/crc32"
	"iter"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A packedOp is an operation packed into 16 bytes, with only the fields that a diagnosis needs.
type packedOp struct {
	due int64 // see [opstats.TimeOf]
	// bits holds, from the highest bit down: the latency in ns, the operation's kind, the share of the latency spent in
	// the client queue, and the flags.
	bits int64
}

// Flags and bit offsets in packedOp.bits.
const (
	flagWrite = 1 << iota
	flagOK
	flagAborted
	flagToolRequest  // the operation is a request of a load tool or of an HTTP load
	flagIntervalMean // the operation stands for the mean of one reporting interval of a load tool
	// queueShift is the bit offset of the fraction of the latency that passed before the call was sent. That fraction
	// is stored in units of 1/255.
	queueShift   = iota
	kindShift    = queueShift + 8 // offset of [packedOp.kindIndex]
	kindMask     = 1<<6 - 1
	latencyShift = kindShift + 6
)

// An opPacker converts history operations to [packedOp] values. It caches the flags of each kind.
type opPacker struct {
	kinds []history.Kind
	flags []int64
}

func (p *opPacker) pack(o *history.Op) packedOp {
	i := slices.Index(p.kinds, o.Kind)
	if i < 0 {
		if len(p.kinds) >= 16 {
			*p = opPacker{}
		}
		request := o.Kind.Row().Kind == "" && o.Kind != history.IntervalMean
		flags := flagWrite*btoi(!o.Kind.IsRead()) | flagToolRequest*btoi(request) |
			flagIntervalMean*btoi(o.Kind == history.IntervalMean)
		row := slices.IndexFunc(history.Kinds, func(r history.KindRow) bool { return r.Kind == o.Kind })
		if row < 0 {
			row = int(crc32.ChecksumIEEE([]byte(o.Kind)) & kindMask)
		}
		flags |= row << kindShift
		i = len(p.kinds)
		p.kinds = append(p.kinds, o.Kind)
		p.flags = append(p.flags, int64(flags))
	}
	took := o.Return - o.Due
	queued := min(max(255*(o.Call-o.Due)/max(took, 1), 0), 255)
	outcome := int64(flagOK*btoi(o.Outcome == history.OK) | flagAborted*btoi(o.Aborted()))
	return packedOp{opstats.TimeOf(o), took<<latencyShift | queued<<queueShift | p.flags[i] | outcome}
}

// unpack sets the fields of op that decide its period and its metrics. Every read becomes a get, and every write a put.
func (o packedOp) unpack(op *history.Op) {
	op.Kind = history.Get
	if o.hasFlag(flagIntervalMean) {
		op.Kind = history.IntervalMean
	} else if o.hasFlag(flagWrite) {
		op.Kind = history.Put
	}

	op.Outcome = history.Fail
	if o.hasFlag(flagOK) && !o.hasFlag(flagAborted) {
		op.Outcome = history.OK
	}

	op.Due, op.Return = o.due, o.due
	opstats.SetLatency(op, o.latency())
}

// scanOps is the [opstats.Scan] of the observed operations.
func (o *Observations) scanOps(from, to int64) iter.Seq[*history.Op] {
	if o.maxLatency == 0 {
		for _, op := range o.ops {
			o.maxLatency = max(o.maxLatency, op.latency())
		}
	}

	return func(yield func(*history.Op) bool) {
		var op history.Op
		for _, packed := range o.opsDue(run.Span{Start: from - o.maxLatency, End: to + 1}) {
			if packed.due+packed.latency() < from {
				continue
			}
			packed.unpack(&op)
			if !yield(&op) {
				return
			}
		}
	}
}

func (o packedOp) latency() int64          { return o.bits >> latencyShift }
func (o packedOp) hasFlag(flag int64) bool { return o.bits&flag != 0 }

// serviceTime returns the time from call to response, in ns.
func (o packedOp) serviceTime() float64 {
	return float64(o.latency()) * (255.5 - float64(o.bits>>queueShift&255)) / 255.5
}

// class returns 0 for a read and 1 for a write.
func (o packedOp) class() int { return int(o.bits & flagWrite) }

// kindIndex returns the index of the operation's kind in history.Kinds or, for a user's request, a hash of its name.
func (o packedOp) kindIndex() int64 { return o.bits >> kindShift & kindMask }

// classNames returns the names under which reads and writes are reported for the operation's workload: the workload's
// first read kind and first write kind, ignoring background kinds.
func (o packedOp) classNames() (kinds [2]string) {
	workload := history.Kinds[o.kindIndex()].Workloads[0]
	for _, row := range slices.Backward(history.Kinds) {
		if !row.Background && slices.Contains(row.Workloads, workload) {
			kinds[btoi(!row.Read)] = string(row.Kind)
		}
	}
	return kinds
}

func sortByDue(ops []packedOp) {
	slices.SortStableFunc(ops, func(a, b packedOp) int { return cmp.Compare(a.due, b.due) })
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
