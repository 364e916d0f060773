package diagnose

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestStatementEvidenceNamesTheStatementInTheSuspectsState(t *testing.T) {
	steady := run.Statement{Text: "SELECT a", State: run.StatementOnCPU, NS: 3e9}
	steadyDuringWait := steady
	steadyDuringWait.DuringLockWaitNS = 1e9
	scan := run.Statement{Text: "SELECT b", State: run.StatementOnCPU, NS: 9e8, DuringLockWaitNS: 9e8}
	waiter := run.Statement{Text: "UPDATE t", State: run.StatementOnLock, NS: 4e9}
	idle := run.Statement{State: run.StatementIdleInTransaction, NS: 9e8, DuringLockWaitNS: 9e8}
	rare := run.Statement{Text: "COMMIT", State: run.StatementOnDisk, NS: 1e7}
	const waits = "n1: backends waiting for a lock in `UPDATE t` 0 → 4; the statement with the largest increase"
	for _, tt := range []struct {
		name, culprit string
		slow          []run.Statement
		baselines     []run.Span
		want          []string
	}{
		{"largest increase", run.CulpritCPU, []run.Statement{steady, scan, waiter}, []run.Span{secs(0, 5)}, []string{
			"n1: backends on a CPU or runnable in `SELECT b` 0 → 0.9; the statement with the largest increase",
		}},
		{"no baseline", run.CulpritCPU, []run.Statement{steady, scan}, nil, []string{
			"backends on a CPU or runnable in `SELECT a`: 3 on average",
		}},
		{
			"running holder", run.CulpritLocks,
			[]run.Statement{steadyDuringWait, scan, waiter},
			[]run.Span{secs(0, 5)},
			[]string{waits, "during the lock waits, another backend ran `SELECT b`, and may hold the lock"},
		},
		{"idle holder", run.CulpritLocks, []run.Statement{idle, waiter}, []run.Span{secs(0, 5)}, []string{
			waits, "during the lock waits, another session was idle in a transaction, and may hold the lock",
		}},
		{"no holder", run.CulpritLocks, []run.Statement{steadyDuringWait, waiter}, []run.Span{secs(0, 5)}, []string{waits}},
		{"sampling noise", run.CulpritDisk, []run.Statement{rare}, nil, nil},
		{"culprit outside the database", run.CulpritNetwork, []run.Statement{scan}, nil, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var o Observations
			for at := int64(1e9); at <= 10e9; at += 1e9 {
				sample := run.StackSample{T: at, IntervalNS: 1e9, Node: "n1", Statements: []run.Statement{steady}}
				if at > 5e9 {
					sample.Statements = tt.slow
				}
				o.addStatements(sample)
			}
			suspects := []run.Suspect{{Culprit: tt.culprit, Node: "n1"}, {Culprit: tt.culprit, Node: "n2"}}
			missing := o.measureStatements(secs(5, 10), tt.baselines).addEvidence(suspects, nil)
			if !slices.Equal(suspects[0].Evidence, tt.want) || suspects[1].Evidence != nil || missing != nil {
				t.Errorf("suspects %+v, missing %q, want the evidence %q for n1", suspects, missing, tt.want)
			}
		})
	}
}

func TestDiagnosisOfARunNamesTheStatementOrTheFlagThatSamplesIt(t *testing.T) {
	for _, tt := range []struct {
		name                   string
		sample                 run.StackSample
		wantStatement, wantTip bool
	}{
		{"asked", run.StackSample{
			Node: "n1", Statements: []run.Statement{{Text: "COMMIT", State: run.StatementOnDisk, NS: 1e9}},
		}, true, false},
		{"not asked", run.StackSample{Node: "n1", StatementsSkipped: true}, false, true},
		{"PostgreSQL is not the suspect", run.StackSample{Node: "n2", StatementsSkipped: true}, false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			disk := map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}
			o := syntheticRun{faultRates: disk, writeDelay: 20e6}.observations()
			for at := int64(1e9); at <= runEnd; at += 1e9 {
				sample := tt.sample
				sample.T = at
				sample.IntervalNS = 1e9
				if at <= faultStart || at > faultEnd {
					sample.Statements = nil
				}
				o.addStacks(sample, map[stackKey]codeLocation{})
			}
			d := o.diagnoseAndCheck(t, Options{BlackBox: true})
			evidence := strings.Join(d.Suspects[0].Evidence, "\n")
			if strings.Contains(evidence, "`COMMIT`") != tt.wantStatement ||
				slices.Contains(d.Missing, statementsHint) != tt.wantTip {
				t.Errorf("missing %q, evidence:\n%s", d.Missing, evidence)
			}
		})
	}
}
