package judge

import (
	"fmt"
	"strings"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// clientCrashes summarizes the operations, of any phase, on which the client itself failed: the user's client program
// exited or violated its protocol, or a built-in client could not represent the store's reply.
type clientCrashes struct {
	count     int
	firstAt   int64 // return time of the first failed operation
	firstText string
	firstKind history.ClientFailure // kind of the first failure
}

func (c *clientCrashes) add(o *history.Op) {
	if !o.ClientFailure().Certain() {
		return
	}
	c.count++
	if c.count == 1 || o.Return < c.firstAt {
		c.firstAt = o.Return
		c.firstKind = o.ClientFailure()
		c.firstText = fmt.Sprintf("%s; the request was %s %s at %s", o.Error, o.Kind, o.Key,
			quantity.TimeOffset(o.Call))
	}
}

// findClientCrash returns a finding that describes the crashes of the client program, if any. invalidatesRun is true if
// the program crashed while the store was healthy. A program that crashes only on the errors that a fault causes is
// restarted, so the run can still pass.
func (rec *record) findClientCrash() (f finding, invalidatesRun bool) {
	if c := rec.history.clientCrashes; c.count > 0 {
		why := fmt.Sprintf("%s (%d of %d requests ended that way)", c.firstText, c.count, rec.history.numOps)
		return finding{reasonForClientFailure(c.firstKind), why}, c.firstAt < rec.firstDisruptionTime()
	}
	for _, t := range []run.EventType{run.TestbedFailed, run.RunEnded} {
		e, _ := rec.lastEvent(t)
		if kind := history.ClientFailureOf(e.Text); kind.Certain() {
			text := e.Text[strings.Index(e.Text, string(kind)):]
			return finding{reasonForClientFailure(kind), run.FirstLine(text) + "; the run ended early"}, true
		}
	}
	return finding{}, false
}

func reasonForClientFailure(f history.ClientFailure) run.Reason {
	if f == history.ReplyUnreadable {
		return run.ReplyUnreadable
	}
	return run.ClientBroken
}

// clientFailedMostWrites reports whether the client failed on at least half of the writes in p, a period without
// acknowledged writes.
func (rec *record) clientFailedMostWrites(p run.Progress) bool {
	n := 0
	for o := range rec.opsDuring(p.Start, p.End) {
		if !o.Kind.IsRead() && o.ClientFailure().Certain() {
			n++
		}
	}
	return 2*n >= p.Tried
}
