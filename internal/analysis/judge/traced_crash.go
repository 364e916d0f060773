package judge

import (
	"cmp"
	"fmt"
	"io/fs"

	"brownout/internal/analysis/judge/internal/findings"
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

// doubtTracer returns a doubt for the first crash that the tracer may have caused. The crash of another process is still
// the store's.
func (j *judgement) doubtTracer() doubts {
	e := j.rec.Testbed.TracedCrash
	if e == nil {
		return nil
	}

	what := describeUnexpectedExit(*e)
	if e.Type != run.NodeExited {
		what = fmt.Sprintf("%s before %s", e.Text, quantity.TimeOffset(e.T))
	}
	why := run.WithCaveat(what, "brownout had traced that process, and may have caused this")
	return doubts{{
		Finding:     findings.Finding{Reason: run.NodeEnded, Why: why},
		explains:    hang | noRecovery | incompleteRun,
		span:        since(e.T),
		forbidsPass: true,
		isWarning:   true,
	}}
}
