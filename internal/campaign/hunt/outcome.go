package hunt

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/turns"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Property is a class of guarantees that a store can violate.
type Property string

// Properties.
const (
	Safety   Property = "safety"   // the history is linearizable, no acknowledged write is lost, replicas are equal
	Liveness Property = "liveness" // the store responds and all nodes catch up after the faults end
	Uptime   Property = "uptime"   // no process crashes
)

// An Outcome is a hunt's view of a run. It is unknown if none of Kept, Broken and Stuck is set.
type Outcome struct {
	Kept   bool
	Broken Property
	Stuck  bool   // whether the store or a node did not recover
	Kind   string // short name of the violation
	Why    string
	At     int64 // time of the run at which it was observed, in ns

	Guarantee run.Breach // the store's documented guarantee, for a Safety violation

	// Excused is set for an unknown outcome in which the store did not recover, but the host may be the cause.
	Excused  bool
	LostFrom int64 // when the first lost write was acknowledged; 0 if none is known

	EndedEarly string // why a run without a violation stopped injecting plans
}

// Known reports whether the run has a verdict.
func (o Outcome) Known() bool { return o.Kept || o.Stuck || o.Broken != "" }

// Unrecovered reports whether the run failed only because the store did not recover.
func (o Outcome) Unrecovered() bool { return o.Stuck || o.Broken == Liveness }

// Finding returns the violation of the run in dir, found after some search time and a number of plans.
func (o Outcome) Finding(dir string, after time.Duration, plans int) Finding {
	return Finding{
		Property: o.Broken, Kind: o.Kind, Why: o.Why, Run: dir, Guarantee: o.Guarantee,
		After: int64(after), Plans: plans,
	}
}

// atEnd is the time of what shows only when a run is over.
const atEnd = math.MaxInt64

// OutcomeOf classifies a run of the case. It ignores whether the faults reached their requested intensity.
func (c Case) OutcomeOf(res run.Result, events []run.Event) Outcome {
	if c.wiping() && !c.wipedInTime(events) {
		return Outcome{Why: "the nodes' disks were emptied too late, after the load had begun"}
	}
	res, events = withoutFailStop(res, events)
	stall := time.Duration(res.Progress.End - res.Progress.Start)
	if res.Reason == run.Hang && stall < c.Recover {
		res = rejudged(res, events)
	}
	o := Outcome{Kind: kindOf(res.Reason), Why: res.Why, At: atEnd}
	if res.Guarantee != nil {
		o.Guarantee = *res.Guarantee
	}
	if losses := res.Durability.Losses; len(losses) > 0 {
		o.LostFrom = losses[0].First
	}
	when := func(is func(run.Event) bool) int64 {
		if i := slices.IndexFunc(events, is); i >= 0 {
			return events[i].T
		}
		return atEnd
	}
	wentDown := downForGood(events, c.quiet())
	oomKill := killedByPressure(events)
	// This is more than a plan and the time to come back from it. No write for so long is no hang to
	// the judge if a node was not ready meanwhile, or a fault was not seen to be gone.
	longestStall := 2*longest + c.quiet()
	safe := c.safe(res)
	// A check command may fail because the testbed did.
	disturbed := slices.Contains([]run.Reason{run.TestbedBroken, run.WasInterrupted, run.DiskFull, run.FileLimit},
		res.Reason)
	failed := slices.IndexFunc(res.Checks, func(c run.Check) bool {
		return c.Verdict == run.Violation || c.Verdict == run.Fail && !disturbed
	})
	// The judge saw a store that did not recover, but the host or a fault that is still active may be why.
	excused := res.Verdict == run.Inconclusive && slices.ContainsFunc(events, storeFailed)
	switch v := res.Consistency.Violations; {
	case res.Reason == run.TestbedBroken && strings.Contains(res.Why, run.CrashFile): // its checks prove nothing
	case res.Verdict == run.Violation && len(v) > 0:
		o.Broken = Safety
		o.Kind = v[0].Label
		if v[0].At > 0 {
			o.At = v[0].At
		}
	case failed >= 0:
		check := res.Checks[failed]
		o.Broken = Safety
		o.Kind = check.Name
		o.Why = check.Why
		if len(check.Violations) > 0 {
			o.Kind = check.Violations[0].Label
			o.At = firstViolation(res.Checks)
		}
	case res.Verdict == run.Violation:
		o.Broken, o.At = Safety, when(func(e run.Event) bool { return e.Type == run.ReplicaState })
	case oomKill >= 0: // nothing starts that node again, so only what clients saw can be judged
		killed := events[oomKill]
		o.Kept = safe
		o.At = killed.T
		o.Why = fmt.Sprintf("%s ran out of memory under memory.pressure and was killed at %s", killed.Node, quantity.At(killed.T))
		if safe {
			o.EndedEarly = o.Why
		}
	case res.Verdict == run.Fail && res.Reason == run.Hang:
		o.Broken = Liveness
		o.At = res.Progress.Start
	case res.Verdict == run.Fail && res.Reason == run.NodeEnded:
		o.Broken, o.At = Uptime, when(exitedUnexpectedly)
	case res.Reason == run.MemoryExceeded:
		o.Broken = Uptime
		o.At = when(func(e run.Event) bool { return e.Type == run.NodeOOM })
	case res.Reason == run.NeverReady, res.Reason == run.ClientBroken:
	case excused:
		o.Excused = !disturbed && Begun(events) != nil
	case wentDown >= 0:
		gone := events[wentDown]
		o.Stuck, o.At, o.Why = true, gone.T, fmt.Sprintf("%s went down at %s and never became ready again",
			gone.Node, quantity.At(gone.T))
	case res.Reason == run.NotRecovered:
		o.Broken = Liveness
		o.Kind = "node stays behind"
		if run.Rivals(res.FailedNodes) != nil {
			o.Kind = "several leaders"
		} else if res.Load.HTTP && strings.Contains(res.Why, " serves no ") {
			o.Kind = "request keeps failing"
		}
	case !c.Load.Adjustable && res.Progress.Verdict == "stalled": // the user's tool may be what is stuck
		o.Kept = safe && stall-heldDown(events, res.Progress) <= longestStall
	case res.Reason == run.ToolBroken:
	case res.Load.HTTP && res.Progress.Verdict == "stalled": // the scenario's request may be wrong
	case res.Progress.Verdict == "stalled" && stall-heldDown(events, res.Progress) > longestStall:
		o.Stuck = true
		o.At = res.Progress.Start + int64(heldDown(events, res.Progress)) // a stall begins just before its crash
		o.Why = res.Progress.Why
	case res.Reason == run.TestbedBroken, res.Reason == run.NothingSeen: // a history that was lost has no conflicts either
	default:
		o.Kept = safe
	}
	if late := when(func(e run.Event) bool { return e.Type == run.NodesNotBack }); late < o.At { // no plan followed
		o.At = late
		if o.Kept && o.EndedEarly == "" {
			o.EndedEarly = fmt.Sprintf("the nodes did not recover within %s; if that is normal for this store, "+
				"raise --recover", quantity.Duration(c.recoveryTimeout()))
		}
	}
	if taken := takenByOthers(events, o.At, c.quiet()); (o.Broken == Liveness || o.Stuck) && taken > maxForeignCPU {
		return Outcome{At: o.At, Excused: Begun(events) != nil, Why: fmt.Sprintf(
			"other processes used %.0f %% of the host's CPU time, which may be the cause: %s", 100*taken, o.Why)}
	}
	return o
}

func kindOf(r run.Reason) string { return strings.ReplaceAll(string(r), "_", " ") }

// safe reports whether a run has the evidence that its load can give, and every check was decided without a violation.
func (c Case) safe(res run.Result) bool {
	passed := false
	for _, check := range res.Checks {
		if check.Verdict != run.Pass && check.Verdict != run.NotChecked {
			return false
		}
		passed = passed || check.Verdict == run.Pass
	}
	switch expected := c.expected(); {
	case slices.Contains(expected, Linearizable), slices.Contains(expected, Durable):
		waived := !slices.Contains(expected, Linearizable) && res.Consistency.Verdict == run.NotChecked
		return (res.Consistency.Verdict == "ok" || waived) && res.Durability.Verdict == "ok"
	case c.Load.Keyed:
		return passed
	}
	// Without a history to check, the run must have served requests and reached its end.
	unfinished := []run.Reason{
		run.WasInterrupted, run.SetupFailed, run.DiskFull, run.FileLimit, run.HostPolicy, run.RequestFailing,
	}
	served := slices.ContainsFunc(res.Phases, func(p run.Phase) bool { return p.Ops["all"].OK > 0 })
	return served && !slices.Contains(unfinished, res.Reason)
}

// rejudged removes the reason from a result, such as a hang shorter than the time to recover. A result has only one
// reason, so it checks the events for a crash or a testbed failure and reports that instead.
func rejudged(res run.Result, events []run.Event) run.Result {
	res.Verdict = run.Inconclusive
	res.Reason = ""
	for _, e := range events {
		switch {
		case e.Type == run.TestbedFailed:
			res.Reason = run.TestbedBroken
			res.Why = "the testbed failed: " + Headline(e.Text)
			return res
		case exitedUnexpectedly(e):
			if d, err := run.Unpack[run.ExitData](e); err == nil && d.Crashed() {
				res.Verdict = run.Fail
			}
			res.Reason = run.NodeEnded
			res.Why = fmt.Sprintf("%s exited unexpectedly at %s: %s",
				e.Node, quantity.At(e.T), Headline(e.Text))
			return res
		}
	}
	if res.HiddenReason == run.NotRecovered {
		res.Verdict = run.Fail
		res.Reason = run.NotRecovered
		res.Why = res.Warnings[0]
	}
	return res
}

func storeFailed(e run.Event) bool { return e.Type == run.StoreFailed }

// Headline returns the first line of a message, without a last clause that introduces a quoted log.
func Headline(text string) string {
	text, _, _ = strings.Cut(text, "\n")
	if i := strings.LastIndex(text, "; "); i >= 0 && strings.HasSuffix(text, ":") {
		return text[:i]
	}
	return text
}

// maxForeignCPU is the share of the host's CPU time that others may have while a store has to come back.
const maxForeignCPU = 0.75

// takenByOthers returns that share for the quiet time from at on, or for the last one of the load.
func takenByOthers(events []run.Event, at int64, quiet time.Duration) float64 {
	others, _ := turns.ReadOthers(events) // their data were checked when they were read
	if len(others) == 0 {
		return 0
	}
	at = min(at, others[len(others)-1].End-int64(quiet))
	return others.Share(at, at+int64(quiet))
}

func exitedUnexpectedly(e run.Event) bool {
	if e.Type != run.NodeExited {
		return false
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && !d.Expected
}

// killedByPressure returns the index of the first unexpected exit if it is an out-of-memory kill
// of a node under memory.pressure, and -1 otherwise. The fault causes such a kill, not the store.
func killedByPressure(events []run.Event) int {
	i := slices.IndexFunc(events, exitedUnexpectedly)
	if i < 0 || !strings.Contains(events[i].Text, run.OutOfMemory) {
		return -1
	}
	// Times are compared, not the order: the kill can be recorded before the fault fired or after it was healed.
	pressure := func(e run.Event) bool {
		return e.Type == run.FaultFired && e.Kind == "memory.pressure" && slices.Contains(e.Nodes, events[i].Node) &&
			time.Duration(events[i].T-e.T).Abs() < longest+MinRecover+checkTime
	}
	if !slices.ContainsFunc(events, pressure) {
		return -1
	}
	return i
}

// downForGood returns the first exit of a node under load after which it was not ready again, though
// the run left it the time; -1 if there is none.
func downForGood(events []run.Event, quiet time.Duration) int {
	for i, e := range events {
		ready := func(o run.Event) bool { return o.Type == run.NodeReady && o.Node == e.Node }
		hadTime := func(o run.Event) bool { return o.Type == run.RunEnded && time.Duration(o.T-e.T) > longest+quiet }
		if e.Type == run.NodeExited && e.T > 0 && !slices.ContainsFunc(events[i:], ready) &&
			slices.ContainsFunc(events[i:], hadTime) && !leftCluster(events, e.Node) {
			return i
		}
	}
	return -1
}

// heldDown returns the part of a stall until the testbed last started a node. A node that exits after a failed call
// stays down until the plan's next restart, and a crash in a recovery makes the recovery begin again.
func heldDown(events []run.Event, stall run.Progress) (held time.Duration) {
	for _, e := range events {
		if e.Type == run.TrialStarted && time.Duration(e.T-stall.Start) > MinRecover {
			break // the store was to recover before this trial
		}
		if e.Type == run.NodeStarted && e.T <= stall.End {
			held = max(held, time.Duration(e.T-stall.Start))
		}
	}
	return held
}

// firstViolation returns the time of the earliest violation of any check. A loss shows only in the final reads, but
// another check may date it.
func firstViolation(checks []run.Check) int64 {
	first := int64(atEnd)
	for _, c := range checks {
		for _, v := range c.Violations {
			if v.At > 0 {
				first = min(first, v.At)
			}
		}
	}
	return first
}
