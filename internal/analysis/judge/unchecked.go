package judge

import (
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// markUnchecked marks the parts of res as not checked for which the run has no data, so that they do not appear as ok.
func markUnchecked(rec *record.Record, res *run.Result) {
	if r := &res.Replicas; r.Verdict == findings.OK && rec.Plan.Target.Nodes == 1 {
		r.Verdict = run.NotChecked
		r.Why = "there is only one replica"
	}
	if rec.History.NumOps > 0 {
		return
	}
	const why = "no operation was recorded"
	res.Load.Verdict = run.NotChecked
	res.Load.Why = why
	res.Diagnosis = run.UncheckedDiagnosis(why)
	if res.Replicas.Verdict != findings.Diverged {
		res.Replicas.Verdict = run.NotChecked
		res.Replicas.Why = why
	}
	if len(rec.Testbed.HostPhases) == 0 {
		res.Host.Noise = findings.Unknown
		res.Host.Why = "the run ended before the host was measured"
	}
}
