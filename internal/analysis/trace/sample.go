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

// A run may have millions of operations. Few are looked at: a fair sample of each class and
// phase, and those that a [Pick] asks for. The history is read once to choose them, and the
// nodes' notes twice to find what belongs to them, so that memory does not grow with the run.

// Bounds of the samples: of all that the overview needs, together; of one of them, however
// many there are; and of what a pick may take.
const (
	samples     = 40_000
	leastSample = 1000
	pickSample  = 10_000
)

// A candidate is an operation that may be looked at.
type candidate struct {
	op   history.Op
	seq  int    // its place in the history
	rank uint64 // those with the lowest are kept
}

func (c candidate) compare(o candidate) int {
	return cmp.Or(cmp.Compare(c.rank, o.rank), cmp.Compare(c.seq, o.seq))
}

// A sample keeps so many candidates of all that are added.
type sample struct {
	keep  int
	seen  int
	kept  []candidate
	worst uint64 // rank of the last that is kept, once some were dropped
}

func newSample(keep int) *sample { return &sample{keep: keep, worst: math.MaxUint64} }

// all reports whether nothing was dropped.
func (s *sample) all() bool { return s.seen <= s.keep }

func (s *sample) add(c candidate) {
	s.seen++
	if c.rank > s.worst {
		return
	}
	s.kept = append(s.kept, c)
	if len(s.kept) >= 2*s.keep {
		s.trim()
	}
}

func (s *sample) trim() {
	if len(s.kept) <= s.keep {
		return
	}
	slices.SortFunc(s.kept, candidate.compare)
	clear(s.kept[s.keep:])
	s.kept = s.kept[:s.keep]
	s.worst = s.kept[s.keep-1].rank
}

// lot is an operation's place in a fair sample: a number that follows from its own alone, so
// that a run has the same sample each time (the finaliser of SplitMix64).
func lot(op *history.Op) uint64 { return lotOf(op.ID) }

func lotOf(id int64) uint64 {
	x := uint64(id) + 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// A group is what a [Summary] is of.
type group struct {
	class  Class
	period int // its place in rows
}

// chosen are the operations that are looked at.
type chosen struct {
	groups  map[group]*sample // of the overview
	picked  *sample
	slowest *sample // beside a pick that can be any
}

// choose reads the history and keeps what pick asks for, so many operations if it can be
// any, with the slowest beside them, and samples for the overview.
func (n *Notes) choose(fsys fs.FS, pick Pick, picks int, overview bool) error {
	n.chosen = chosen{map[group]*sample{}, newSample(picks), newSample(firstPicks(Pick{Slowest: 1}))}
	n.setPeriods(math.MaxInt64)
	size := max(leastSample, samples/max(1, 2*len(n.rows)))
	last := int64(0)
	seq := 0
	err := eachOp(fsys, func(op *history.Op) {
		last = max(last, op.Return)
		seq++
		op.Result = nil // is not told
		if n.asked(op, pick) {
			any, slow := candidate{*op, seq, lot(op)}, candidate{*op, seq, math.MaxInt64 - uint64(response(op))}
			switch {
			case pick.Slowest > 0:
				n.chosen.picked.add(slow)
			default:
				n.chosen.picked.add(any)
				n.chosen.slowest.add(slow)
			}
		}
		if !overview || !summarized(op) {
			return
		}
		for i, r := range n.rows {
			if !r.has(op.Due) {
				continue
			}
			g := group{ClassOf(op.Kind), i}
			s := n.chosen.groups[g]
			if s == nil {
				s = newSample(size)
				n.chosen.groups[g] = s
			}
			s.add(candidate{*op, seq, lot(op)})
		}
	})
	if err != nil {
		return err
	}
	n.setPeriods(last)
	var all []candidate
	for _, s := range n.chosen.groups {
		s.trim()
		all = append(all, s.kept...)
		s.kept = nil
	}
	for _, s := range []*sample{n.chosen.picked, n.chosen.slowest} {
		s.trim()
		all = append(all, s.kept...)
		s.kept = nil
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.seq, b.seq) })
	all = slices.CompactFunc(all, func(a, b candidate) bool { return a.seq == b.seq })
	n.Ops = make([]history.Op, len(all))
	for i := range all {
		n.Ops[i] = all[i].op
	}
	return nil
}

// eachOp calls f for each operation of a run's history. The operation is valid until f returns.
func eachOp(fsys fs.FS, f func(*history.Op)) error {
	given := false
	first := history.EachInFile(fsys, run.SpoolFile, func(op *history.Op) { given = true; f(op) }) // 5x faster
	if first == nil || given {
		return first
	}
	err := history.EachInFile(fsys, run.HistoryFile, f)
	if !errors.Is(err, fs.ErrNotExist) || errors.Is(first, fs.ErrNotExist) {
		return err
	}
	return first
}
