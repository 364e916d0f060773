package judge

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/readback"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// Nothing that a run saw against the store is dropped. Each such observation has one of three outcomes:
//
//   - The scenario claims the property, and the observation counts against the store. That is a violation of a check,
//     or a failure (failures.go).
//   - It claims the property, but there is evidence that brownout, the host or an unready node may be the cause. The
//     run is inconclusive. doubts.go decides that for a failure.
//   - It does not claim the property. The result shows the observation with its count, and its check is not marked as
//     passed.
//
// This file has the observations that neither a checker nor a failure covers, and so gives only the last two outcomes.

// An observation is a number of wrong answers or refusals of one kind.
type observation struct {
	check string // the check that cannot pass
	count int    // 0 if there were none
	what  string // includes the count

	isClaimed bool
	doubt     string // if it is claimed: why the store may not be the cause, and the line that would decide it
	howToFail string // otherwise: the line that would claim it, if there is one
}

// weighObservations gives each observation its outcome. It must precede the evaluation of the expectations.
func (j *judgement) weighObservations() {
	all := slices.Concat(j.observeUnconfirmedReads(), j.observeReadsWithoutValue(), []observation{
		j.observeStaleReplicas(),
		j.observeOtherStaleReads(),
		j.observeMissingCanaries(),
		j.observeMissingCopies(),
		j.observeIgnoredCanary(),
		j.observeStaleTestReads(),
		j.observeRefusals(),
		j.observeSizeLimit(),
	})

	for _, o := range all {
		switch {
		case o.count == 0:
		case o.isClaimed:
			j.withholdPass(o.check, run.WithCaveat(o.what, o.doubt))
		default:
			text := findings.OneLine(findings.JoinReasons(o.what, o.howToFail))
			j.res.Unclaimed = append(j.res.Unclaimed, run.Unclaimed{Check: o.check, Count: o.count, Text: text})
		}
	}
}

// withholdPass makes one of the two key-value checks undecided, unless it has found a violation.
func (j *judgement) withholdPass(name, why string) {
	i := slices.IndexFunc(j.checks, func(c run.Check) bool { return c.Name == name })
	if i < 0 || j.checks[i].Verdict == run.Violation {
		return
	}

	j.checks[i] = run.Check{Name: name, Verdict: run.Inconclusive, Reason: run.Undecided, Why: why}
	if name == run.DurableCheck {
		j.res.Durability.Verdict = findings.Unknown
		j.res.Durability.Why = why
	} else {
		j.res.Consistency.Verdict = findings.Unknown
		j.res.Consistency.Why = why
	}
}

func (j *judgement) allowsStaleReads() bool {
	return record.ValueOrZero(j.rec.Testbed.LoadStart).StaleReads
}

// observeUnconfirmedReads returns the wrong answers of nodes that may not have started.
func (j *judgement) observeUnconfirmedReads() []observation {
	var ofStarting, ofUnready []history.Op
	for _, read := range j.setAside.wrongUnconfirmed {
		if record.DeclaresReadiness(j.rec.ProgramOf(read.Node)) || j.allowsStaleReads() {
			ofUnready = append(ofUnready, read)
		} else {
			ofStarting = append(ofStarting, read)
		}
	}

	starting := observeReads(ofStarting, "did not return the value of a written key")
	starting.isClaimed = true
	starting.doubt = "the node may not have started; set target.ready to a probe of the application"

	return []observation{starting, observeReads(ofUnready, "of a node that was not ready returned no written value")}
}

// observeReadsWithoutValue returns the replies that are either corrupt values, or refusals with the status of a
// success.
func (j *judgement) observeReadsWithoutValue() []observation {
	var checked, unchecked []history.Op
	for _, read := range j.rec.History.SetAside.WithoutValue {
		if read.Phase == history.Unchecked {
			unchecked = append(unchecked, read)
		} else {
			checked = append(checked, read)
		}
	}

	const predicate = "succeeded without a written value"
	claimed := observeReads(checked, predicate)
	claimed.isClaimed = true
	claimed.doubt = "that reply may be a refusal; if so, describe it in target.client.http.get.rejected"

	return []observation{claimed, observeReads(unchecked, predicate)}
}

// observeReads returns an observation that counts reads, and names the first one.
func observeReads(reads []history.Op, predicate string) observation {
	if len(reads) == 0 {
		return observation{}
	}

	first := reads[0]
	what := fmt.Sprintf("%s %s, first %s on %s at %s", quantity.Plural(len(reads), "read"), predicate,
		first.Key, first.Node, quantity.TimeOffset(first.Return))
	return observation{check: run.LinearizableCheck, count: len(reads), what: what}
}

// observeStaleReplicas returns the wrong answers of the followers and old leaders that no claim covers.
func (j *judgement) observeStaleReplicas() observation {
	reads := j.res.Consistency.FollowerReads
	return observation{check: run.LinearizableCheck, count: reads.CountStale(), what: reads.Note()}
}

// observeOtherStaleReads returns the wrong answers to audit reads that no claim covers, or else the conflicts of a
// history in which reads may be stale.
func (j *judgement) observeOtherStaleReads() observation {
	if n := j.res.Consistency.Conflicts; n > 0 && j.res.Consistency.Verdict == run.NotChecked {
		what := "the history has " + quantity.Plural(n, "conflict") + " that stale reads explain"
		return observation{check: run.LinearizableCheck, count: n, what: what}
	}

	isOfReplica := func(read history.Op) bool { return read.IsReplicaRead() || read.IsOldLeaderRead() }
	stale := slices.DeleteFunc(slices.Clone(j.setAside.wrong), isOfReplica)
	return observeReads(stale, "beside the load returned an old value")
}

func (j *judgement) observeMissingCanaries() observation {
	canaries := j.setAside.droppedCanaries
	missing := len(canaries.Missing)
	return observation{
		check:     run.DurableCheck,
		count:     missing,
		what:      fmt.Sprintf("%d of %s went missing", missing, quantity.Plural(canaries.Written, "canary key")),
		howToFail: "to fail on that, expect no acknowledged write is lost",
	}
}

// observeMissingCopies returns the acknowledged requests of an HTTP load that some replicas lack.
func (j *judgement) observeMissingCopies() observation {
	checker, ok := j.rec.Checker.(*readback.Checker)
	if !ok {
		return observation{}
	}

	count, what := checker.MissingCopies()
	return observation{
		check:     run.DurableCheck,
		count:     count,
		what:      what,
		howToFail: "to fail on that, add a verify with on for each replica",
	}
}

// observeIgnoredCanary returns the write before the load that the store acknowledged, but did not apply.
func (j *judgement) observeIgnoredCanary() observation {
	i := slices.IndexFunc(j.rec.Events, func(e run.Event) bool {
		return e.Type == run.Note && e.Kind == run.IgnoredCanaryNote
	})
	if i < 0 {
		return observation{}
	}

	return observation{
		check:     run.DurableCheck,
		count:     1,
		what:      "the test of a canary key failed: " + j.rec.Events[i].Text,
		isClaimed: claimsDurability(j.rec),
		doubt:     "the store may take only the load's keys and requests; set workload.canaries: false",
	}
}

// observeStaleTestReads returns the reads before the load that missed a test write. Their keys are not the load's, so
// a scenario without canaries makes no claim about them.
func (j *judgement) observeStaleTestReads() observation {
	var texts []string
	for _, e := range j.rec.Events {
		if e.Type == run.Note && e.Kind == run.StaleTestReadNote {
			texts = append(texts, e.Text)
		}
	}
	if len(texts) == 0 {
		return observation{}
	}

	guarantee := record.ValueOrZero(j.rec.Manifest.Target.Guarantees).Consistency.Promised
	isGuaranteed := guarantee == run.PromisedYes && !j.rec.Plan.Load.LimitsGuarantee
	claimsFreshReads := isGuaranteed || expects(j.rec, expect.Linearizable)
	return observation{
		check:     run.LinearizableCheck,
		count:     len(texts),
		what:      fmt.Sprintf("%s before the load; first, %s", quantity.Plural(len(texts), "wrong answer"), texts[0]),
		isClaimed: claimsFreshReads && !j.rec.Plan.Load.NoCanaries,
		doubt:     "the store may take only the load's keys and requests; set workload.canaries: false",
	}
}

// observeRefusals returns the failed requests that no fault explains. Those that last are a hang or a failure to
// recover, and a limit on errors claims the others.
func (j *judgement) observeRefusals() observation {
	count, first := progress.CountUnexplainedFailures(j.rec, j.res.Faults)
	hasFailed := j.rec.Testbed.StoreFailure != nil || j.res.Progress.Verdict == findings.Hang
	if count == 0 || hasFailed {
		return observation{}
	}

	o := observation{check: run.ProgressCheck, count: count}
	o.what = fmt.Sprintf("%s failed while no fault was active, first at %s: %.200s",
		quantity.Plural(count, "request"), quantity.TimeOffset(first.Call), run.FirstLine(first.Error))
	if !slices.ContainsFunc(j.rec.Expectations, countsErrors) {
		o.howToFail = "to fail on that, expect errors in run = 0"
	}
	return o
}

// observeSizeLimit returns the refusals of a store that has reached a limit of the scenario.
func (j *judgement) observeSizeLimit() observation {
	count, setting := progress.CountRefusalsAtLimit(j.rec)
	what := fmt.Sprintf("%s refused at the scenario's %s", quantity.Plural(count, "request"), setting)
	return observation{check: run.ProgressCheck, count: count, what: what}
}

// claimsDurability reports whether a guarantee or an expectation says that the store keeps every key.
func claimsDurability(rec *record.Record) bool {
	guarantee := record.ValueOrZero(rec.Manifest.Target.Guarantees).Durability.Promised
	return guarantee == run.PromisedYes || expects(rec, expect.Durable) ||
		(expects(rec, expect.Linearizable) && !declaresNoDurability(rec))
}

func declaresNoDurability(rec *record.Record) bool {
	return record.ValueOrZero(rec.Plan.Target.ReplicaProgram()).Guarantees["durability"] == "none"
}

func expects(rec *record.Record, kind expect.Kind) bool {
	isOfKind := func(e record.Expectation) bool { return e.Err == nil && e.Kind == kind }
	return slices.ContainsFunc(rec.Expectations, isOfKind)
}
