package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// ampleOpenFileLimit is the limit on open files that servers usually request. A store that reaches so high a limit is
// assumed to leak file descriptors.
const ampleOpenFileLimit = 65535

// markInconclusiveIfOutOfFiles makes a run inconclusive if a process ran out of open files under a low limit that it
// inherited from brownout's caller. It does not change a violation, or a failure under a limit that the scenario sets.
func (j *judgement) markInconclusiveIfOutOfFiles() {
	res := j.res
	limit := j.rec.Manifest.Host.FileLimit
	if limit == 0 || limit >= ampleOpenFileLimit || res.Verdict == run.Pass || res.Verdict == run.Violation {
		return
	}
	if res.Reason == run.WasInterrupted || res.Reason == run.DiskFull {
		return
	}
	setByScenario := res.Reason != run.TestbedBroken && j.failedUnderOwnFileLimit()
	if setByScenario || !ranOutOfFiles(res) {
		return
	}
	why := fmt.Sprintf("a process ran out of open files under the host's limit of %d", limit)
	if res.Progress.Verdict == findings.Hang {
		res.Progress.Verdict = findings.Unknown
		res.Progress.Why = findings.JoinReasons(res.Progress.Why, "but "+why)
	}
	res.HiddenReason = ""
	j.makeRunInconclusive(findings.Finding{Reason: run.FileLimit, Why: why})
}

// failedUnderOwnFileLimit reports whether the scenario sets the limit of open files of a node that failed. If no node
// failed, any node counts.
func (j *judgement) failedUnderOwnFileLimit() bool {
	failed := j.res.FailedNodes
	target := j.rec.Plan.Target
	return slices.ContainsFunc(target.Layout(), func(n plan.Node) bool {
		hasFailed := slices.ContainsFunc(failed, func(f run.FailedNode) bool { return f.Node == n.Name })
		return (hasFailed || len(failed) == 0) && setsOpenFileLimit(target, n)
	})
}

func setsOpenFileLimit(t plan.Target, n plan.Node) bool {
	hasUlimit := slices.ContainsFunc(t.Groups, func(g plan.Group) bool {
		isContainer := g.Program != nil && g.Program.Container != nil
		return g.Name == n.Group && isContainer && g.Program.Container.Ulimits["nofile"][0] > 0
	})
	return hasUlimit || t.Resources.Of(n.Name, n.Group).Files > 0
}

// ranOutOfFiles reports whether any error that a result quotes contains the system's message for EMFILE.
func ranOutOfFiles(res *run.Result) bool {
	texts := []string{res.Why}
	for _, n := range res.FailedNodes {
		texts = slices.Concat(texts, []string{n.State, n.FirstError}, n.LogTail)
	}
	for _, e := range res.ClientErrors {
		texts = append(texts, e.Text)
	}
	return slices.ContainsFunc(texts, func(text string) bool {
		text = strings.ToLower(text)
		return strings.Contains(text, "too many open files") || strings.Contains(text, "no file descriptors available")
	})
}
