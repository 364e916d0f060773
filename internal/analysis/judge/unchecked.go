package judge

import "brownout/internal/run"

// markUnchecked replaces each "ok" verdict in res for which there is no evidence.
func (rec *record) markUnchecked(res *run.Result) {
	if r := &res.Replicas; r.Verdict == verdictOK && rec.plan.Target.Nodes == 1 {
		r.Verdict = run.NotChecked
		r.Why = "there is only one replica"
	}
	if rec.history.n > 0 {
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
	if len(rec.testbed.hosts) == 0 {
		res.Host.Noise = verdictUnknown
		res.Host.Why = "the run ended before the host was measured"
	}
}
