package trace

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A run may have millions of operations, so only a few are examined: a random sample of the reads and writes in each
// phase, and the operations that a [Selector] selects. The history is read once to choose them, and the nodes' records
// are read twice to find the matching ones, so memory does not grow with the run.

// Sample sizes, in operations. summarySampleTotal is divided among the reads and the writes of all phases, and each
// such group gets at least minSampleSize. selectorSampleSize is the initial sample for a [Selector].
const (
	summarySampleTotal = 40_000
	minSampleSize      = 1000
	selectorSampleSize = 10_000
)

// A sampleCandidate is an operation that may be included in a sample.
type sampleCandidate struct {
	op   history.Op
	seq  int    // position in the history
	rank uint64 // a sample keeps the candidates with the lowest ranks
}

func (c sampleCandidate) compare(o sampleCandidate) int {
	return cmp.Or(cmp.Compare(c.rank, o.rank), cmp.Compare(c.seq, o.seq))
}

// An opSample keeps the lowest-ranked of the operations added to it, up to a limit.
type opSample struct {
	limit    int
	numAdded int
	kept     []sampleCandidate
	maxRank  uint64 // highest rank that is kept; math.MaxUint64 until a candidate is dropped
}

func newOpSample(limit int) *opSample { return &opSample{limit: limit, maxRank: math.MaxUint64} }

// keptAll reports whether the sample is large enough to keep every candidate.
func (s *opSample) keptAll() bool { return s.numAdded <= s.limit }

func (s *opSample) add(c sampleCandidate) {
	s.numAdded++
	if c.rank > s.maxRank {
		return
	}
	s.kept = append(s.kept, c)
	if len(s.kept) >= 2*s.limit {
		s.trim()
	}
}

func (s *opSample) trim() {
	if len(s.kept) <= s.limit {
		return
	}
	slices.SortFunc(s.kept, sampleCandidate.compare)
	clear(s.kept[s.limit:])
	s.kept = s.kept[:s.limit]
	s.maxRank = s.kept[s.limit-1].rank
}

// sampleRank returns an operation's pseudo-random rank for sampling. The rank is a hash of the operation's ID (the
// SplitMix64 finalizer), so a run always yields the same sample.
func sampleRank(op *history.Op) uint64 { return sampleRankOfID(op.ID) }

func sampleRankOfID(id int64) uint64 {
	x := uint64(id) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// A summaryGroup identifies the operations that one [Summary] covers: the reads or the writes in one phase.
type summaryGroup struct {
	class  Class
	period int // index into Records.summaryRows, or into the spans passed to [Breakdowns]
}

// A sampleSet holds the samples of operations that are examined.
type sampleSet struct {
	groups map[summaryGroup]*opSample // samples for [Records.Summarize]
	// selected is the sample of the operations that match the [Selector].
	selected *opSample
	slowest  *opSample // the slowest matching operations, which are kept in addition if selected is a random sample
}

// sampleOps reads the history and fills n.Ops. It keeps up to maxSelected operations that match selector: the slowest
// if selector.Slowest is set, otherwise a random sample plus the slowest operations. If forSummary is true, it also
// keeps a sample of the reads and writes in each phase.
func (n *Records) sampleOps(fsys fs.FS, selector Selector, maxSelected int, forSummary bool) error {
	n.selection = sampleSet{
		map[summaryGroup]*opSample{},
		newOpSample(maxSelected),
		newOpSample(initialSelectionSize(Selector{Slowest: 1})),
	}
	n.setPeriods(math.MaxInt64)
	size := max(minSampleSize, summarySampleTotal/max(1, 2*len(n.summaryRows)))
	last := int64(0)
	seq := 0
	err := eachOp(fsys, func(op *history.Op) {
		last = max(last, op.Return)
		seq++
		op.Result = nil // traces do not show results
		if n.matchesSelector(op, selector) {
			randomRanked, latencyRanked := sampleCandidate{*op, seq, sampleRank(op)}, sampleCandidate{
				*op, seq,
				math.MaxInt64 - uint64(opLatency(op)),
			}
			switch {
			case selector.Slowest > 0:
				n.selection.selected.add(latencyRanked)
			default:
				n.selection.selected.add(randomRanked)
				n.selection.slowest.add(latencyRanked)
			}
		}
		if !forSummary || !isSummarized(op) {
			return
		}
		for i, r := range n.summaryRows {
			if !r.contains(op.Due) {
				continue
			}
			g := summaryGroup{ClassOf(op.Kind), i}
			s := n.selection.groups[g]
			if s == nil {
				s = newOpSample(size)
				n.selection.groups[g] = s
			}
			s.add(sampleCandidate{*op, seq, sampleRank(op)})
		}
	})
	if err != nil {
		return err
	}
	n.setPeriods(last)
	var all []sampleCandidate
	for _, s := range n.selection.groups {
		s.trim()
		all = append(all, s.kept...)
		s.kept = nil
	}
	for _, s := range []*opSample{n.selection.selected, n.selection.slowest} {
		s.trim()
		all = append(all, s.kept...)
		s.kept = nil
	}
	slices.SortFunc(all, func(a, b sampleCandidate) int { return cmp.Compare(a.seq, b.seq) })
	all = slices.CompactFunc(all, func(a, b sampleCandidate) bool { return a.seq == b.seq })
	n.Ops = make([]history.Op, len(all))
	for i := range all {
		n.Ops[i] = all[i].op
	}
	return nil
}

// eachOp calls f for each operation of a run's history. The operation is valid until f returns.
func eachOp(fsys fs.FS, f func(*history.Op)) error {
	called := false
	// Try the binary history first, because it is five times faster to read than the JSON history.
	spoolErr := history.EachInFile(fsys, run.SpoolFile, func(op *history.Op) { called = true; f(op) })
	if spoolErr == nil || called {
		return spoolErr
	}
	err := history.EachInFile(fsys, run.HistoryFile, f)
	if !errors.Is(err, fs.ErrNotExist) || errors.Is(spoolErr, fs.ErrNotExist) {
		return err
	}
	return spoolErr
}
