package search

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Property is a class of guarantees that a store can violate.
type Property string

// The properties that a search tests.
const (
	Safety    Property = "safety"    // the history is linearizable, no acknowledged write is lost, replicas are equal
	Liveness  Property = "liveness"  // the store responds and all nodes catch up after the faults end
	Uptime    Property = "uptime"    // no process crashes
	Restraint Property = "restraint" // a caller limits its waits and its retries
)

// An Outcome is a search's classification of a run. The outcome is unknown if none of Kept, Broken and Stuck is set.
type Outcome struct {
	// Kept is set if the run upheld all guarantees.
	Kept bool
	// Broken is the property that the run violated, or "" if it violated none.
	Broken Property
	Stuck  bool   // whether the store or a node did not recover
	Kind   string // short name of the violation
	// IsLabelled is set if Kind is the label of an anomaly from a workload's own check.
	IsLabelled bool
	Why        string
	Brief      string // a shorter form of Why; may be empty
	At         int64  // when the violation was observed, in ns of run time

	IsProof bool // see [Finding.IsProof]
	Story   *run.Story

	StuckReplica string // see [Finding.StuckReplica]

	Guarantee run.Breach // the store's documented guarantee, for a Safety violation

	// WasFollowerAway is set if the store stalled while only one follower was away.
	WasFollowerAway bool

	// Excused is set if the store did not recover, but a busy host may be the cause. The outcome is then unknown.
	Excused  bool
	LostFrom int64 // when the first lost write was acknowledged, in ns of run time; 0 if no lost write is known
	// LostUntil is when the last lost request of an HTTP load was acknowledged, in ns of run time; otherwise it is 0.
	LostUntil int64

	// ExitedUnderTracer is set if a node exited, and brownout's tracer may be the cause. The outcome is then unknown.
	ExitedUnderTracer bool
	// NeverReady is set if the store failed to start. No plan was tested, so the outcome is unknown.
	NeverReady bool

	EndedEarly string // why a run without a violation stopped injecting plans
}

// HasVerdict reports whether the run has a verdict.
func (o Outcome) HasVerdict() bool { return o.Kept || o.Stuck || o.Broken != "" }

// FailedToRecover reports whether the run failed only because the store did not recover.
func (o Outcome) FailedToRecover() bool { return o.Stuck || o.Broken == Liveness }

// Finding returns the violation of the run in dir as a finding. searchTime and plans are the search time and the number
// of plans so far.
func (o Outcome) Finding(dir string, searchTime time.Duration, plans int) Finding {
	return Finding{
		Property: o.Broken, Kind: o.Kind, IsLabelled: o.IsLabelled, Why: o.Why, Brief: o.Brief, Run: dir, Guarantee: o.Guarantee,
		After: int64(searchTime), Plans: plans,
		IsProof: o.IsProof,
		Story:   o.Story,

		StuckReplica: o.StuckReplica,
	}
}

// AtEnd is the timestamp of a result that is known only once the run is over.
const AtEnd = math.MaxInt64

// OutcomeOf converts a run's verdict into an outcome. [Outcome.Broken] and [Outcome.Stuck] are set only for the
// verdicts Fail and Violation.
//
// An inconclusive run counts as upholding all guarantees if its checks had enough evidence. An unverified fault does
// not matter here, because such a fault is already left out of the coverage. The exception is a fault between
// replicas that formed no cluster.
func (c Case) OutcomeOf(res run.Result, events []run.Event) Outcome {
	if c.startsWithWipe() && !c.wasWipedInTime(events) {
		return Outcome{Why: "the nodes' disks were emptied too late, after the load had begun"}
	}
	o := Outcome{Kind: findingKindOf(res.Reason), Why: res.Why, At: AtEnd, Story: res.Story}
	o.WasFollowerAway = res.Progress.FollowerAway != ""
	if res.Guarantee != nil {
		o.Guarantee = *res.Guarantee
	}
	if losses := res.Durability.Losses; len(losses) > 0 {
		o.LostFrom = losses[0].First
		if res.Load.ReadsBack {
			o.LostUntil = losses[0].Last
		}
	}
	switch res.Verdict {
	case run.Violation:
		o.describeViolation(res, events)
	case run.Fail:
		c.describeFailure(&o, res, events)
	default:
		c.classifyRunWithoutFailure(&o, res, events)
	}
	// A run injects no further plan after its nodes have failed to recover.
	if late := firstEventTime(events, run.NodesNotRecovered); late < o.At {
		o.At = late
		if o.Kept && o.EndedEarly == "" {
			o.EndedEarly = fmt.Sprintf("the nodes did not recover within %s; if that is normal for this store, "+
				"raise --recover", quantity.Duration(c.recoveryTimeout()))
		}
	}
	return o
}

// describeViolation sets the kind and the time of a wrong reply, a failed check or a difference between replicas.
func (o *Outcome) describeViolation(res run.Result, events []run.Event) {
	o.Broken = Safety
	failed := slices.IndexFunc(res.Checks, func(c run.Check) bool { return c.Verdict == res.Verdict })
	switch v := res.Consistency.Violations; {
	case len(v) > 0:
		o.Kind = v[0].Label
		o.IsProof = true
		if v[0].At > 0 {
			o.At = v[0].At
		}
	case failed >= 0:
		check := res.Checks[failed]
		o.Kind = check.Name
		o.Why = check.Why
		o.IsProof = slices.ContainsFunc(res.Checks, violatesIsolation)
		if len(check.Violations) > 0 {
			o.Kind = check.Violations[0].Label
			o.IsLabelled = true
			o.At = timeOfViolation(check, res.Checks)
		}
	default:
		o.At = firstEventTime(events, run.ReplicaState)
	}
}

// violatesIsolation reports whether a check has found that transactions violate their isolation level. No wait that a
// search skips can explain that, unlike a message or a write that is still missing at the end.
func violatesIsolation(c run.Check) bool { return c.Verdict == run.Violation && c.Strongest != "" }

// describeFailure sets the violated property and the time for a run with the verdict Fail.
func (c Case) describeFailure(o *Outcome, res run.Result, events []run.Event) {
	switch res.Reason {
	case run.NeverReady:
		o.NeverReady = true
	case run.Hang:
		o.Broken = Liveness
		o.At = res.Progress.Start
	case run.NodeEnded:
		o.Broken = Uptime
		if len(res.FailedNodes) > 0 {
			o.At = res.FailedNodes[0].Exited
		}
	case run.MemoryExceeded:
		o.Broken = Uptime
		o.At = firstEventTime(events, run.NodeOOM)
	case run.DataRace: // A report has no time.
		o.Broken = Safety
	case run.NotRecovered:
		c.describeNoRecovery(o, res, events)
	case run.ExpectationMissed:
		if !c.describeMissedExpectation(o, res) {
			o.describeViolation(res, events)
		}
	default: // A check command failed.
		o.describeViolation(res, events)
	}
}

// describeNoRecovery distinguishes a store that is down ([Outcome.Stuck]) from a store that serves requests but has not
// fully recovered (a Liveness violation).
func (c Case) describeNoRecovery(o *Outcome, res run.Result, events []run.Event) {
	switch down := findPermanentExit(events, c.QuietPeriod()); {
	case down >= 0:
		o.Stuck = true
		o.At = events[down].T
		o.Why = fmt.Sprintf("%s went down at %s and never became ready again", events[down].Node,
			quantity.TimeOffset(o.At))
	case !slices.ContainsFunc(events, isStoreFailure): // The store served requests again, but too late.
		o.Stuck = true
		o.At = lastNodeStartTime(events, res.Progress)
	case run.CompetingLeaders(res.FailedNodes) != nil:
		o.Broken = Liveness
		o.Kind = "several leaders"
	case res.Load.HTTP && hasFailedAtStage(events, run.StageWrites):
		o.Broken = Liveness
		o.Kind = "request keeps failing"
	default:
		o.Broken = Liveness
		o.Kind = "node stays behind"
		if stuck, isStuck := findStuckReplica(events); isStuck {
			o.StuckReplica = stuck.Node
			o.Why = stuck.Node + " " + stuck.State
		}
	}
}

// findStuckReplica returns the first replica that had stopped following its leader at the end of a run.
func findStuckReplica(events []run.Event) (_ run.FailedNode, isStuck bool) {
	for _, e := range events {
		if !isStoreFailure(e) {
			continue
		}
		d, err := run.Unpack[run.FailureData](e)
		if err == nil && d.Stage == run.StageCatchUp && !d.StillCatchingUp && len(d.Nodes) > 0 {
			return d.Nodes[0], true
		}
	}
	return run.FailedNode{}, false
}

// classifyRunWithoutFailure fills in the outcome of a run that passed or was inconclusive. It decides whether the run
// upheld all guarantees, or whether it may have failed to recover because of a busy host.
func (c Case) classifyRunWithoutFailure(o *Outcome, res run.Result, events []run.Event) {
	excusedHang := res.Progress.IsWithheldHang()
	noCluster := slices.IndexFunc(res.Faults, run.Fault.MetNoCluster)
	exitedUnderTracer := slices.ContainsFunc(c.Faults, Fault.tracesNode) && FirstUnexpectedExit(events) != nil
	missed := res.Checklist.DescribeMissed()
	switch oomKill := findMemoryPressureKill(events); {
	case res.Reason == run.TestbedBroken, res.Reason == run.ClientBroken, res.Reason == run.ReplyUnreadable:
		// The history may be incomplete.
	case noCluster >= 0:
		o.Why = res.Faults[noCluster].Why
	case oomKill >= 0: // The killed node is not restarted, so only the clients' history can be judged.
		killed := events[oomKill]
		o.Kept = c.checksPassed(res)
		o.At = killed.T
		o.Why = fmt.Sprintf("%s ran out of memory under memory.pressure and was killed at %s", killed.Node,
			quantity.TimeOffset(killed.T))
		if o.Kept {
			o.EndedEarly = o.Why
		}
	case res.Verdict == run.Inconclusive && exitedUnderTracer:
		o.ExitedUnderTracer = true
	case res.Reason == run.NodeEnded: // Something outside the run killed a node.
	case slices.ContainsFunc(events, hasUnknownMembers): // A repeat would not tell whose failure it is either.
	case res.Verdict == run.Inconclusive && (excusedHang || slices.ContainsFunc(events, isStoreFailure)):
		disturbed := slices.Contains([]run.Reason{run.WasInterrupted, run.DiskFull, run.FileLimit}, res.Reason)
		hasBegun := StartedTrials(events) != nil || firstEventTime(events, run.FaultFired) != AtEnd
		o.Excused = !disturbed && hasBegun
		stuck, _ := findStuckReplica(events)
		o.StuckReplica = stuck.Node
		if excusedHang {
			o.At = res.Progress.Start
		}
	case res.Reason == run.ToolBroken && res.Progress.Verdict != "stalled", res.Reason == run.NothingObserved:
	case res.Load.HTTP && res.Reason == run.EndedEarly && firstEventTime(events, run.NodesNotRecovered) != AtEnd:
		o.Kept = c.checksPassed(res) // The application recovered late, since it served the probes after the load.
	case res.Progress.Verdict == "stalled" && (res.Load.HTTP || res.Reason == run.TooLittleData):
		// The stall may be caused by the load and not by the store.
	case missed != "" && !res.Interrupted:
		o.Why = missed
	default:
		o.Kept = c.checksPassed(res)
	}
}

// firstEventTime returns the time of the first event of type t, or AtEnd if there is none.
func firstEventTime(events []run.Event, t run.EventType) int64 {
	if i := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == t }); i >= 0 {
		return events[i].T
	}
	return AtEnd
}

// hasFailedAtStage reports whether the store failed at the given stage of the wait for recovery after the load.
func hasFailedAtStage(events []run.Event, stage run.Stage) bool {
	return slices.ContainsFunc(events, func(e run.Event) bool {
		d, err := run.Unpack[run.FailureData](e)
		return isStoreFailure(e) && err == nil && d.Stage == stage
	})
}

func findingKindOf(r run.Reason) string { return strings.ReplaceAll(string(r), "_", " ") }

// checksPassed reports whether a run has all the evidence that its load can provide, and every check was decided
// without a violation.
func (c Case) checksPassed(res run.Result) bool {
	passed := false
	for _, check := range res.Checks {
		if check.Verdict != run.Pass && check.Verdict != run.NotChecked {
			return false
		}
		passed = passed || check.Verdict == run.Pass
	}
	switch expected := c.expectations(); {
	case res.Guarantee != nil: // The checks found only what the guarantees permit.
		return true
	case slices.Contains(expected, Linearizable), slices.Contains(expected, Durable):
		waived := !slices.Contains(expected, Linearizable) && res.Consistency.Verdict == run.NotChecked
		return (res.Consistency.Verdict == "ok" || waived) && res.Durability.Verdict == "ok"
	case c.Load.Keyed:
		return passed
	}
	// Without a history to check, the run must have served requests and reached its end.
	unfinished := []run.Reason{
		run.WasInterrupted, run.SetupFailed, run.DiskFull, run.FileLimit, run.HostPolicy, run.RequestFailing,
		run.FsyncInterrupted,
	}
	served := slices.ContainsFunc(res.Phases, func(p run.Phase) bool { return p.Ops["all"].OK > 0 })
	return served && !slices.Contains(unfinished, res.Reason)
}

func isStoreFailure(e run.Event) bool { return e.Type == run.StoreFailed }

func hasUnknownMembers(e run.Event) bool {
	if !isStoreFailure(e) {
		return false
	}
	failure, _ := run.Unpack[run.FailureData](e)
	return len(failure.UnknownMembers) > 0
}

// FirstUnexpectedExit returns the first exit of a node that brownout did not request, or nil.
func FirstUnexpectedExit(events []run.Event) *run.Event {
	i := slices.IndexFunc(events, isUnexpectedExit)
	if i < 0 {
		return nil
	}
	return &events[i]
}

func isUnexpectedExit(e run.Event) bool {
	if e.Type != run.NodeExited {
		return false
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && !d.Expected
}

// findMemoryPressureKill returns the index of the first unexpected exit if it is an out-of-memory kill of a node under
// memory.pressure, and -1 otherwise. Such a kill is caused by the fault, not by the store.
func findMemoryPressureKill(events []run.Event) int {
	i := slices.IndexFunc(events, isUnexpectedExit)
	if i < 0 {
		return -1
	}
	// This cannot fail, because isUnexpectedExit has already unpacked the data.
	if d, _ := run.Unpack[run.ExitData](events[i]); !d.OutOfMemory {
		return -1
	}
	// Compare times, not event order: the kill can be recorded before the fault fired or after it was healed.
	pressure := func(e run.Event) bool {
		return e.Type == run.FaultFired && e.Kind == "memory.pressure" &&
			slices.Contains(e.Site().Nodes, events[i].Node) &&
			time.Duration(events[i].T-e.T).Abs() < MaxFaultLength+MinRecoveryTimeout+NodeCheckTime
	}
	if !slices.ContainsFunc(events, pressure) {
		return -1
	}
	return i
}

// findPermanentExit returns the index of the first exit under load after which the node never became ready again,
// although the run lasted long enough for it to recover. It returns -1 if there is none.
func findPermanentExit(events []run.Event, quiet time.Duration) int {
	for i, e := range events {
		ready := func(o run.Event) bool { return o.Type == run.NodeReady && o.Node == e.Node }
		hadTime := func(o run.Event) bool { return o.Type == run.RunEnded && time.Duration(o.T-e.T) > MaxFaultLength+quiet }
		if e.Type == run.NodeExited && e.T > 0 && !slices.ContainsFunc(events[i:], ready) &&
			slices.ContainsFunc(events[i:], hadTime) && !hasLeftCluster(events, e.Node) {
			return i
		}
	}
	return -1
}

// lastNodeStartTime returns the time of the last node start during a stall, ignoring starts in later fault plans. It
// returns the stall's start if no node started.
//
// The stall's own start does not identify the responsible plan: it precedes the crash that causes the stall, and may
// fall in the previous plan.
func lastNodeStartTime(events []run.Event, stall run.Progress) int64 {
	at := stall.Start
	for _, e := range events {
		if e.Type == run.TrialStarted && time.Duration(e.T-stall.Start) > MinRecoveryTimeout {
			break
		}
		if e.Type == run.NodeStarted && e.T <= stall.End {
			at = max(at, e.T)
		}
	}
	return at
}

// timeOfViolation returns the time of a check's first violation. An earlier one of another kind may have another cause.
// But a lost write shows only in the final reads, so it takes the earliest time of any check, as an untimed one does.
func timeOfViolation(violated run.Check, checks []run.Check) int64 {
	if at := violated.Violations[0].At; at > 0 && violated.Reason != run.WriteLost {
		return at
	}

	first := int64(AtEnd)
	for _, c := range checks {
		for _, v := range c.Violations {
			if v.At > 0 {
				first = min(first, v.At)
			}
		}
	}
	return first
}

// hasLeftCluster reports whether a node was not a full member at the end of a run, so that it need not be ready.
func hasLeftCluster(events []run.Event, node string) bool {
	for _, e := range slices.Backward(events) {
		if e.Type == run.MemberChanged && e.Node == node {
			return e.Kind != run.MemberJoined
		}
	}
	return false
}

// IsFaultVerified reports whether an event shows that a probe observed a fault's effect. It also accepts two partial
// results:
//   - a disk fault on all nodes that hit a system call on only some of them
//   - a crash whose downtime was longer than requested, since a search does not test specific downtimes
func IsFaultVerified(e run.Event) bool {
	hits, _ := e.Measured["node_hits"].(float64)
	return e.Type == run.FaultMeasured && (e.Bit == run.EffectVerified || e.Measured[run.OnlyRestartLateKey] == true ||
		(run.CauseOf(e.Measured) == run.CauseNoAffectedCall && hits > 0))
}
