package readback

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/quantity"
)

// maxListedLost limits the lost requests that a result lists.
const maxListedLost = 1000

// judgeDurability returns the evidence that an acknowledged request is lost, or else the reason why that is unknown.
// Both are "" if all effects are present.
func (c *Checker) judgeDurability(r *request) (lost, unknown string) {
	for i, e := range r.effects {
		unread := c.whyUnread(r, i)
		switch later := c.shared[effectID{r.id, &r.planned.Verify[i]}].takenBy; {
		case later != nil:
			return fmt.Sprintf("%s, but its id in %s was given to request %d at %s", r.describe(), e.Path, later.id,
				quantity.TimeOffset(later.last.ret)), ""
		case unread != "":
			unknown = cmp.Or(unknown, unread)
		case e.Count > 0:
			continue
		case c.mayBeRefusal(r):
			unknown = cmp.Or(unknown, fmt.Sprintf("%s %d: it is missing, but its reply differs from those to the test "+
				"writes, and may be a refusal (%s); set the request's success", r.planned.Name, r.id, r.last.reply.Quote))
		case e.lastFailed:
			unknown = cmp.Or(unknown, fmt.Sprintf("%s %d: %s", r.planned.Name, r.id, e.err))
		case e.waited > 0:
			return fmt.Sprintf("%s, but %s still returned %s at %s, after a wait of %s (raise verify.within if the "+
				"effect may take longer)", r.describe(), e.describeRead(), e.Seen, quantity.TimeOffset(e.readAt),
				quantity.Time(e.waited)), ""
		default:
			unknown = cmp.Or(unknown, fmt.Sprintf("%s %d: %s returned %s, but the application may still have been "+
				"catching up", r.planned.Name, r.id, e.describeRead(), e.Seen))
		}
	}
	return "", unknown
}

// mayBeLost reports whether a request without a clear acknowledgement is lost if its reply was one.
func (r *request) mayBeLost() bool {
	return r.doubtfulReply != "" && slices.ContainsFunc(r.effects, func(e effect) bool { return e.Count == 0 })
}

// checkDurable checks that all effects of every acknowledged request are present.
func (c *Checker) checkDurable() checker.Finding {
	d := &c.durability
	var lost, unknown tally
	var inUse int
	for _, r := range c.inOrder {
		if !r.last.acknowledged {
			if r.mayBeLost() {
				unknown.add(fmt.Sprintf("%s %d: it was not found, and got a %s; set the request's success",
					r.planned.Name, r.id, r.doubtfulReply))
			}
			continue
		}
		d.Acknowledged++
		switch whyLost, whyUnknown := c.judgeDurability(r); {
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
