package judge

import (
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/run"
)

// markInconclusiveIfAccessDenied makes a run inconclusive if an access that the host's security policy denied may
// explain why it did not pass. Otherwise the first denial is a warning.
func (j *judgement) markInconclusiveIfAccessDenied() {
	var denials []run.Event
	for _, e := range j.rec.Events {
		if e.Type == run.PolicyDenied {
			denials = append(denials, e)
		}
	}
	if len(denials) == 0 {
		return
	}
	res := j.res
	i := slices.IndexFunc(denials, j.mayExplainVerdict)
	if i < 0 {
		res.Warnings = append(res.Warnings, findings.OneLine(denials[0].Text))
		return
	}
	denial := findings.Finding{Reason: run.HostPolicy, Why: findings.OneLine(denials[i].Text)}
	if res.Progress.Verdict == findings.Hang {
		res.Progress.Verdict = findings.Unknown
		res.Progress.Why = findings.JoinReasons(res.Progress.Why, "but "+denial.Why)
	}
	j.makeRunInconclusive(denial)
}

// mayExplainVerdict reports whether an access that the host's security policy denied affected the component that the
// verdict blames, at a time when it could matter. Programs often tolerate a denied access, so a denial at a node's
// start does not excuse a failure under load.
func (j *judgement) mayExplainVerdict(denial run.Event) bool {
	d, _ := run.Unpack[run.DenialData](denial) // the event was validated when it was read
	switch j.res.Reason {
	case run.ToolBroken, run.ClientBroken, run.CheckNotRun, run.SetupFailed, run.TestbedBroken:
		return true
	case run.CheckFailed:
		return j.res.Verdict == run.Fail && denial.T >= j.rec.LoadEnd()
	case run.NeverReady, run.NodeEnded, run.NotRecovered, run.Hang, run.RequestFailing:
		load, started := j.rec.LastEvent(run.LoadStarted)
		return d.Nodes && (!started || denial.T >= load.T)
	case run.ExpectationMissed:
		return d.Nodes && denial.T >= 0 && len(j.res.ClientErrors) > 0
	}
	return false
}
