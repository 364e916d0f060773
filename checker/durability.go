package checker

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Lost is the verdict of [Durability] when an acknowledged write is gone.
const Lost Verdict = "lost"

// finalPhase is the phase of the reads that run after all faults have healed and the load has stopped.
const finalPhase = history.Final

// maxListedLostWrites limits the number of lost writes that a result lists.
const maxListedLostWrites = 50_000

// maxAuditReads limits how many of a key's audit reads (reads that follow a crash or a failover) are compared with all
// its writes: only the first and the last maxAuditReads are. A loss that only the other audit reads show still violates
// linearizability.
const maxAuditReads = 64

// A DurabilityResult reports whether acknowledged writes survived. It is based on the audit reads, which follow a crash
// or a failover, and on the final reads at the end of the run.
type DurabilityResult struct {
	Verdict Verdict // OK, Lost or Unknown
	// Acknowledged counts the puts, successful cas operations, appends and deletes that were acknowledged. It includes
	// writes with an unknown outcome that were read and then lost.
	Acknowledged int
	Lost         []LostWrite
	Unlisted     int    // the number of lost writes beyond the 50 000 that Lost lists
	Why          string // the reason for an Unknown verdict

	// MayBeStale counts the lost writes that a stale read can explain as well. Either only an audit read missed them,
	// usually because the key was then overwritten, or the final reads may have come from a stale or diverged copy.
	MayBeStale int

	// Held counts the acknowledged writes that a final read missed, but that a replica returned afterwards. They are
	// not among Lost. Without a loss, they make the verdict Unknown.
	Held        int
	HeldExample HeldWrite

	// Kept counts the acknowledged writes that were read back after a crash or a failover (by an audit read) or at the
	// end of the run (by a final read). No read could have shown the loss of the other writes.
	Kept int
	// Survived counts the writes of any outcome that were sent before a [Crash], and that an audit read or a final read
	// returned after it.
	Survived int
}

// A LostWrite is a write that a later read proves lost. The write was either acknowledged, or had an unknown outcome
// and was returned by an earlier read.
type LostWrite struct {
	Op    int64
	Key   string
	Text  string
	Brief string // the same explanation as Text, but with short names for the operations
	Read  int64  // the ID of the first read that missed the write; 0 if that read is not in the history
}

// Durability returns the acknowledged writes that the reads of the phases "audit" (after a crash or a failover) and
// "final" prove lost, unless such a read was stale; see [DurabilityResult.MayBeStale]. It cannot detect the loss of a
// write that is overwritten before such a read.
//
// Suppose that such a read r returns a base write b followed by appended elements. An acknowledged write w that is not
// part of this value, and that returned before r was called, must precede b. That is impossible if w was called after b
// returned, or after an operation that observed b returned, so w is lost. If the value has no base, it was built from
// the absent key, and w must precede a delete that left the key absent.
func Durability(ops []history.Op) DurabilityResult {
	res, _ := DurabilityContext(context.Background(), ops) // the only error is cancellation
	return res
}

// DurabilityContext is [Durability] with cancellation. Its only error is ctx's.
func DurabilityContext(ctx context.Context, ops []history.Op) (DurabilityResult, error) {
	var d durabilityCheck
	d.addAll(ctx, ops)
	if ctx.Err() != nil {
		return DurabilityResult{}, ctx.Err()
	}
	return d.result(), nil
}

// A durabilityCheck accumulates the durability results of keys, which can be added in any order.
type durabilityCheck struct {
	res DurabilityResult
	// unreadKeys have acknowledged writes but no final read. untraceableKeys have a final value that does not identify
	// its writes.
	unreadKeys, untraceableKeys keyList
	crashes                     []Crash
	staleReadsAllowed           bool
	// the IDs of up to maxListedLostWrites writes that a read after a crash or failover proves lost
	lostAfterCrash     map[int64]bool
	hasDurabilityReads bool            // set if the history has final reads, or reads of the phase "audit"
	lostKeys           map[string]bool // the keys with a lost write
	longestWait        time.Duration   // of the final reads that prove a loss

	replicas     *Replicas       // nil if only the history is known
	extraReads   map[string][]op // [Replicas.Reads] by key
	heldWrites   map[int64]bool  // the IDs of the writes in [DurabilityResult.Held]
	hasTwoCopies bool            // see [durabilityCheck.showsTwoCopies]
}

// addCounts adds one key's write counts to the result. It reports whether the key has reads that can prove a loss,
// which are those of the phases "audit" and "final".
func (d *durabilityCheck) addCounts(c writeCounter) bool {
	d.hasDurabilityReads = d.hasDurabilityReads || c.finalReads+c.auditReads > 0
	switch {
	case c.finalReads+c.auditReads == 0 && c.numAcked == c.numPreloaded:
		// Skip a key that was written only before the run (preloaded), since the final reads may cover just a sample of
		// such keys.
		return false
	case c.finalReads == 0 && c.numAcked > 0:
		d.unreadKeys.add(c.key)
	}
	d.res.Acknowledged += c.numAcked
	d.res.Kept += c.numReadBack
	d.res.Survived += c.numSurvivedCrash
	return c.finalReads+c.auditReads > 0
}

// addAll checks the keys in ops. ops must contain all operations of those keys.
func (d *durabilityCheck) addAll(ctx context.Context, ops []history.Op) {
	for _, k := range splitByKey(ops) {
		count := d.countWrites(k.ops)
		if ctx.Err() != nil || !d.addCounts(count) {
			continue
		}
		kept, w, _, _ := pruneUnknownWrites(k.ops)
		reported := map[int64]bool{}
		answers := d.answersAtEnd(k.key, kept)
		audits := 0
		for i := range kept {
			r := &kept[i]
			if !r.isDurabilityRead() || ctx.Err() != nil {
				continue
			}
			if r.Phase == history.Audit {
				audits++
				if audits > maxAuditReads && audits <= count.auditReads-maxAuditReads {
					continue
				}
			}
			lost, p, traceable := findLostWrites(r, kept, w)
			if !traceable && r.Phase == finalPhase && count.numAcked > 0 {
				d.untraceableKeys.add(k.key)
			}

			lost = d.dropHeldWrites(r, dropWritesReadLater(r, lost, kept, w), answers, kept, w)
			if r.Phase == finalPhase && len(lost) > 0 {
				d.hasTwoCopies = d.hasTwoCopies || d.showsTwoCopies(r, lost[len(lost)-1], kept)
			}
			d.recordLosses(lost, r, p, reported)
		}
	}
}

// dropWritesReadLater filters the writes that are missing from read r. Unless r is a final read, it removes the writes
// that a later read returned, and the writes that those may have replaced, because r was merely stale for them.
func dropWritesReadLater(r *op, lost []*op, ops []op, w *valueIndex) []*op {
	if r.Phase == finalPhase || len(lost) == 0 {
		return lost
	}
	found := map[string]bool{}
	for i := range ops {
		if o := &ops[i]; o.observesState() && o.Call > r.Return {
			for _, v := range w.parse(o.Result).parts {
				found[v] = true
			}
		}
	}
	wasReadLater := func(x *op) bool { return x.Value != nil && found[*x.Value] }

	replacedUntil := int64(math.MinInt64)
	for _, x := range lost {
		if wasReadLater(x) && x.Kind != history.Append {
			replacedUntil = max(replacedUntil, x.ret)
		}
	}
	return slices.DeleteFunc(lost, func(x *op) bool { return wasReadLater(x) || x.Call <= replacedUntil })
}

// addLongKey checks a key that is too long to load into memory. It loads only the writes whose values the reads of the
// phases "audit" and "final" returned, and compares the other writes with them in chunks of n operations.
func (d *durabilityCheck) addLongKey(ctx context.Context, key *history.Part, n int) {
	count := writeCounter{crashes: d.crashes}
	var finals, sources, atEnd keyHistory
	for o := range key.Ops() {
		x := op{Op: o}
		count.add(&x)
		if x.observesState() && (o.Phase == finalPhase || len(atEnd.ops) > 0) {
			atEnd.add(new(*o))
		}
		if x.isDurabilityRead() {
			finals.add(new(*o))
			if len(finals.ops) > maxAuditReads && finals.ops[0].Phase != finalPhase {
				finals.ops = finals.ops[1:]
			}
		}
	}
	if !d.addCounts(count) {
		return
	}
	answers := d.answersAtEnd(key.Key(), atEnd.ops)
	reads := slices.Concat(finals.ops, atEnd.ops, d.extraReads[key.Key()])
	for o := range key.Ops() {
		x := op{Op: o}
		contributesTo := func(r op) bool { return x.isDeleteToAbsent() || (r.Result != nil && mayBePartOf(o, *r.Result)) }
		if o.Outcome != history.Fail && x.mayWrite() && slices.ContainsFunc(reads, contributesTo) {
			sources.add(new(*o))
		}
	}
	w := newValueIndex(sources.ops)
	// A write with an unknown outcome took effect before the first read of its value returned.
	for o := range key.Ops() {
		extends := func(r op) bool { return r.Result != nil && strings.HasPrefix(*r.Result, *o.Result) }
		if !(&op{Op: o}).observesState() || o.Result == nil || !slices.ContainsFunc(finals.ops, extends) {
			continue
		}
		if p := w.parse(o.Result); p.parseCount == 1 {
			if i, only := w.soleWriter(p.parts[0]); only && !sources.ops[i].completed() {
				sources.ops[i].ret = min(sources.ops[i].ret, max(o.Return, sources.ops[i].Call))
			}
		}
	}
	for _, r := range finals.ops {
		if r.Phase == finalPhase && count.numAcked > 0 && w.parse(r.Result).parseCount != 1 {
			d.untraceableKeys.add(r.Key)
		}
	}
	isSource := func(x *op) bool { return slices.ContainsFunc(sources.ops, func(m op) bool { return m.Op == x.Op }) }
	for ops := range iterateChunks(key, n) {
		if ctx.Err() != nil {
			return
		}
		all := append(slices.Clip(sources.ops), splitByKey(ops)[0].ops...)
		reported := map[int64]bool{}
		for i := range finals.ops {
			lost, p, _ := findLostWrites(&finals.ops[i], all, w)
			lost = dropWritesReadLater(&finals.ops[i], lost, finals.ops, w)
			lost = d.dropHeldWrites(&finals.ops[i], lost, answers, all, w)
			d.recordLosses(slices.DeleteFunc(lost, isSource), &finals.ops[i], p, reported)
		}
	}
}

// mustSurvive reports whether a write that was acknowledged or read must be durable. A store that allows stale reads
// may show an unacknowledged write before it is.
func (d *durabilityCheck) mustSurvive(write *op) bool {
	return write.completed() || !d.staleReadsAllowed
}

// recordLosses adds to the result the writes that read r proves lost, except those that are already in reported. That
// map's value is true once a final read has confirmed the loss. p is the parsed value that r found.
func (d *durabilityCheck) recordLosses(lost []*op, r *op, p parsedValue, reported map[int64]bool) {
	for _, x := range lost {
		if !d.mustSurvive(x) {
			continue
		}

		wasConfirmed, wasReported := reported[x.ID]
		reported[x.ID] = wasConfirmed || (r.Phase == finalPhase && !d.replicas.isByOddNode(r.Op))
		if !wasReported {
			d.res.MayBeStale++
		}
		if reported[x.ID] && !wasConfirmed {
			d.res.MayBeStale--
		}
		if wasReported {
			continue
		}

		if d.lostAfterCrash == nil {
			d.lostAfterCrash = map[int64]bool{}
			d.lostKeys = map[string]bool{}
		}
		d.lostKeys[strings.Clone(x.Key)] = true
		if r.Phase == history.Audit && len(d.lostAfterCrash) < maxListedLostWrites {
			d.lostAfterCrash[x.ID] = true
		}
		d.longestWait = max(d.longestWait, payload.WaitOf(r.Op))
		if !x.completed() { // the write counts as acknowledged because a read returned it
			d.res.Acknowledged++
		}
		if d.res.Unlisted > 0 && x.Key >= d.res.Lost[maxListedLostWrites-1].Key {
			d.res.Unlisted++
		} else {
			d.res.Lost = append(d.res.Lost, describeLoss(x, r, p))
			if len(d.res.Lost) == 2*maxListedLostWrites {
				d.trimLostWrites()
			}
		}
	}
}

// trimLostWrites sorts the lost writes by key, keeps the first maxListedLostWrites, and counts the rest as unlisted.
func (d *durabilityCheck) trimLostWrites() {
	slices.SortStableFunc(d.res.Lost, func(a, b LostWrite) int { return strings.Compare(a.Key, b.Key) })
	if n := len(d.res.Lost); n > maxListedLostWrites {
		d.res.Lost = d.res.Lost[:maxListedLostWrites]
		d.res.Unlisted = d.res.Unlisted + n - maxListedLostWrites
	}
}

// isAnyLossConfirmed reports whether a final read has missed a write, and no sign shows that such reads were stale.
func (d *durabilityCheck) isAnyLossConfirmed() bool {
	return d.res.MayBeStale < len(d.res.Lost)+d.res.Unlisted && d.res.Held == 0 && !d.hasTwoCopies
}

func (d *durabilityCheck) result() DurabilityResult {
	d.trimLostWrites()
	res := d.res
	if !d.isAnyLossConfirmed() {
		res.MayBeStale = len(res.Lost) + res.Unlisted
	}

	res.Verdict = OK
	switch {
	case len(res.Lost) > 0:
		res.Verdict = Lost
	case res.Held > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("the final reads missed %d acknowledged writes that are not lost; on %s, %s", res.Held,
			res.HeldExample.Key, res.HeldExample)
	case d.unreadKeys.count > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("no final read of %d keys with acknowledged writes: %s", d.unreadKeys.count, d.unreadKeys)
	case d.untraceableKeys.count > 0:
		res.Verdict = Unknown
		res.Why = fmt.Sprintf("the final value of %d keys does not identify its writes: %s", d.untraceableKeys.count,
			d.untraceableKeys)
	}
	return res
}

// findLostWrites returns the applied writes that read r proves lost, and the parsed value that r found. traceable is
// false if that value does not identify its writes.
func findLostWrites(r *op, ops []op, w *valueIndex) (lost []*op, p parsedValue, traceable bool) {
	p = w.parse(r.Result)
	if p.parseCount != 1 {
		return nil, p, false
	}
	// baseWrittenBy is the time by which the put or delete that the value starts with had returned. A write that is
	// called later cannot precede that put or delete.
	baseWrittenBy := int64(math.MinInt64)
	switch {
	case p.hasBase:
		for _, i := range w.writers[p.parts[0]] {
			baseWrittenBy = max(baseWrittenBy, ops[i].ret)
		}
	case w.hasDeleteToAbsent:
		for i := range ops {
			if ops[i].isDeleteToAbsent() && ops[i].Call <= r.Return { // a later delete cannot explain what r found
				baseWrittenBy = max(baseWrittenBy, ops[i].ret)
			}
		}
	}
	inValue := make(map[string]bool, len(p.parts))
	for _, v := range p.parts {
		inValue[v] = true
	}
	for i := range ops {
		x := &ops[i]
		if !x.mayWrite() || x.ret >= r.Call || x.Call <= baseWrittenBy {
			continue
		}
		// A delete that explains an absent key was called by baseWrittenBy, so the test above has skipped it.
		if x.Value == nil || !inValue[*x.Value] {
			lost = append(lost, x)
		}
	}
	return lost, p, true
}

// describeLoss describes the loss of write x. Read r, whose parsed value is p, proves the loss.
func describeLoss(x, r *op, p parsedValue) LostWrite {
	why := "although nothing could have removed it"
	if p.hasBase && len(p.parts) == 1 {
		why = "an older value"
	} else if p.hasBase {
		why = fmt.Sprintf("which starts with the earlier write %s", quoteValue(&p.parts[0]))
	}
	if waited := payload.WaitOf(r.Op); waited > 0 {
		why += "; " + describeWait(waited)
	}

	known := "acknowledged"
	if !x.completed() {
		known = "returned by a read"
	}
	describe := func(t messageFormatter) string {
		write := t.opName(x)
		if x.Value != nil {
			write = quoteValue(x.Value) + " of " + write
		}
		return fmt.Sprintf("%s: %s was %s, but %s found %s, %s", x.Key, write, known, t.opName(r),
			quoteValue(r.Result), why)
	}
	return LostWrite{
		Op:    x.ID,
		Key:   x.Key,
		Text:  describe(messageFormatter{}),
		Brief: describe(messageFormatter{shortNames: true}),
		Read:  r.ID,
	}
}

func describeWait(d time.Duration) string {
	return fmt.Sprintf("brownout waited %v for missing writes to appear", d.Round(100*time.Millisecond))
}

// A keyList counts keys, and keeps the few that sort first for a message.
type keyList struct {
	count     int
	firstKeys []string
}

func (l *keyList) add(key string) {
	const maxNamed = 5
	i, _ := slices.BinarySearch(l.firstKeys, key)
	l.count, l.firstKeys = l.count+1, slices.Insert(l.firstKeys, i, key)[:min(l.count+1, maxNamed)]
}

func (l keyList) String() string {
	if l.count == len(l.firstKeys) {
		return fmt.Sprint(l.firstKeys)
	}
	return fmt.Sprintf("%v and %d more", l.firstKeys, l.count-len(l.firstKeys))
}
