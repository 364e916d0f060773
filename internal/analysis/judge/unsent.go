package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Operations that were due and never sent are of two kinds: those that still waited
// for a client when the load ended, which the history has as failed, and those for
// which there was no room to wait, which it lacks. Nobody knows how they would have
// gone. A verdict is certain if it stays the same whatever they had done.

// A neverSent says how they count.
type neverSent int

const (
	asRecorded neverSent = iota
	asSlowest            // all of them, as failed after an endless time
	asDone               // those of the history, as done
)

// unsent reports whether an operation was never sent.
func unsent(o *history.Op) bool {
	return o.Kind == "" || o.Outcome == history.Fail && o.Return <= o.Call && o.Error != ""
}

// due returns the operations that were due as they count.
func (rec *record) due() iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for i := range rec.ops {
			if !yield(&rec.ops[i]) {
				return
			}
		}
		if rec.never != asSlowest {
			return
		}
		for i := range rec.dropped {
			if !yield(&rec.dropped[i]) {
				return
			}
		}
	}
}

// lostOps finds when operations were due that the history lacks: the numbers of
// operations have a gap there, or end too soon.
func (rec *record) lostOps() (out []history.Op) {
	if !rec.bed.byPeriod() || rec.bed.load.Dropped == 0 {
		return nil
	}
	left := rec.bed.load.Dropped
	lose := func(n, from, to int64) { // evenly from one time to another
		n = min(n, left)
		left -= n
		for i := range n {
			due := from + (to-from)*(i+1)/(n+1)
			out = append(out, history.Op{Outcome: history.Fail, Due: due, Call: due, Return: due})
		}
	}
	type mark struct{ id, due int64 }
	marks := make([]mark, 0, len(rec.ops)+1)
	marks = append(marks, mark{})
	for i := range rec.ops {
		if rec.ops[i].ID < history.Again {
			marks = append(marks, mark{rec.ops[i].ID, rec.ops[i].Due})
		}
	}
	slices.SortFunc(marks, func(a, b mark) int { return cmp.Compare(a.id, b.id) })
	for i := 1; i < len(marks); i++ {
		lose(marks[i].id-marks[i-1].id-1, marks[i-1].due, marks[i].due)
	}
	last := marks[len(marks)-1].due
	lose(left, last, max(last, rec.end()))
	return out
}

// notSent says that operations which were never sent might have given an expectation
// another verdict; empty if not.
func (j *judgement) notSent(p expectation, v run.Verdict) string {
	if l := j.rec.bed.load; l == nil || !j.rec.bed.byPeriod() || l.Dropped+l.Unsent == 0 {
		return ""
	}
	if p.err != nil {
		return ""
	}
	own, base := expect.Periods(p.Sentence, j.numbersOf())
	spans, n := slices.Concat(own, base), 0
	for o := range j.rec.with(asSlowest).due() {
		if unsent(o) && in(spans, o.Due) {
			n++
		}
	}
	if n == 0 {
		return ""
	}
	for _, how := range []neverSent{asSlowest, asDone} {
		if j.as(p, func(rec *record) { rec.never = how }) != v {
			return fmt.Sprintf("%d operations scheduled in that period were never sent "+
				"because all clients were busy: %s", n, j.rec.moreLoadAdvice(united(spans)))
		}
	}
	return ""
}

// with returns the same record, in which they count as how says.
func (rec *record) with(how neverSent) *record {
	out := *rec
	out.never = how
	return &out
}
