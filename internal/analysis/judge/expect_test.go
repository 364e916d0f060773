package judge

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestEvaluatedExpectationKeepsItsFileAndLine(t *testing.T) {
	for text, want := range map[string]record.ExpectationCategory{
		"linearizable":                  record.CategoryHistory,
		"no acknowledged write is lost": record.CategoryHistory,
		"serializable":                  record.CategoryHistory,
		" MAX  in recovery<1s ":         record.CategoryMetric,
		"max in recovery < 2x baseline": record.CategoryRelativeMetric,
		"max in recovery <":             record.CategoryMetric,
	} {
		j, p := newTwoPhaseJudgement(t, text, nil)
		j.rec.Checker = checkers.RegisterChecker{}
		e, category := j.evaluate(p), p.Category()
		judgetest.AssertEqual(t, text, category, want)
		judgetest.AssertEqual(t, text, fmt.Sprintf("%s:%d: %s", e.File, e.Line, e.Text), "scenario.yaml:7: "+text)
	}
}

func TestConsistencyExpectationIsDecidedByTheWorkloadsEquivalentCheck(t *testing.T) {
	const durable = "no acknowledged write is lost"
	for _, tt := range []struct {
		workload, text string
		check          string // the only check of the run, which is violated
		wantText       string // "" if the expectation does not refer to a named check
	}{
		{"lease", "linearizable", "exclusive", "exclusive"},
		{"queue", durable, "complete", "complete"},
		{"txn", durable, "durable", durable},
		{"txn", "snapshot-isolation", "snapshot isolation", "snapshot-isolation"},
		{"txn", "errors = 0", "durable", ""},
		{plan.HTTPKind, "linearizable", "linearizable", ""},
	} {
		j, p := newTwoPhaseJudgement(t, tt.text, nil)
		j.rec.Plan.Load.Kind = tt.workload
		j.res.Checks = []run.Check{{Name: tt.check, Verdict: run.Violation, Why: "why"}}
		var want run.Expectation
		if tt.wantText != "" {
			want = run.Expectation{Text: tt.wantText, File: "scenario.yaml", Line: 7, Verdict: run.Fail, Why: "why"}
		}
		got, ok := j.evaluateNamedCheck(p)
		judgetest.AssertEqual(t, tt.workload+": "+tt.text, got, want)
		judgetest.AssertEqual(t, tt.workload+": "+tt.text, ok, tt.wantText != "")
	}
}

// A violation still fails its expectation in an interrupted run.
func TestInterruptMakesAFailedCheckCommandInconclusive(t *testing.T) {
	for _, tt := range []struct {
		name       string
		check      run.Verdict
		lastEvent  run.EventType
		want       run.Verdict
		wantReason run.Reason
	}{
		{"a command fails", run.Fail, run.RunEnded, run.Fail, run.CheckFailed},
		{"a command fails in an interrupted run", run.Fail, run.Interrupted, run.Inconclusive, run.WasInterrupted},
		{"a violation in an interrupted run", run.Violation, run.Interrupted, run.Fail, ""},
		{"an undecided command", run.Inconclusive, run.Interrupted, run.Inconclusive, run.CheckFailed},
	} {
		j := newPassingJudgement(t, withRecordedEvent(run.Event{Type: tt.lastEvent}), withParsedExpectation(t, "check audit"))
		j.rec.Checker = checkers.RegisterChecker{}
		check := []run.Check{{Name: "audit", Verdict: tt.check, Reason: run.CheckFailed}}
		if tt.check == run.Violation {
			j.res.Checks = check
		} else {
			j.commandChecks = check
		}

		j.decideVerdict()
		e := j.res.Expectations[0]
		judgetest.AssertEqual(t, tt.name, e.Verdict, tt.want)
		judgetest.AssertEqual(t, tt.name, e.Reason, tt.wantReason)
	}
}

// A slow host can only raise the value, so a value below the limit needs no correction for disturbances.
func TestReplicationLagBelowTheExpectedLimitIsNotCorrectedForHostNoise(t *testing.T) {
	var samples []run.Sample
	for at := s / 2; at < 20*s; at += s {
		values := map[string]float64{run.ReplicationLag: 5}
		samples = append(samples, run.Sample{T: at, Node: "n1", Source: run.ReplicationSource, Values: values})
	}
	for text, wantCorrected := range map[string]bool{
		"max(lag) < 9":                       false,
		"max(lag) > 9":                       false,
		"max(lag) < 2":                       true,
		"max(lag) > 2":                       true,
		"max(lag) in recovery < 9x baseline": true,
		"max in recovery < 1s":               true,
	} {
		j, p := newTwoPhaseJudgement(t, text, nil)
		j.rec.Fsys = judgetest.TelemetryOf(t, samples...)
		j.rec.Correction = judgetest.WithoutStall(0, 0)
		judgetest.AssertEqual(t, text, j.adjustedForTelemetry(p).rec.Correction != nil, wantCorrected)
	}
}

// An action's recovery time is computed only if an expectation needs it.
func TestRecoveryTimeAfterAnActionIsComputedOnlyIfAnExpectationUsesIt(t *testing.T) {
	for text, wantComputed := range map[string]bool{"time_to_recover(a1) < 1s": true, "errors = 0": false} {
		j, _ := newTwoPhaseJudgement(t, text, func(o *history.Op) {
			if o.Due >= 11*s && o.Due < 14*s {
				o.Outcome = history.Fail
			}
		})
		j.res.Actions = []run.Action{
			{ID: "a1", Kind: plan.Exec, Nodes: []string{"n1"}, Start: 11 * s, End: 12 * s, Verified: run.EffectVerified},
		}
		var source metric.Source
		j.addTelemetryAndEntries(&source)
		judgetest.AssertEqual(t, text, source.Faults[0].Recovery > 0, wantComputed)
		source.Faults[0].Recovery = 0
		judgetest.AssertEqual(t, text, source.Faults, []metric.Fault{{Fired: true, Fault: run.Fault{
			ID: "a1", Kind: plan.Exec, Nodes: []string{"n1"}, Start: 11 * s, End: 12 * s, Bit: run.EffectVerified,
			Healed: run.HealedYes,
		}}})
	}
}

func TestCatchUpTimeIsMeasuredFromTelemetry(t *testing.T) {
	j := &judgement{
		rec: &record.Record{Fsys: judgetest.TelemetryOf(t, judgetest.PositionSample("n1", 3*s, 10, 10))},
		res: &run.Result{},
	}
	var source metric.Source
	j.addTelemetryAndEntries(&source)
	judgetest.AssertEqual(t, "reading", source.CatchUp(metric.Series{}, judgetest.FaultOnN1HealedAt2s),
		judgetest.CaughtUpResult("n1", s))
}
