package diagnose

import (
	"cmp"
	"iter"
	"math"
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
	kindShift    = queueShift + 8 // offset of the kind's index in history.Kinds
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
		flags |= max(row, 0) << kindShift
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

// classNames returns the names under which reads and writes are reported for the operation's workload: the workload's
// first read kind and first write kind, ignoring background kinds.
func (o packedOp) classNames() (kinds [2]string) {
	workload := history.Kinds[o.bits>>kindShift&63].Workloads[0]
	for _, row := range slices.Backward(history.Kinds) {
		if !row.Background && slices.Contains(row.Workloads, workload) {
			kinds[btoi(!row.Read)] = string(row.Kind)
		}
	}
	return kinds
}

// sortByDue sorts operations that are mostly in order already. It uses insertion sort, and falls back to a general sort
// if that moves too many.
func sortByDue(ops []packedOp) {
	budget := 32 * len(ops)
	for i := 1; i < len(ops); i++ {
		o := ops[i]
		j := i
		for ; j > 0 && ops[j-1].due > o.due; j-- {
			ops[j] = ops[j-1]
		}
		ops[j] = o
		budget -= i - j
		if budget < 0 {
			slices.SortStableFunc(ops, func(a, b packedOp) int { return cmp.Compare(a.due, b.due) })
			return
		}
	}
}

// latencies returns the latencies of reads and of writes, in buffers that the next call reuses.
func (o *Observations) latencies(ops []packedOp) [2][]int64 {
	times := [2][]int64{o.latencyBuffers[0][:0], o.latencyBuffers[1][:0]}
	for _, op := range ops {
		times[op.class()] = append(times[op.class()], op.latency())
	}
	o.latencyBuffers = times
	return times
}

// medianLatencies returns the median latency of reads and of writes in s. A median is NaN if there were too few
// operations.
func (o *Observations) medianLatencies(s run.Span) (p50 [2]float64) {
	for c, v := range o.latencies(o.opsDue(s)) {
		p50[c] = nthSmallest(v, len(v)/2)
	}
	return p50
}

// nthSmallest returns the value that would be at index k if v were sorted, in linear time. It reorders v, and returns
// NaN if v has fewer than minQuantileOps values.
func nthSmallest(v []int64, k int) float64 {
	if len(v) < minQuantileOps {
		return math.NaN()
	}
	for rounds := 0; len(v) > 12 && rounds < 64; rounds++ {
		a := v[0]
		b := v[len(v)/2]
		c := v[len(v)-1]
		pivot := max(min(a, b), min(max(a, b), c))
		less := partition(v, pivot)
		switch {
		case k < less:
			v = v[:less]
		case less > 0:
			v = v[less:]
			k -= less
		default: // the pivot is the minimum
			equal := partition(v, pivot+1)
			if k < equal {
				return float64(pivot)
			}
			v = v[equal:]
			k -= equal
		}
	}
	slices.Sort(v)
	return float64(v[k])
}

// partition moves the values below limit to the front of v and returns their number. It avoids branches, which would be
// mispredicted.
func partition(v []int64, limit int64) (n int) {
	for i, x := range v {
		v[i] = v[n]
		v[n] = x
		n += btoi(x < limit)
	}
	return n
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
