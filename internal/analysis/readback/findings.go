package readback

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/quantity"
)

// Limits of the requests that a finding lists.
const (
	maxListedLost       = 1000
	maxListedDuplicates = 5
)

// A tally counts requests, and keeps the explanation of the first.
type tally struct {
	n     int
	first string
}

func (t *tally) add(text string) {
	t.n++
	t.first = cmp.Or(t.first, text)
}

// describe describes a request and its outcome, as in "order 17 got HTTP 201 from web at 3.2s".
func (r *request) describe() string {
	at := quantity.TimeOffset(r.last.ret)
	if r.last.outcome != history.OK {
		return fmt.Sprintf("%s %d ended with an error at %s", r.planned.Name, r.id, at)
	}
	return fmt.Sprintf("%s %d got HTTP %d from %s at %s", r.planned.Name, r.id, r.last.status, r.last.node, at)
}

// whyUnread returns the reason why the read-backs of the request's effect i show nothing about this request, or "".
func (c *Checker) whyUnread(r *request, i int, shared map[effectID]sharedPath) string {
	e := r.effects[i]
	verify := &r.planned.Verify[i]
	control, findsAnything := c.foundControls[verify]
	s, isShared := shared[effectID{r.id, verify}]
	var why string
	switch {
	case !e.isRead:
		why = cmp.Or(e.err, "it was not read back")
	case isShared && !s.isLatest:
		why = "other requests got the same id, so GET " + e.Path + " does not identify it; " +
			"use a field of the reply that differs for each request"
	case e.Count != 1 && c.interference.by(e.Path) != "":
		why = fmt.Sprintf("the request %s may have changed %s; give the two requests different ids, as with a prefix "+
			"before {id}", c.interference.by(e.Path), e.Path)
	case findsAnything && e.Count > 0:
		why = fmt.Sprintf("verify also finds a request that was never sent (GET %s: %s)", control.Path, control.Seen)
	default:
		return ""
	}
	return fmt.Sprintf("%s %d: %s", r.planned.Name, r.id, why)
}

// judgeDurability returns the evidence that an acknowledged request is lost, or else the reason why that is unknown.
// Both are "" if all effects are present.
func (c *Checker) judgeDurability(r *request, shared map[effectID]sharedPath) (lost, unknown string) {
	for i, e := range r.effects {
		unread := c.whyUnread(r, i, shared)
		switch later := shared[effectID{r.id, &r.planned.Verify[i]}].takenBy; {
		case later != nil:
			return fmt.Sprintf("%s, but its id in %s was given to request %d at %s", r.describe(), e.Path, later.id,
				quantity.TimeOffset(later.last.ret)), ""
		case unread != "":
			unknown = cmp.Or(unknown, unread)
		case e.Count > 0:
		case e.waited > 0:
			return fmt.Sprintf("%s, but GET %s still returned %s at %s", r.describe(), e.Path, e.Seen,
				quantity.TimeOffset(e.readAt)), ""
		default:
			unknown = cmp.Or(unknown, fmt.Sprintf("%s %d: GET %s returned %s, but the application may still have been "+
				"catching up", r.planned.Name, r.id, e.Path, e.Seen))
		}
	}
	return "", unknown
}

// wasIDInUse reports whether an effect of the request was present before the load. Its read-backs then prove nothing.
func (c *Checker) wasIDInUse(r *request) bool {
	for i := range r.planned.Verify {
		if c.existing[effectID{r.id, &r.planned.Verify[i]}] {
			return true
		}
	}
	return false
}

// checkDurable checks that all effects of every acknowledged request are present.
func (c *Checker) checkDurable(shared map[effectID]sharedPath) checker.Finding {
	d := &c.durability
	var lost, unknown tally
	var inUse int
	for _, r := range c.inOrder {
		if !r.last.acknowledged {
			continue
		}
		d.Acknowledged++
		switch whyLost, whyUnknown := c.judgeDurability(r, shared); {
		case c.wasIDInUse(r):
			inUse++
		case whyLost != "":
			lost.add(whyLost)
			// A full list ends with the last lost request, whose time points to the fault.
			d.Lost = d.Lost[:min(len(d.Lost), maxListedLost-1)]
			d.Lost = append(d.Lost, checker.LostWrite{Op: r.last.id, Text: whyLost})
		case whyUnknown != "":
			unknown.add(whyUnknown)
		default:
			d.Kept++
			if slices.ContainsFunc(c.opt.Crashes, func(crash checker.Crash) bool { return r.call < crash.To }) {
				d.Survived++
			}
		}
	}
	d.Unlisted = lost.n - len(d.Lost)
	return c.durabilityFinding(lost, unknown, inUse)
}

// durabilityFinding sets the verdict of c.durability, and returns it as a finding. inUse is the number of acknowledged
// requests whose ids were in use before the load.
func (c *Checker) durabilityFinding(lost, unknown tally, inUse int) checker.Finding {
	d := &c.durability
	acknowledged := quantity.Plural(d.Acknowledged, "acknowledged write")
	f := checker.Finding{Name: checker.Durable, Main: true}
	f.Evidence = checker.Evidence{N: d.Kept, Unit: "writes read back"}
	switch {
	case lost.n > 0:
		d.Verdict = checker.Lost
		d.Why = fmt.Sprint(lost.n, " lost")
		f.Verdict = checker.Illegal
		f.Why = fmt.Sprintf("of %s, %s: %s", acknowledged, d.Why, lost.first)
		if d.Kept == 0 {
			f.Hint = "no write was found, although verify found a test write before the load"
			f.Why += "; " + f.Hint
		}
		f.Conflicts = []checker.Conflict{{Label: "lost write", Ops: []int64{d.Lost[0].Op}, Text: lost.first}}
		return f
	case unknown.n > 0:
		d.Verdict = checker.Unknown
		d.Why = fmt.Sprintf("%d of %s could not be verified, such as %s", unknown.n, acknowledged, unknown.first)
		f.Verdict = checker.Unknown
		f.Why = "durability undecided: " + d.Why
		return f
	}
	d.Verdict = checker.OK
	f.Verdict = checker.OK
	if inUse > 0 {
		f.Note = fmt.Sprintf("%d skipped, whose ids were in use before the load", inUse)
	}
	f.Why = f.WithNote(quantity.Plural(d.Kept, "acknowledged write") + " kept")
	switch {
	case d.Acknowledged == 0:
		return f.RequireEvidence("no request with verify was acknowledged")
	case d.Kept == 0:
		return f.RequireEvidence("every id was in use before the load; put a prefix before {id}")
	case len(c.opt.Crashes) > 0 && d.Survived == 0:
		f.Evidence.N = 0
		f.Main = false
	}
	return f.RequireEvidence("no write was acknowledged before the crash or failover; lengthen timeline.baseline")
}

// allowedCount returns how often the request may have taken effect. Each retry of the load may add an effect, unless
// the request has an idempotency key.
func (r *request) allowedCount() int64 {
	if r.planned.HasIdempotencyKey() {
		return 1
	}
	return r.attempts
}

// checkAtMostOnce checks that no request took effect more often than the load sent it.
func (c *Checker) checkAtMostOnce(shared map[effectID]sharedPath) checker.Finding {
	f := checker.Finding{Name: AtMostOnce, Verdict: checker.OK, Evidence: checker.Evidence{Unit: "requests counted"}}
	if !c.opt.Load.CountsEffects() {
		return checker.Finding{Name: AtMostOnce, Verdict: checker.NotChecked, Why: "no verify has a count"}
	}
	var duplicates, unknown tally
	var retried int
	for _, r := range c.inOrder {
		var highest effect
		var unread string
		for i, e := range r.effects {
			switch why := c.whyUnread(r, i, shared); {
			case r.planned.Verify[i].Count == "" || c.wasIDInUse(r):
			case why == "" && e.Count > highest.Count:
				highest = e
			case r.last.acknowledged || e.err != "": // Other requests are read back only if that is possible.
				unread = cmp.Or(unread, why)
			}
		}
		switch {
		case highest.Count > r.allowedCount():
			conflict := r.duplicateConflict(highest)
			duplicates.add(conflict.Text)
			if duplicates.n <= maxListedDuplicates {
				f.Conflicts = append(f.Conflicts, conflict)
			}
		case unread != "":
			unknown.add(unread)
		case highest.Count > 1:
			retried++
		}
		if highest.Count > 0 {
			f.Evidence.N++
		}
	}
	switch {
	case duplicates.n > 0:
		f.Verdict = checker.Illegal
		requests := quantity.Plural(f.Evidence.N, "request")
		f.Tally = fmt.Sprintf("%d of %s took effect more than once", duplicates.n, requests)
		f.Why = f.Tally + ": " + duplicates.first
		if duplicates.n == f.Evidence.N && duplicates.n > 1 {
			f.Hint = "all did, so check that count is 1 for a request that took effect once"
			f.Why += "; " + f.Hint
		}
	case unknown.n > 0:
		f.Verdict = checker.Unknown
		f.Why = fmt.Sprintf("%s could not be counted, such as %s", quantity.Plural(unknown.n, "request"), unknown.first)
	case retried > 0:
		f.Note = fmt.Sprintf("the load's own retries repeated %d more, which have no idempotency key", retried)
		fallthrough
	default:
		f.Why = f.WithNote(quantity.Plural(f.Evidence.N-retried, "request") + " took effect once")
	}
	return f.RequireEvidence("no request took effect")
}

// duplicateConflict returns the conflict of a request whose effect e is present too often.
func (r *request) duplicateConflict(e effect) checker.Conflict {
	sent := "once"
	if r.attempts > 1 {
		sent = fmt.Sprint(r.attempts, " times")
	}
	if r.attempts > 1 && r.planned.HasIdempotencyKey() {
		sent += " with one idempotency key"
	}
	read := fmt.Sprintf("GET %s returned %s", e.Path, e.Seen)
	return checker.Conflict{
		Label: "duplicate effect", Ops: []int64{r.last.id, e.readID}, At: r.last.ret,
		Text: fmt.Sprintf("%s %d was sent %s, but %s", r.planned.Name, r.id, sent, read),
		Steps: []checker.Step{
			{Op: r.last.id, At: r.last.ret, Text: r.describe()},
			{Op: e.readID, At: e.readAt, Text: read},
		},
	}
}
