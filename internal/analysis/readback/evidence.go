package readback

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// This file decides what the read-backs show about each request.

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
	return fmt.Sprintf("%s %d got HTTP %d from %s at %s", r.planned.Name, r.id, r.last.reply.Status, r.last.node, at)
}

const needsReply = "an attempt was not acknowledged, and verify needs its reply; read it back by {id} instead"

// whyUnread returns the reason why the read-backs of the request's effect i show nothing about this request, or "".
func (c *Checker) whyUnread(r *request, i int) string {
	e := r.effects[i]
	verify := &r.planned.Verify[i]
	control, findsAnything := c.foundControls[verify]
	s, isShared := c.shared[effectID{r.id, verify}]
	pathNamesRecord := verify.Body == "" // All queries may share one path, as in GraphQL.

	var why string
	switch {
	case !e.isRead && !r.last.acknowledged && verify.ReplyFields() != nil:
		why = needsReply
	case !e.isRead:
		why = cmp.Or(e.err, "it was not read back")
	case isShared && !s.isLatest:
		why = "other requests got the same id, so " + e.describeRead() + " does not identify it; " +
			"use a field of the reply that differs for each request"
	case pathNamesRecord && c.totalOf(r, i).Count != 1 && c.interference.by(e.Path) != "":
		why = fmt.Sprintf("the request %s may have changed %s; give the two requests different ids, as with a prefix "+
			"before {id}", c.interference.by(e.Path), e.Path)
	case findsAnything && e.Count > 0:
		why = fmt.Sprintf("verify also finds a request that was never sent (%s %s: %s)",
			verify.Method(), control.Path, control.Seen)
	default:
		return ""
	}
	return fmt.Sprintf("%s %d: %s", r.planned.Name, r.id, why)
}

// whyUncounted is like whyUnread, but also requires that the read-backs cover all nodes and all attempts.
func (c *Checker) whyUncounted(r *request, i int) string {
	e := &r.effects[i]
	switch unread := c.whyUnread(r, i); {
	case unread != "":
		return unread
	case len(e.byNode) < e.nodes:
		return fmt.Sprintf("%s %d: only %d of %d nodes answered (%s)", r.planned.Name, r.id, len(e.byNode), e.nodes,
			cmp.Or(e.err, "no time was left"))
	case r.attempts > 1 && !r.planned.Verify[i].AddressesOwnID():
		return fmt.Sprintf("%s %d: %s", r.planned.Name, r.id, needsReply)
	}
	return ""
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

// inferExisting finds the ids that were in use before the load, where the preflight could not. They are those of the
// first requests, for as long as each has met another record.
func (c *Checker) inferExisting() {
	isPastExisting := map[*plan.HTTPVerify]bool{}
	for _, r := range c.inOrder {
		for i, e := range r.effects {
			verify := &r.planned.Verify[i]
			metRecord := e.isUntested && e.Count > r.attempts
			if isPastExisting[verify] || !metRecord {
				isPastExisting[verify] = true
			} else {
				c.existing[effectID{r.id, verify}] = true
			}
		}
	}
}

// A wordingID identifies the replies to one kind of request that deviate from the preflight's in the same way.
type wordingID struct {
	planned *plan.HTTPRequest
	wording uint32
}

// findProvenWordings returns the wordings that are acknowledgements, because a request that got one took effect while
// the application was healthy. During a disruption and soon after it, a request may take effect and still be refused.
func (c *Checker) findProvenWordings() map[wordingID]bool {
	const finalRequests = 10
	proven := map[wordingID]bool{}
	for i, r := range c.inOrder {
		healthySince := int64(1) // the first election precedes the load
		if i >= len(c.inOrder)-finalRequests {
			healthySince = r.call
		}

		tookEffect := !slices.ContainsFunc(r.effects, func(e effect) bool { return e.Count == 0 })
		if tookEffect && !c.isDisrupted(healthySince, r.last.ret) {
			proven[wordingID{r.planned, r.last.reply.Wording}] = true
		}
	}
	return proven
}

// mayBeRefusal reports whether the words of a request's reply may say that it failed.
func (c *Checker) mayBeRefusal(r *request) bool {
	wording := r.last.reply.Wording
	return wording != 0 && !c.provenWordings[wordingID{r.planned, wording}]
}
