package judge

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file gives each failure its symptom, its time and its place. A failure without a reason has not happened.

func during(start, end int64) []run.Span { return []run.Span{{Start: start, End: end}} }

// since returns the rest of the run from a time on.
func since(start int64) run.Span { return run.Span{Start: start, End: record.AllTime.End} }

// withErrors returns a period, extended to the start of the errors that lead into it.
func (j *judgement) withErrors(start, end int64) []run.Span {
	for _, burst := range j.rec.History.Errors.Bursts() {
		if burst.Contains(start) {
			return during(burst.Start, end)
		}
	}
	return during(start, end)
}

// storeFailures holds what each way for a store to fail calls for.
type storeFailures struct{ dataRace, memoryLimit, hang, crash, noRecovery, longStall candidate }

// weighStoreFailures weighs each failure of the store. If one is withheld, so is its part of the result.
func (j *judgement) weighStoreFailures() storeFailures {
	res := j.res
	memoryLimit, _ := j.findOOMKills()
	store := storeFailures{
		memoryLimit: j.doubts.weigh(memoryLimit),
		hang:        j.doubts.weigh(j.findHang()),
		noRecovery:  j.doubts.weigh(j.findNoRecovery()),
		longStall:   j.weighLongStall(),
	}
	if memoryLimit.Why == "" {
		store.crash = j.doubts.weigh(j.findNodeCrash())
	}
	if race, found := findDataRaces(j.rec); found { // nothing can excuse a race
		store.dataRace = candidate{run.Fail, findings.Finding{Reason: race.Reason, Why: race.Why}}
		res.Checks = append(res.Checks, race)
	}

	if d := j.doubts.about(j.findHang()); d.Why != "" {
		res.Progress.Verdict = findings.Unknown
		res.Progress.Reason = d.Reason
		res.Progress.Why = run.WithCaveat(res.Progress.Why, d.Why)
	}
	hasStuckReplica := res.Replication != nil && res.Replication.Verdict == nodemetrics.ReplicationStuck
	if hasStuckReplica && store.noRecovery.verdict != run.Fail {
		res.Replication.Verdict = findings.Unknown
	}
	if r := res.Recovery; r != nil && r.Class != run.Recovered {
		if d := j.doubts.about(failure{symptom: hang, spans: j.withErrors(r.Start, r.End)}); d.Why != "" {
			res.Recovery = &run.Recovery{Class: run.RecoveryUnknown, Why: d.Why, Start: r.Start, End: r.End}
		}
	}
	return store
}

// doubtConsequences returns a doubt for each withheld outage, because it also affected the clients and checks.
func (s storeFailures) doubtConsequences() (all doubts) {
	for _, c := range []candidate{s.hang, s.noRecovery} {
		if c.verdict == run.Inconclusive {
			all = append(all, doubt{Finding: c.Finding, explains: incompleteRun, span: record.AllTime})
		}
	}
	return all
}

// hiddenBy returns the first failure that is not the verdict's reason only because a more severe one is.
func (s storeFailures) hiddenBy(ranked []candidate) candidate {
	for _, c := range ranked[1:] {
		isOfNode := c == s.memoryLimit || c == s.crash || c == s.noRecovery
		if c.verdict == run.Fail && (isOfNode || ranked[0] == s.dataRace) {
			return c
		}
	}
	return candidate{}
}

// findNodeCrash returns the first exit of a node by itself, or else the crash of a child process under a delay.
func (j *judgement) findNodeCrash() failure {
	e := j.rec.Testbed.FirstFailure
	var why string
	if e != nil && e.Type == run.NodeExited {
		if exit, err := run.Unpack[run.ExitData](*e); err == nil && exit.Crashed() {
			why = describeUnexpectedExit(*e) + j.restartHint(*e) + j.fsyncFilterHint(exit)
		}
	} else if e == nil && j.rec.Testbed.WorkerCrash != nil && j.rec.Testbed.TracedCrash == nil {
		e = j.rec.Testbed.WorkerCrash
		why = fmt.Sprintf("%s before %s; its log is in %s/%s/", e.Text, quantity.TimeOffset(e.T), run.NodesDir, e.Node)
	}

	if why == "" {
		return failure{}
	}
	return failureOfExit(*e, findings.Finding{Reason: run.NodeEnded, Why: why})
}

func failureOfExit(e run.Event, f findings.Finding) failure {
	return failure{f, nodeExit, during(e.T, e.T), []string{e.Node}}
}

// describeUnexpectedExit returns the message for a node whose process exited unexpectedly.
func describeUnexpectedExit(e run.Event) string {
	return fmt.Sprintf("%s exited unexpectedly at %s: %s; its log is in %s/%s/", e.Node, quantity.TimeOffset(e.T),
		run.FirstLine(e.Text), run.NodesDir, e.Node)
}

// findHang returns a period without acknowledged writes. Its span ends once it was long enough to be a hang.
func (j *judgement) findHang() failure {
	p := j.res.Progress
	if p.Verdict != findings.Hang {
		return failure{}
	}

	limit := max(progress.HangThreshold, record.ValueOrZero(j.rec.Plan.Search).MinHang(p.FollowerAway != ""))
	return failure{findings.Finding{Reason: run.Hang, Why: p.Why}, hang, j.withErrors(p.Start, p.Start+int64(limit)), nil}
}

// findNoRecovery returns the failure of a store to start or to recover. The run does not record since when a node was
// broken, so the span is the whole load.
func (j *judgement) findNoRecovery() failure {
	recorded := j.rec.Testbed.StoreFailure
	if recorded == nil {
		return failure{}
	}

	f := failure{j.describeFailure(recorded), noRecovery, during(0, recorded.End), nil}
	if recorded.Stage == run.StageStart {
		f.spans = []run.Span{record.AllTime}
	}
	// A request may fail because of any node, but a node that is not ready has a problem of its own.
	if recorded.Stage == run.StageReady {
		for _, n := range recorded.Nodes {
			f.nodes = append(f.nodes, n.Node)
		}
	}
	return f
}

// weighCommandChecks makes each check command that did not pass inconclusive, if a doubt can explain that.
func (j *judgement) weighCommandChecks() []run.Check {
	ran := since(j.rec.LoadEnd())
	if last, ok := j.rec.LastEvent(run.CheckRan); ok {
		ran.End = last.T
	}
	if j.rec.Plan.Load.IsSteered() { // the test is a check, and runs throughout
		ran.Start = 0
	}
	d := j.doubts.about(failure{symptom: failedCommand, spans: []run.Span{ran}})

	for i := range j.commandChecks {
		c := &j.commandChecks[i]
		if d.Why == "" || c.Verdict == run.Pass || (c.Verdict == run.Inconclusive && d.forbidsPass) {
			continue
		}

		c.Verdict = run.Inconclusive
		c.Reason = d.Reason
		c.Why = run.WithCaveat(c.Why, d.Why)
		if c.Output == nil {
			c.Brief = run.WithCaveat(c.Brief, d.Why)
		}
	}
	return j.commandChecks
}

// doubtsAboutExpectation returns the doubt that can explain why an expectation is missed, and why it is met. There is
// none for a property of the history, or for the timeouts of calls, because an error can only shorten a wait.
func (j *judgement) doubtsAboutExpectation(p record.Expectation) (ifMissed, ifMet doubt) {
	var faults []run.Span
	for _, f := range j.res.Faults {
		faults = append(faults, run.Span{Start: f.Start, End: f.End})
	}

	switch {
	case p.Kind == expect.NoRetryStorm:
		return j.doubts.about(failure{symptom: failedRequests, spans: faults}), doubt{}
	case p.IsAboutMajority():
		return j.doubts.about(failure{symptom: hang, spans: faults}), doubt{}
	case p.Kind == expect.LimitsReached:
		return j.doubts.about(failure{symptom: missedLimit, spans: faults}), doubt{}
	case p.Category() == record.CategoryHistory || len(j.doubts) == 0:
		return doubt{}, doubt{}
	}

	own, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	periods := slices.Concat(own, reference)
	for i := range periods {
		periods[i].End += int64(j.rec.Plan.Load.Timeout) // a request of the period may fail after its end
	}
	if periods == nil {
		periods = []run.Span{since(0)}
	}

	// The errors in a period may have begun before it.
	isElsewhere := func(burst run.Span) bool { return !slices.ContainsFunc(periods, burst.Touches) }
	errors := failure{symptom: failedRequests, spans: slices.DeleteFunc(j.rec.History.Errors.Bursts(), isElsewhere)}

	ifMissed = j.doubts.about(errors, failure{symptom: missedLimit, spans: periods})
	return ifMissed, j.doubts.about(failure{symptom: laxLimit, spans: reference})
}
