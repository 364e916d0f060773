package judge

import (
	"cmp"
	"fmt"
	"io/fs"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// addNodeOfTracedCrash lists a node as failed if it outlived the crash of one of its processes.
func addNodeOfTracedCrash(rec *record.Record, fsys fs.FS) {
	e := cmp.Or(rec.Testbed.WorkerCrash, rec.Testbed.TracedCrash)
	if e == nil || isFailedNode(rec, e.Node) {
		return
	}
	node := nodelog.NewLog(fsys, e.Node).DescribeExitedNode(e.Node, "lost a process", "")
	node.Traced = record.IsTracedCrash(*e)
	if !node.Traced {
		node.Exited = e.T
	}
	rec.FailedNodes = append(rec.FailedNodes, node)
}

// findWorkerCrash returns a finding if a node's child process crashed under a delay, with no evidence against the tracer.
func findWorkerCrash(rec *record.Record) findings.Finding {
	e := rec.Testbed.WorkerCrash
	if e == nil || rec.Testbed.TracedCrash != nil {
		return findings.Finding{}
	}
	why := fmt.Sprintf("%s before %s; its log is in %s/%s/", e.Text, quantity.TimeOffset(e.T), run.NodesDir, e.Node)
	return findings.Finding{Reason: run.NodeEnded, Why: why}
}

// findTracedCrash returns a finding for the first crash that the tracer may have caused.
func findTracedCrash(rec *record.Record) findings.Finding {
	e := rec.Testbed.TracedCrash
	if e == nil {
		return findings.Finding{}
	}

	what := describeUnexpectedExit(*e)
	if e.Type != run.NodeExited {
		what = fmt.Sprintf("%s before %s", e.Text, quantity.TimeOffset(e.T))
	}
	return findings.Finding{
		Reason: run.NodeEnded,
		Why:    run.WithCaveat(what, "brownout had traced that process, and may have caused this"),
	}
}

// withholdHangAfterTracedCrash makes the progress unknown, unless the store already hung before the crash.
func (j *judgement) withholdHangAfterTracedCrash() {
	crash, p := j.rec.Testbed.TracedCrash, &j.res.Progress
	if crash == nil || p.Verdict != findings.Hang {
		return
	}

	limit := progress.HangThreshold
	if j.rec.Plan.Search != nil {
		limit = max(limit, j.rec.Plan.Search.Recover)
	}
	if p.Start+int64(limit) < crash.T {
		return
	}
	p.Verdict = findings.Unknown
	p.Reason = run.NodeEnded
	p.Why = run.WithCaveat(p.Why, "brownout's tracer may have crashed "+crash.Node)
}

// withholdRecoveryAfterTracedCrash makes any class of recovery unknown that would accuse the store.
func (j *judgement) withholdRecoveryAfterTracedCrash() {
	crash, r := j.rec.Testbed.TracedCrash, j.res.Recovery
	if crash == nil || r == nil || r.Class == run.Recovered {
		return
	}
	why := "brownout's tracer may have crashed " + crash.Node
	j.res.Recovery = &run.Recovery{Class: run.RecoveryUnknown, Why: why, Start: r.Start, End: r.End}
}

// excuseReactionToTracedCrash covers the expectations that no other excuse applies to, such as those on a majority.
func (j *judgement) excuseReactionToTracedCrash(e *run.Expectation) {
	isViolated := j.firstViolation().Why != ""
	if e.Verdict == run.Fail && j.rec.Testbed.TracedCrash != nil && !isViolated {
		markInconclusive(e, findTracedCrash(j.rec))
	}
}

// tracedCrashWarnings reports the crash if the verdict has another reason.
func (j *judgement) tracedCrashWarnings(verdict run.Verdict, found findings.Finding) []string {
	isReason := verdict == run.Inconclusive && found.Reason == run.NodeEnded
	if j.rec.Testbed.TracedCrash == nil || isReason {
		return nil
	}
	return []string{findings.OneLine(findTracedCrash(j.rec).Why)}
}
