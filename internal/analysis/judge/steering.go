package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The load tool of a steered run is a test. It decides when to send requests, so a pause in them proves nothing.

// steeringChecks returns the check that holds the exit of a steered run's test, or nil for another run.
func steeringChecks(rec *record.Record) []run.Check {
	if !rec.Plan.Load.IsSteered() {
		return nil
	}

	exit := run.CheckData{Error: "the run ended first"}
	if rec.Testbed.Tool != nil && rec.Testbed.Tool.Exit != nil {
		exit = *rec.Testbed.Tool.Exit
	}
	c := judgeCheckCommand(record.CheckCommandRun{CheckData: exit}, run.SteeringCheck)
	if c.Verdict != run.Pass {
		c.Why = "the test " + c.Brief + findings.OutputTail(c.Output)
	}
	return []run.Check{c}
}

// findUntestedCluster returns a finding if the test of a steered run did not meet the cluster, or did not get a fault
// or an action that it asked for.
func (j *judgement) findUntestedCluster() findings.Finding {
	rec := j.rec
	if !rec.Plan.Load.IsSteered() {
		return findings.Finding{}
	}

	if i := slices.IndexFunc(rec.Events, isRefusedStep); i >= 0 {
		return findings.Finding{Reason: run.FaultNotFired, Why: findings.OneLine(rec.Events[i].Text)}
	}
	if rec.FindOp(record.AllTime, func(*history.Op) bool { return true }) == nil {
		return findings.Finding{
			Reason: run.ToolBroken,
			Why:    "the test sent no request to a node, so it says nothing about the cluster",
		}
	}
	return findings.Finding{}
}

func isRefusedStep(e run.Event) bool { return e.Type == run.Note && e.Kind == run.RefusedStepNote }

// steeringWarnings reports the faults of a steered run that none of its requests met, or that it asked for none.
func (j *judgement) steeringWarnings() []string {
	if !j.rec.Plan.Load.IsSteered() {
		return nil
	}

	if len(j.res.Faults)+len(j.res.Actions) == 0 && !slices.ContainsFunc(j.rec.Events, isRefusedStep) {
		return []string{"the test requested no fault and no action"}
	}

	var unmet []string
	for _, f := range j.res.Faults {
		if f.Overlap == 0 && f.Bit == run.EffectVerified && !heldTestsPackets(f) {
			unmet = append(unmet, f.ID)
		}
	}
	if unmet == nil {
		return nil
	}
	return []string{fmt.Sprintf(
		"the test sent no request during %s, so the client impact is not checked", strings.Join(unmet, ", "))}
}

// heldTestsPackets reports whether a fault on the test's own links met its traffic. That may be only a handshake, which
// is no request.
func heldTestsPackets(f run.Fault) bool {
	return f.Measured[run.LinksUsedKey] == true && !slices.ContainsFunc(f.Site().Links, isBetweenNodes)
}

// withholdUnfoundedNoSlowdown replaces the diagnosis "no slowdown" unless the test's latencies confirm it. The diagnosis
// needs seconds of steady requests, and a test may send only a few. Without reliable latencies, it replaces any.
func withholdUnfoundedNoSlowdown(rec *record.Record, res *run.Result) {
	const maxRatio, minRequests = 2, 20
	if why := rec.Testbed.Tool.UnreliableLatency(); why != "" {
		res.Diagnosis = run.UncheckedDiagnosis(why)
	}
	if !rec.Plan.Load.IsSteered() || res.Diagnosis.Answer != run.AnswerNoSlowdown || len(res.Phases) == 0 {
		return
	}

	baseline := res.Phases[0].Ops[loadmetrics.AllKinds].Response
	mayBeSlow := func(p run.Period) bool {
		during := p.Ops.Response
		isSlower := during.P50 > maxRatio*baseline.P50 || during.Max > maxRatio*baseline.Max
		return isSlower || p.Ops.OK == 0 || p.Ops.Unknown+p.Ops.Fail > 0
	}
	if baseline.N < minRequests || slices.ContainsFunc(res.Periods, mayBeSlow) {
		res.Diagnosis = run.UncheckedDiagnosis("it needs a few seconds of steady requests before and during a fault")
	}
}
