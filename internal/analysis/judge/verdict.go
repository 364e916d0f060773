package judge

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// A judgement decides the verdict of a result and writes its reasons.
type judgement struct {
	rec           *record.Record
	res           *run.Result
	checks        []run.Check      // the workload's checks
	commandChecks []run.Check      // the plan's check commands
	toolProblem   findings.Finding // set if the load tool was broken, so that its requests prove nothing
	setAside      setAsideReplies
	doubts        doubts
}

// A candidate is a verdict with its reason. It does not apply if it has no reason.
type candidate struct {
	verdict run.Verdict
	findings.Finding
}

// decideVerdict weighs each failure against the doubts, evaluates the expectations, and only then chooses the verdict.
func (j *judgement) decideVerdict() {
	if displaced := j.findDisplacedKeys(); displaced.Why != "" {
		j.withholdViolations(displaced.Reason, displaced.Why)
		j.res.Consistency.MayBeEvicted = true
	}
	j.permitViolations()
	j.doubts = j.collectDoubts()
	store := j.weighStoreFailures()
	j.doubts = append(j.doubts, store.doubtConsequences()...)
	j.res.Checks = append(j.res.Checks, j.weighCommandChecks()...)
	j.evaluateExpectations()

	ranked := j.rankCandidates(store)
	if noCluster := j.findNoCluster(); noCluster.Why != "" {
		j.withholdViolations(noCluster.Reason, "not judged, because the replicas formed no cluster")
		ranked = []candidate{{run.Inconclusive, noCluster}}
	}
	chosen := ranked[0]

	j.res.HiddenReason = store.hiddenBy(ranked).Reason
	j.res.Warnings = append(j.res.Warnings, j.warnings(store, ranked)...)
	j.setVerdict(chosen)
}

// rankCandidates returns the verdicts that apply, the decisive one first. A more severe verdict goes first, and among
// equal ones the earlier row. A failure's row is inconclusive if a doubt can explain it.
func (j *judgement) rankCandidates(store storeFailures) []candidate {
	rows := []candidate{
		{run.Violation, j.firstViolation()},

		store.dataRace,
		store.memoryLimit,
		store.hang,
		store.crash,
		store.noRecovery,
		store.longStall,
		{run.Fail, j.firstCommandWithVerdict(run.Fail)},
		{run.Fail, j.firstExpectationWithVerdict(run.Fail)},

		{run.Inconclusive, j.findDisagreement()},
		{run.Inconclusive, j.withUnverifiedFault(j.findDoubtAboutRun())},
		{run.Inconclusive, j.withRootCause(j.stalledLoadFinding())},
		{run.Inconclusive, j.firstCommandWithVerdict(run.Inconclusive)},
		{run.Inconclusive, j.findUntestedCluster()},
		{run.Inconclusive, experiment.FindMissingFailover(j.rec, j.res.Failovers)},
		{run.Inconclusive, j.findUnjudgedWriteGap()},
		{run.Inconclusive, j.findUnknownPosition()},
		{run.Inconclusive, j.findInconclusiveCheck()},
		{run.Inconclusive, findings.Finding{Reason: run.NothingObserved, Why: j.noReadsReason()}},
		{run.Inconclusive, findUnverifiedResource(j.rec)},
		{run.Inconclusive, j.firstUnverifiedFault()},
		{run.Inconclusive, findUnverifiedLoadEntry(j.rec.LoadEntries)},
		{run.Inconclusive, findUnverifiedAction(j.res.Actions)},
		{run.Inconclusive, findUnverifiedFix(j.res.Fixes)},
		{run.Inconclusive, j.firstExpectationWithVerdict(run.Inconclusive)},
		{run.Inconclusive, experiment.FindFaultAfterCollapse(j.rec, j.res)},
		{run.Inconclusive, findings.Finding{Reason: run.CheckMissed, Why: j.res.Checklist.DescribeMissed()}},

		{run.Pass, findings.Finding{Reason: run.AllChecksPassed, Why: j.passMessage()}},
	}

	severity := []run.Verdict{run.Violation, run.Fail, run.Inconclusive, run.Pass}
	rows = slices.DeleteFunc(rows, func(c candidate) bool { return c.Why == "" })
	slices.SortStableFunc(rows, func(a, b candidate) int {
		return slices.Index(severity, a.verdict) - slices.Index(severity, b.verdict)
	})
	return rows
}

// setVerdict stores the verdict and its reason, both as a sentence and in parts.
func (j *judgement) setVerdict(chosen candidate) {
	res := j.res
	note := withPowerLossModelNote(chosen.verdict, findings.Finding{Reason: chosen.Reason}, j.suspectFaults(chosen))
	note = withIgnoredComposeKeys(j.rec, note)

	res.Verdict = chosen.verdict
	res.ExitCode = chosen.verdict.ExitCode()
	res.Reason = chosen.Reason
	res.Why = findings.OneLine(findings.JoinReasons(chosen.Why, note.Why))

	if i := slices.IndexFunc(j.checks, func(c run.Check) bool { return c.Verdict == run.Violation }); i >= 0 {
		res.WhyParts = run.WhyParts{
			Check: j.checks[i].Name,
			Note:  findings.OneLine(findings.JoinReasons(j.checks[i].Hint, note.Why)),
		}
	} else if chosen.Finding == j.firstExpectationWithVerdict(chosen.verdict) {
		i := slices.IndexFunc(res.Expectations, func(e run.Expectation) bool { return e.Verdict == chosen.verdict })
		res.WhyParts = run.WhyParts{Expectation: i + 1, Note: findings.OneLine(note.Why)}
	}

	if chosen.verdict == run.Violation {
		res.Guarantee = j.assessGuarantees()
	}
	if e, _ := j.rec.LastEvent(run.StepFailed); chosen.Reason == run.SetupFailed {
		res.FailedStep = e.Kind
	}
	res.Load.MoreClients = chosen.Reason == run.LoadNotSent && moreClientsWouldHelp(j.rec)
}

func (j *judgement) firstViolation() findings.Finding {
	for _, c := range j.checks {
		if c.Verdict == run.Violation {
			return findings.Finding{Reason: c.Reason, Why: c.Why}
		}
	}
	if j.res.Replicas.Verdict == findings.Diverged {
		return findings.Finding{Reason: run.ReplicasDiffer, Why: j.res.Replicas.Why}
	}
	return findings.Finding{}
}

// firstExpectationWithVerdict returns the finding of the first expectation with the verdict v.
func (j *judgement) firstExpectationWithVerdict(v run.Verdict) findings.Finding {
	for _, e := range j.res.Expectations {
		if e.Verdict == v {
			return findings.Finding{
				Reason: cmp.Or(e.Reason, run.ExpectationMissed),
				Why:    fmt.Sprintf("%s: %s", e.Text, e.Why),
			}
		}
	}
	return findings.Finding{}
}

func (j *judgement) passMessage() string {
	why := fmt.Sprintf("%d of %[1]d expectations met", len(j.res.Expectations))
	if len(j.res.Expectations) == 0 {
		why = "no expectations"
	}
	for _, c := range j.checks {
		if c.Reason == run.NothingObserved {
			why += ", " + c.Name + " not checked"
		} else {
			why += ", " + c.Why
		}
	}
	if n := len(j.commandChecks); n > 0 {
		why += fmt.Sprintf(", %d of %[1]d checks passed", n)
	}
	if j.res.Load.HTTP && !j.res.Load.ReadsBack {
		why += ", consistency not checked"
	}
	for _, u := range j.res.Unclaimed {
		why += "; not claimed: " + u.Text
	}
	return why
}
