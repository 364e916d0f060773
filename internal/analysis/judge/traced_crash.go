package judge

import (
	"cmp"
	"fmt"
	"io/fs"

	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// To delay a function, brownout's tracer changes a program's registers and interrupts its system calls. If a crash
// shows signs of that, neither it nor the outage that follows is the store's failure. A violation still is.

// isTracedCrash reports whether an event is the end of a process that the tracer may have caused.
func isTracedCrash(e run.Event) bool {
	if e.Type != run.NodeExited {
		return e.Type == run.Note && e.Kind == run.TracedCrashNote
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && d.Traced && !d.Expected
}

// addNodeOfTracedCrash lists a node as failed if it outlived the crash of one of its processes.
func (rec *record) addNodeOfTracedCrash(fsys fs.FS) {
	e := cmp.Or(rec.testbed.workerCrash, rec.testbed.tracedCrash)
	if e == nil || rec.isFailedNode(e.Node) {
		return
	}
	node := nodelog.NewLog(fsys, e.Node).DescribeExitedNode(e.Node, "lost a process", "")
	node.Traced = isTracedCrash(*e)
	if !node.Traced {
		node.Exited = e.T
	}
	rec.failedNodes = append(rec.failedNodes, node)
}

// findWorkerCrash returns a finding if a node's child process crashed under a delay, with no evidence against the tracer.
func (rec *record) findWorkerCrash() finding {
	e := rec.testbed.workerCrash
	if e == nil || rec.testbed.tracedCrash != nil {
		return finding{}
	}
	why := fmt.Sprintf("%s before %s; its log is in %s/%s/", e.Text, quantity.TimeOffset(e.T), run.NodesDir, e.Node)
	return finding{run.NodeEnded, why}
}

// findTracedCrash returns a finding for the first crash that the tracer may have caused.
func (rec *record) findTracedCrash() finding {
	e := rec.testbed.tracedCrash
	if e == nil {
		return finding{}
	}

	what := describeUnexpectedExit(*e)
	if e.Type != run.NodeExited {
		what = fmt.Sprintf("%s before %s", e.Text, quantity.TimeOffset(e.T))
	}
	return finding{run.NodeEnded, run.WithCaveat(what, "brownout had traced that process, and may have caused this")}
}

// withholdHangAfterTracedCrash makes the progress unknown, unless the store already hung before the crash.
func (j *judgement) withholdHangAfterTracedCrash() {
	crash, p := j.rec.testbed.tracedCrash, &j.res.Progress
	if crash == nil || p.Verdict != progressHang {
		return
	}

	limit := hangThreshold
	if j.rec.plan.Search != nil {
		limit = max(limit, j.rec.plan.Search.Recover)
	}
	if p.Start+int64(limit) < crash.T {
		return
	}
	p.Verdict = verdictUnknown
	p.Reason = run.NodeEnded
	p.Why = run.WithCaveat(p.Why, "brownout's tracer may have crashed "+crash.Node)
}

// withholdRecoveryAfterTracedCrash makes any class of recovery unknown that would accuse the store.
func (j *judgement) withholdRecoveryAfterTracedCrash() {
	crash, r := j.rec.testbed.tracedCrash, j.res.Recovery
	if crash == nil || r == nil || r.Class == run.Recovered {
		return
	}
	why := "brownout's tracer may have crashed " + crash.Node
	j.res.Recovery = &run.Recovery{Class: run.RecoveryUnknown, Why: why, Start: r.Start, End: r.End}
}

// excuseReactionToTracedCrash covers the expectations that no other excuse applies to, such as those on a majority.
func (j *judgement) excuseReactionToTracedCrash(e *run.Expectation) {
	isViolated := j.firstViolation().why != ""
	if e.Verdict == run.Fail && j.rec.testbed.tracedCrash != nil && !isViolated {
		markInconclusive(e, j.rec.findTracedCrash())
	}
}

// tracedCrashWarnings reports the crash if the verdict has another reason.
func (j *judgement) tracedCrashWarnings(verdict run.Verdict, found finding) []string {
	isReason := verdict == run.Inconclusive && found.reason == run.NodeEnded
	if j.rec.testbed.tracedCrash == nil || isReason {
		return nil
	}
	return []string{oneLine(j.rec.findTracedCrash().why)}
}
