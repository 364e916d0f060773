package checker

import (
	"context"
	"fmt"
	"math"

	"brownout/internal/history"
)

// Lost is the verdict of [Durability] when an acknowledged write is gone.
const Lost Verdict = "lost"

// final is the phase of the reads after healing and quiescence.
const final = "final"

// A DurabilityResult compares acknowledged writes with the final reads.
type DurabilityResult struct {
	Verdict      Verdict // OK, Lost or Unknown
	Acknowledged int     // puts, swapped cas, appends and deletes that were acknowledged
	Lost         []LostWrite
	Why          string // reason for Unknown
}

// A LostWrite is an acknowledged write that a final read cannot explain.
type LostWrite struct {
	Op   int64
	Key  string
	Text string
}

// Durability returns the acknowledged writes that the reads of phase "final" prove lost. It has no false positives. The
// loss of an overwritten write is invisible, so appends detect the most.
//
// Let a final read r return a base write b followed by appended elements. An acknowledged write w that is none of these
// and returned before r was called must precede b. If w was called after b returned (or after an operation that saw b
// returned), it cannot: w is lost. Without a base, the value grew from the absent key, and w must precede a delete that
// left the key absent.
func Durability(ops []history.Op) DurabilityResult {
	res, _ := DurabilityContext(context.Background(), ops) // it only fails if its context ends
	return res
}

// DurabilityContext is [Durability] with cancellation. Its only error is ctx's.
func DurabilityContext(ctx context.Context, ops []history.Op) (DurabilityResult, error) {
	res := DurabilityResult{Verdict: OK}
	var unread, unclear []string
	told := map[int64]bool{}
	for _, k := range split(ops) {
		acked := 0
		for i := range k.ops {
			if o := &k.ops[i]; o.completed() && o.writes() {
				acked++
			}
		}
		if res.Acknowledged += acked; acked == 0 {
			continue
		}
		if err := ctx.Err(); err != nil {
			return DurabilityResult{}, err
		}
		kept, w, _, _ := prune(k.ops)
		reads := 0
		for i := range kept {
			r := &kept[i]
			if r.Phase != final || !r.observes() {
				continue
			}
			if err := ctx.Err(); err != nil {
				return DurabilityResult{}, err
			}
			reads++
			lost, p, clear := lostBy(r, kept, w)
			if !clear {
				unclear = append(unclear, k.key)
			}
			for _, x := range lost {
				if !told[x.ID] {
					told[x.ID] = true
					res.Lost = append(res.Lost, tellLost(x, r, p))
				}
			}
		}
		if reads == 0 {
			unread = append(unread, k.key)
		}
	}
	switch {
	case len(res.Lost) > 0:
		res.Verdict = Lost
	case len(unread) > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("no final read of %d keys with acknowledged writes: %s", len(unread), some(unread))
	case len(unclear) > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("the final value of %d keys does not identify its writes: %s", len(unclear),
			some(unclear))
	}
	return res, nil
}

// lostBy returns the acknowledged writes that final read r proves lost, and how
// what it found was made. Not clear: it cannot be traced to its writes.
func lostBy(r *op, ops []op, w *words) (lost []*op, p parse, clear bool) {
	p = w.parse(r.Result)
	if p.ways != 1 {
		return nil, p, false
	}
	since := int64(math.MinInt64) // writes called later cannot precede the value's beginning
	switch {
	case p.based:
		for _, i := range w.owners[p.words[0]] {
			since = max(since, ops[i].ret)
		}
	case w.bare:
		for i := range ops {
			if ops[i].bare() {
				since = max(since, ops[i].ret)
			}
		}
	}
	made := make(map[string]bool, len(p.words))
	for _, v := range p.words {
		made[v] = true
	}
	for i := range ops {
		x := &ops[i]
		if !x.completed() || !x.writes() || x.Return >= r.Call || x.Call <= since {
			continue
		}
		// A bare delete that left nothing behind was called before since.
		if x.Value == nil || !made[*x.Value] {
			lost = append(lost, x)
		}
	}
	return lost, p, true
}

// tellLost puts the loss of x into words, which r proves by finding p.
func tellLost(x, r *op, p parse) LostWrite {
	why := "although nothing could have removed it"
	if p.based {
		why = fmt.Sprintf("which starts with the earlier write %s", show(&p.words[0]))
	}
	return LostWrite{x.ID, x.Key, fmt.Sprintf("%s: %s was acknowledged, but %s found %s, %s", x.Key, what(x),
		formatter{}.who(r), show(r.Result), why)}
}

func what(o *op) string {
	if o.Value == nil {
		return formatter{}.who(o)
	}
	return show(o.Value) + " of " + formatter{}.who(o)
}

// some names the first few of names.
func some(names []string) string {
	const most = 5
	if len(names) <= most {
		return fmt.Sprint(names)
	}
	return fmt.Sprintf("%v and %d more", names[:most], len(names)-most)
}
