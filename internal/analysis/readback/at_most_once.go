package readback

import (
	"cmp"
	"fmt"

	"brownout/checker"
	"brownout/internal/quantity"
)

// maxListedDuplicates limits the duplicates that a finding lists.
const maxListedDuplicates = 5

// allowedCount returns how often the request may have taken effect. Each retry of the load may add an effect, unless
// the request has an idempotency key.
func (r *request) allowedCount() int64 {
	if r.planned.HasIdempotencyKey() {
		return 1
	}
	return r.attempts
}

// countEffects returns the highest count of any of a request's effects, and the reason why it may be too low, or "".
func (c *Checker) countEffects(r *request) (highest reading, doubt string) {
	if r.attempts == 0 || c.wasIDInUse(r) {
		return highest, ""
	}

	for i, v := range r.planned.Verify {
		if v.Count == "" {
			continue
		}
		doubt = cmp.Or(doubt, c.whyUncounted(r, i))
		if total := c.totalOf(r, i); c.whyUnread(r, i) == "" && total.Count > highest.Count {
			highest = total
		}
	}
	return highest, doubt
}

// checkAtMostOnce checks that no request took effect more often than the load sent it.
func (c *Checker) checkAtMostOnce() checker.Finding {
	f := checker.Finding{Name: AtMostOnce, Verdict: checker.OK, Evidence: checker.Evidence{Unit: "requests counted"}}
	if !c.opt.Load.CountsEffects() {
		return checker.Finding{Name: AtMostOnce, Verdict: checker.NotChecked, Why: "no verify has a count"}
	}

	var duplicates, unknown tally
	var retried int
	for _, r := range c.inOrder {
		highest, unread := c.countEffects(r)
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
func (r *request) duplicateConflict(e reading) checker.Conflict {
	sent := "once"
	if r.attempts > 1 {
		sent = fmt.Sprint(r.attempts, " times")
	}
	if r.attempts > 1 && r.planned.HasIdempotencyKey() {
		sent += " with one idempotency key"
	}
	read := fmt.Sprintf("%s returned %s", e.describeRead(), e.Seen)
	return checker.Conflict{
		Label: "duplicate effect", Ops: []int64{r.last.id, e.readID}, At: r.last.ret,
		Text: fmt.Sprintf("%s %d was sent %s, but %s", r.planned.Name, r.id, sent, read),
		Steps: []checker.Step{
			{Op: r.last.id, At: r.last.ret, Text: r.describe()},
			{Op: e.readID, At: e.readAt, Text: read},
		},
	}
}
