package checker

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/history"
)

// Lost is the verdict of [Durability] when an acknowledged write is gone.
const Lost Verdict = "lost"

// final is the phase of the reads after healing and quiescence.
const final = history.Final

// maxLost bounds the lost writes that a result lists.
const maxLost = 50_000

// maxAudits bounds the audit reads, at each end of a key's history, that are compared with all of its writes. A loss
// that only another one shows still violates linearizability.
const maxAudits = 64

// A DurabilityResult compares acknowledged writes with the audit reads and the final reads.
type DurabilityResult struct {
	Verdict      Verdict // OK, Lost or Unknown
	Acknowledged int     // puts, swapped cas, appends and deletes that were acknowledged, or read and then lost
	Lost         []LostWrite
	Unlisted     int    // lost writes beyond the 50 000 that Lost lists
	Why          string // reason for Unknown

	// Kept counts the acknowledged writes that such a read returned. No read could have shown the loss of the others.
	Kept int
	// Survived counts the writes of any outcome that were sent before a [Crash], and that such a read returned after it.
	Survived int
}

// A LostWrite is an acknowledged write that a later read proves lost, or one of unknown outcome that was read before.
type LostWrite struct {
	Op    int64
	Key   string
	Text  string
	Brief string // Text with short names for the operations
}

// Durability returns the acknowledged writes that the reads of the phases "audit" and "final" prove lost. It has no
// false positives. The loss of a write that is overwritten before such a read is invisible.
//
// Let such a read r return a base write b followed by appended elements. An acknowledged write w that is none of these
// and returned before r was called must precede b. If w was called after b returned (or after an operation that saw b
// returned), it cannot: w is lost. Without a base, the value grew from the absent key, and w must precede a delete that
// left the key absent.
func Durability(ops []history.Op) DurabilityResult {
	res, _ := DurabilityContext(context.Background(), ops) // it only fails if its context ends
	return res
}

// DurabilityContext is [Durability] with cancellation. Its only error is ctx's.
func DurabilityContext(ctx context.Context, ops []history.Op) (DurabilityResult, error) {
	var d durability
	d.addAll(ctx, ops)
	if ctx.Err() != nil {
		return DurabilityResult{}, ctx.Err()
	}
	return d.result(), nil
}

// durability sums up the durability of keys, in any order.
type durability struct {
	res             DurabilityResult
	unread, unclear keyList
	crashes         []Crash
	staleReads      bool
	audited         map[int64]bool  // the first writes that audit reads prove lost
	witnessed       bool            // the history has audit reads or final reads
	lostKeys        map[string]bool // the keys with a lost write
}

// addKept counts a key's writes. It reports whether the key has reads to compare.
func (d *durability) addKept(c writeCount) bool {
	d.witnessed = d.witnessed || c.final+c.audits > 0
	switch {
	case c.final+c.audits == 0 && c.acked == c.preloaded: // the final reads may take a sample of the preloaded keys
		return false
	case c.final == 0 && c.acked > 0:
		d.unread.add(c.key)
	}
	d.res.Acknowledged += c.acked
	d.res.Kept += c.kept
	d.res.Survived += c.survived
	return c.final+c.audits > 0
}

// addAll takes all operations of some keys.
func (d *durability) addAll(ctx context.Context, ops []history.Op) {
	for _, k := range split(ops) {
		count := d.countWrites(k.ops)
		if ctx.Err() != nil || !d.addKept(count) {
			continue
		}
		kept, w, _, _ := prune(k.ops)
		told := map[int64]bool{}
		audits := 0
		for i := range kept {
			r := &kept[i]
			if !r.witness() || ctx.Err() != nil {
				continue
			}
			if r.Phase == history.Audit {
				audits++
				if audits > maxAudits && audits <= count.audits-maxAudits {
					continue
				}
			}
			lost, p, clear := lostBy(r, kept, w)
			if !clear && r.Phase == final && count.acked > 0 {
				d.unclear.add(k.key)
			}
			d.lose(missingAfter(r, lost, kept, w), r, p, told)
		}
	}
}

// missingAfter removes from the writes that an audit read lacks those that a later read returned: r was only stale.
func missingAfter(r *op, lost []*op, ops []op, w *words) []*op {
	if r.Phase == final || len(lost) == 0 {
		return lost
	}
	found := map[string]bool{}
	for i := range ops {
		if o := &ops[i]; o.observes() && o.Call > r.Return {
			for _, v := range w.parse(o.Result).words {
				found[v] = true
			}
		}
	}
	return slices.DeleteFunc(lost, func(x *op) bool { return x.Value != nil && found[*x.Value] })
}

// addLong takes a key that is too long to load. It loads the writes that made the final values, and compares the others
// with them, n at a time.
func (d *durability) addLong(ctx context.Context, key *history.Part, n int) {
	count := writeCount{crashes: d.crashes}
	var finals, makers keyed
	for o := range key.Ops() {
		x := op{Op: o}
		count.add(&x)
		if x.witness() {
			finals.add(new(*o))
			if len(finals.ops) > maxAudits && finals.ops[0].Phase != final {
				finals.ops = finals.ops[1:]
			}
		}
	}
	if !d.addKept(count) {
		return
	}
	for o := range key.Ops() {
		x := op{Op: o}
		made := func(r op) bool { return x.bare() || r.Result != nil && partOf(o, *r.Result) }
		if o.Outcome != history.Fail && x.writes() && slices.ContainsFunc(finals.ops, made) {
			makers.add(new(*o))
		}
	}
	w := newWords(makers.ops)
	for o := range key.Ops() { // a write of unknown outcome took effect before the first read of it returned
		grew := func(r op) bool { return r.Result != nil && strings.HasPrefix(*r.Result, *o.Result) }
		if !(&op{Op: o}).observes() || o.Result == nil || !slices.ContainsFunc(finals.ops, grew) {
			continue
		}
		if p := w.parse(o.Result); p.ways == 1 {
			if i, only := w.owner(p.words[0]); only && !makers.ops[i].completed() {
				makers.ops[i].ret = min(makers.ops[i].ret, max(o.Return, makers.ops[i].Call))
			}
		}
	}
	for _, r := range finals.ops {
		if r.Phase == final && count.acked > 0 && w.parse(r.Result).ways != 1 {
			d.unclear.add(r.Key)
		}
	}
	isMaker := func(x *op) bool { return slices.ContainsFunc(makers.ops, func(m op) bool { return m.Op == x.Op }) }
	for ops := range chunks(key, n) {
		if ctx.Err() != nil {
			return
		}
		all := append(slices.Clip(makers.ops), split(ops)[0].ops...)
		told := map[int64]bool{}
		for i := range finals.ops {
			lost, p, _ := lostBy(&finals.ops[i], all, w)
			lost = missingAfter(&finals.ops[i], slices.DeleteFunc(lost, isMaker), finals.ops, w)
			d.lose(lost, &finals.ops[i], p, told)
		}
	}
}

// lose lists the writes that r proves lost by finding p, unless they were told already.
func (d *durability) lose(lost []*op, r *op, p parse, told map[int64]bool) {
	for _, x := range lost {
		if told[x.ID] || d.staleReads && !x.completed() { // such a store may show a write before it is durable
			continue
		}
		if d.audited == nil {
			d.audited = map[int64]bool{}
			d.lostKeys = map[string]bool{}
		}
		d.lostKeys[strings.Clone(x.Key)] = true
		if r.Phase == history.Audit && len(d.audited) < maxLost {
			d.audited[x.ID] = true
		}
		told[x.ID] = true
		if !x.completed() { // a read confirmed it in place of a reply
			d.res.Acknowledged++
		}
		if d.res.Unlisted > 0 && x.Key >= d.res.Lost[maxLost-1].Key {
			d.res.Unlisted++
		} else {
			d.res.Lost = append(d.res.Lost, tellLost(x, r, p))
			if len(d.res.Lost) == 2*maxLost {
				d.trim()
			}
		}
	}
}

// trim orders the lost writes by key, and keeps the first.
func (d *durability) trim() {
	slices.SortStableFunc(d.res.Lost, func(a, b LostWrite) int { return strings.Compare(a.Key, b.Key) })
	if n := len(d.res.Lost); n > maxLost {
		d.res.Lost = d.res.Lost[:maxLost]
		d.res.Unlisted = d.res.Unlisted + n - maxLost
	}
}

func (d *durability) result() DurabilityResult {
	d.trim()
	res := d.res
	res.Verdict = OK
	switch {
	case len(res.Lost) > 0:
		res.Verdict = Lost
	case d.unread.n > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("no final read of %d keys with acknowledged writes: %s", d.unread.n, d.unread)
	case d.unclear.n > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("the final value of %d keys does not identify its writes: %s", d.unclear.n, d.unclear)
	}
	return res
}

// lostBy returns the applied writes that read r proves lost, and how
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
		if !x.writes() || x.ret >= r.Call || x.Call <= since {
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
	if p.based && len(p.words) == 1 {
		why = "an older value"
	} else if p.based {
		why = fmt.Sprintf("which starts with the earlier write %s", show(&p.words[0]))
	}
	known := "acknowledged"
	if !x.completed() {
		known = "returned by a read"
	}
	describe := func(t formatter) string {
		write := t.who(x)
		if x.Value != nil {
			write = show(x.Value) + " of " + write
		}
		return fmt.Sprintf("%s: %s was %s, but %s found %s, %s", x.Key, write, known, t.who(r), show(r.Result), why)
	}
	return LostWrite{Op: x.ID, Key: x.Key, Text: describe(formatter{}), Brief: describe(formatter{brief: true})}
}

// A keyList counts keys, and names the first few in the order of their names.
type keyList struct {
	n     int
	first []string
}

func (l *keyList) add(key string) {
	const most = 5
	i, _ := slices.BinarySearch(l.first, key)
	l.n, l.first = l.n+1, slices.Insert(l.first, i, key)[:min(l.n+1, most)]
}

func (l keyList) String() string {
	if l.n == len(l.first) {
		return fmt.Sprint(l.first)
	}
	return fmt.Sprintf("%v and %d more", l.first, l.n-len(l.first))
}
