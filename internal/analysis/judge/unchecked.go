package judge

import "brownout/internal/run"

// markUnchecked replaces each "ok" that rests on no evidence.
func (rec *record) markUnchecked(res *run.Result) {
	if r := &res.Replicas; r.Verdict == progressOK && rec.plan.Target.Nodes == 1 {
		r.Verdict, r.Why = run.NotChecked, "there is only one replica"
	}
	if rec.history.n > 0 {
		return
	}
	const why = "no operation was recorded"
	res.Load.Verdict, res.Load.Why = run.NotChecked, why
	res.Diagnosis = run.Diagnosis{Answer: run.NotChecked, Text: "not checked: " + why, Suspects: []run.Suspect{}}
	if res.Replicas.Verdict != diverged {
		res.Replicas.Verdict, res.Replicas.Why = run.NotChecked, why
	}
	if len(rec.bed.hosts) == 0 {
		res.Host.Noise, res.Host.Why = unknown, "the run ended before the host was measured"
	}
}
