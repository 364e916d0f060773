package judge

import "brownout/internal/run"

// markUnchecked marks the parts of res as not checked for which the run has no data, so that they do not appear as ok.
func (rec *record) markUnchecked(res *run.Result) {
	if r := &res.Replicas; r.Verdict == verdictOK && rec.plan.Target.Nodes == 1 {
		r.Verdict = run.NotChecked
		r.Why = "there is only one replica"
	}
	if rec.history.numOps > 0 {
		return
	}
	const why = "no operation was recorded"
	res.Load.Verdict = run.NotChecked
	res.Load.Why = why
	res.Diagnosis = run.Diagnosis{Answer: run.NotChecked, Text: "not checked: " + why, Suspects: []run.Suspect{}}
	if res.Replicas.Verdict != replicasDiverged {
		res.Replicas.Verdict = run.NotChecked
		res.Replicas.Why = why
	}
	if len(rec.testbed.hostPhases) == 0 {
		res.Host.Noise = verdictUnknown
		res.Host.Why = "the run ended before the host was measured"
	}
}
