package callers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// proxyCatchUpTime is how long after a stall a proxy may take to notice that a caller has given up.
	proxyCatchUpTime = 500 * time.Millisecond
	// exitEventDelay is how long after a process has closed its connections its exit may be recorded.
	exitEventDelay = int64(500 * time.Millisecond)
	// timeoutJitter is the factor by which two waits under the same timeout may differ.
	timeoutJitter = 1.2
)

// JudgeCallTimeouts decides whether all callers gave up on their dropped replies within the limit.
func JudgeCallTimeouts(rec *record.Record, faults []run.Fault, limit time.Duration) run.Expectation {
	waits := rec.Testbed.Waits
	switch {
	case waits == nil:
		return LacksEvidence("the run ended before its callers were checked")
	case len(waits.Longest) == 0:
		return LacksEvidence("no node waited for a dropped reply; add a lose_reply fault with mode: drop")
	}

	var longest int64
	doubt := ""
	for _, w := range waits.Longest {
		if w.Until-w.Since < int64(limit) {
			timeout, why := observedTimeout(rec, faults, w)
			longest = max(longest, timeout)
			doubt = cmp.Or(doubt, why)
			continue
		}
		e := judgeLongWait(rec, faults, w)
		if e.Verdict == run.Fail {
			return e
		}
		doubt = cmp.Or(doubt, e.Why)
	}

	if doubt != "" {
		return LacksEvidence(doubt)
	}
	return run.Expectation{Verdict: run.Pass, Why: "the longest wait was " + quantity.Time(longest)}
}

// judgeLongWait decides whether the caller is to blame for a wait beyond the limit.
func judgeLongWait(rec *record.Record, faults []run.Fault, w run.Wait) run.Expectation {
	why := fmt.Sprintf("%s waited at least %s for a dropped reply to %s, without closing its connection or stream",
		w.From, quantity.Time(w.Until-w.Since), w.Describe())
	if i := slices.IndexFunc(faults, func(f run.Fault) bool { return mayHideGivingUp(f, w) }); i >= 0 {
		return LacksEvidence(fmt.Sprintf("%s, but %s %s may be the cause", why, faults[i].ID, faults[i].Kind))
	}

	lastMoments := run.Span{Start: w.Until - int64(proxyCatchUpTime), End: w.Until}
	if interference.New(progress.ProxyStalls(rec), interference.Load{}).LostTime(lastMoments) > 0 {
		return LacksEvidence(why + ", but brownout's proxy stalled at the end of that time")
	}
	return run.Expectation{Verdict: run.Fail, Why: why, Since: w.Since}
}

// observedTimeout returns the longest wait for a call that the caller chose to end. It returns a doubt instead if there
// is none, or if another wait had already outlasted it when something else ended that wait.
func observedTimeout(rec *record.Record, faults []run.Fault, w run.Wait) (timeout int64, doubt string) {
	interruptions := interruptionsOf(rec, faults, w)
	firstDuring := func(wait run.Span) int {
		return slices.IndexFunc(interruptions, func(i interruption) bool { return i.Touches(wait) })
	}

	longest := run.Span{Start: w.Since, End: w.Until}
	undisturbed := longest.Length()
	cause := "its connection was ended from the callee's side"
	if i := firstDuring(longest); i >= 0 {
		undisturbed = interruptions[i].Start - longest.Start
		cause = interruptions[i].name + " may have ended the wait"
	} else if !w.CutShort {
		return longest.Length(), ""
	}

	for _, wait := range w.Shorter {
		if firstDuring(wait) < 0 && float64(wait.Length())*timeoutJitter >= float64(undisturbed) {
			return wait.Length(), ""
		}
	}
	return 0, fmt.Sprintf("%s waited %s for a dropped reply to %s, but %s, so its timeout is unknown; "+
		"leave more time between the faults", w.From, quantity.Time(longest.Length()), w.Describe(), cause)
}

// An interruption is a period in which a caller's connection may have ended without a decision of the caller.
type interruption struct {
	run.Span
	name string
}

// interruptionsOf returns the interruptions of a call, in the order in which they began.
func interruptionsOf(rec *record.Record, faults []run.Fault, w run.Wait) (found []interruption) {
	for _, f := range faults {
		if mayEndConnection(f, w) {
			found = append(found, interruption{run.Span{Start: f.Start, End: f.End}, f.ID + " " + f.Kind})
		}
	}

	// A process that an action stops gracefully may cancel its calls long before it exits.
	stoppingSince := record.AllTime.End
	for _, e := range rec.Events {
		switch {
		case e.Type == run.ActionStarted && plan.EffectsOf(e.Kind, nil).Any(plan.EndsProcess):
			stoppingSince = e.T
		case e.Type == run.ActionEnded && plan.EffectsOf(e.Kind, nil).Any(plan.EndsProcess):
			stoppingSince = record.AllTime.End
		case e.Type == run.NodeExited && e.Node == w.From:
			exit := run.Span{Start: min(stoppingSince, e.T-exitEventDelay), End: e.T}
			found = append(found, interruption{exit, "its own exit"})
		}
	}

	slices.SortStableFunc(found, func(a, b interruption) int { return cmp.Compare(a.Start, b.Start) })
	return found
}

// mayEndConnection reports whether a fault may end the connection of a call at any time while it is active. A kill does
// so only at one moment, which an exit event or the proxy records.
func mayEndConnection(f run.Fault, w run.Wait) bool {
	const ending = plan.EndsProcess | plan.DropsConnections | plan.ResetsConnections
	if !plan.EffectsOf(f.Kind, f.Requested).Any(ending) || plan.OnlyKills(f.Kind, f.Requested) {
		return false
	}

	site := f.Site()
	isEndpoint := func(node string) bool { return node == w.From || node == w.To }
	carriesCall := func(l run.Link) bool { return isEndpoint(l.From) && isEndpoint(l.To) }
	return slices.ContainsFunc(site.Nodes, isEndpoint) || slices.ContainsFunc(site.Links, carriesCall)
}

// mayHideGivingUp reports whether a fault may have stalled a waiting caller, or kept the end of its connection from
// reaching the callee. The kernel closes the connections of a killed process.
func mayHideGivingUp(f run.Fault, w run.Wait) bool {
	overlaps := f.End >= w.Since && f.Start <= w.Until
	return overlaps && !plan.IsRequestFault(f.Kind) && !plan.OnlyKills(f.Kind, f.Requested)
}
