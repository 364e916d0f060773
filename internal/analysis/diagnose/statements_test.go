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

func TestStatementsOfAStackSampleAreSummedIntoSeries(t *testing.T) {
	var o Observations
	o.addStatements(run.StackSample{T: 2e9, IntervalNS: 2e9, Node: "n1", Statements: []run.Statement{
		{Text: "a", State: run.StatementOnCPU, NS: 1, DuringLockWaitNS: 1},
		{Text: "a", State: run.StatementOnCPU, NS: 2},
		{Text: "a", State: run.StatementOnDisk, NS: 4, DuringLockWaitNS: 3},
		{Text: "a", State: run.StatementOnLock, NS: 8, DuringLockWaitNS: 8},
	}})
	o.addStatements(run.StackSample{T: 6e9, IntervalNS: 4e9, Node: "n1", StatementsSkipped: true})
	assertEqual(t, "series", o.statements, map[statementKey]*series{
		{"n1", sampledTime, "", ""}:                   {times: []int64{1e9, 4e9}, values: []float64{2e9, 4e9}},
		{"n1", skippedTime, "", ""}:                   gaugeFrom(4e9, 4e9),
		{"n1", timeInState, "a", run.StatementOnCPU}:  gaugeFrom(1e9, 3),
		{"n1", timeInState, "a", run.StatementOnDisk}: gaugeFrom(1e9, 4),
		{"n1", timeInState, "a", run.StatementOnLock}: gaugeFrom(1e9, 8),
		{"n1", timeNotOnLock, "a", ""}:                gaugeFrom(1e9, 7),
		{"n1", timeDuringLockWait, "a", ""}:           gaugeFrom(1e9, 4),
	})
}

func TestStatementLoadHasRisenIfItDoublesAndExceedsSamplingNoise(t *testing.T) {
	for _, tt := range []struct {
		name string
		load statementLoad
		want bool
	}{
		{"twice as much", statementLoad{before: 2, now: 4, polls: 100}, true},
		{"less than twice as much", statementLoad{before: 2.5, now: 4, polls: 100}, false},
		{"as much as the noise", statementLoad{before: 0.25, now: 1.25, polls: 5}, false},
		{"more than the noise", statementLoad{before: 0.25, now: 1.25, polls: 6}, true},
	} {
		assertEqual(t, tt.name, tt.load.hasRisen(), tt.want)
	}
}

func TestStatementLoadIsItsTimeDividedByTheSampledTime(t *testing.T) {
	sampled := statementKey{node: "n1", measure: sampledTime}
	busy := statementKey{"n1", timeInState, "busy", run.StatementOnCPU}
	o := &Observations{statements: map[statementKey]*series{
		sampled: gaugeFrom(0, 1e9, 3e9, 2e9),
		busy:    gaugeFrom(0, 0.5e9, 1.5e9, 6e9),
		{"n1", timeInState, "only earlier", run.StatementOnCPU}: gaugeFrom(0, 1e9),
	}}
	period := run.Span{Start: 0.2e9, End: 0.3e9}
	baselines := []run.Span{{End: 0.1e9}, {Start: 0.1e9, End: 0.2e9}}
	const polls = 2 * statementPollsPerSecond
	assertEqual(t, "with a baseline", o.measureStatements(period, baselines), statementLoads{
		sampled: {now: 1, before: 1, hasBaseline: true, polls: polls},
		busy:    {now: 3, before: 0.5, hasBaseline: true, polls: polls},
	})
	assertEqual(t, "with a baseline that has no samples", o.measureStatements(period, []run.Span{secs(1, 2)}),
		statementLoads{sampled: {now: 1, polls: polls}, busy: {now: 3, polls: polls}})
}

func TestStatementIsAddedToTheSignalsOfEachSuspectThatItExplains(t *testing.T) {
	risen := statementLoad{before: 1, now: 4, polls: 100, hasBaseline: true}
	loads := statementLoads{
		{"n1", timeInState, "a", run.StatementOther}:  risen,
		{"n1", timeInState, "b", run.StatementOnDisk}: {now: 2, polls: 100},
		{"n1", timeInState, "c", run.StatementOnCPU}:  {before: 9, now: 9, polls: 100, hasBaseline: true},
		{"n1", timeNotOnLock, "d", ""}:                risen,
		{"n1", timeDuringLockWait, "d", ""}:           risen,
	}
	suspects := []run.Suspect{
		{Culprit: run.CulpritNetwork, Node: "n1"},
		{Culprit: run.CulpritCPU, Node: "n1"},
		{Culprit: run.CulpritBlocked, Node: "n1"},
		{Culprit: run.CulpritDisk, Node: "n1"},
	}
	want := slices.Clone(suspects)
	want[2].Signals = []run.Signal{{
		Name: "backends asleep in `a`", Node: "n1", Unit: "count", Before: 1, Now: 4,
		Why: "the statement with the largest increase",
	}}
	want[2].Statement, want[3].Statement = "a", "b"
	want[2].Evidence = []string{"n1: backends asleep in `a` 1 → 4; the statement with the largest increase"}
	want[3].Signals = []run.Signal{{
		Name: "backends waiting for the disk in `b`", Node: "n1", Unit: "count", Now: 2,
		Why: "the statement with the most time in this state",
	}}
	want[3].Evidence = []string{"backends waiting for the disk in `b`: 2 on average"}
	loads.addEvidence(suspects, nil)
	assertEqual(t, "suspects", suspects, want)
}

func TestHintToSampleStatementsIsAddedOnceIfAStatementCouldExplainASuspect(t *testing.T) {
	loads := statementLoads{{node: "n1", measure: skippedTime}: {now: 1}}
	twoSuspects := []run.Suspect{{Culprit: run.CulpritCPU, Node: "n1"}, {Culprit: run.CulpritDisk, Node: "n1"}}
	assertEqual(t, "two suspects", loads.addEvidence(twoSuspects, []string{"other"}), []string{"other", statementsHint})
	network := []run.Suspect{{Culprit: run.CulpritNetwork, Node: "n1"}}
	assertEqual(t, "a slow network", loads.addEvidence(network, nil), nil)
}

func TestLockHolderMustRunForHalfOfTheLockWaits(t *testing.T) {
	for _, tt := range []struct {
		name, node          string
		waiters, duringWait float64
		want                bool
	}{
		{"half of the time with many waiters", "n1", 4, 0.5, true},
		{"less than half", "n1", 4, 0.49, false},
		{"half of the time of rare waits", "n1", 0.5, 0.25, true},
		{"less than half of rare waits", "n1", 0.5, 0.24, false},
		{"a backend of another node", "n2", 4, 1, false},
	} {
		loads := statementLoads{
			{tt.node, timeDuringLockWait, "a", ""}: {now: tt.duringWait, polls: 100},
			{"n1", timeNotOnLock, "a", ""}:         {now: 1, polls: 100},
		}
		assertEqual(t, tt.name, loads.describeLockHolder("n1", tt.waiters) != nil, tt.want)
	}
}

func TestStatementWithTheLargestIncreaseIsChosenInAFixedOrder(t *testing.T) {
	loads := statementLoads{
		{text: "a"}: {now: 3}, {text: "b"}: {before: 1, now: 4}, {text: "c"}: {before: 8, now: 9},
		{text: "unwanted"}: {now: 20},
	}
	// Repeat, so that a result that depends on the order of the map is noticed.
	for i := 0; i < 20 && !t.Failed(); i++ {
		key, _ := loads.largestIncrease(func(k statementKey) bool { return k.text != "unwanted" })
		assertEqual(t, "statement", key.text, "b")
	}
}

func TestOtherStatementsThatBeganToWaitForALockAreNamed(t *testing.T) {
	risen := statementLoad{now: 1, polls: 100}
	main := statementKey{"n1", timeInState, "SELECT", run.StatementOnLock}
	loads := statementLoads{
		main: risen,
		{"n1", timeInState, "ALTER", run.StatementOnLock}:     risen,
		{"n2", timeInState, "elsewhere", run.StatementOnLock}: risen,
		{"n1", timeInState, "running", run.StatementOnCPU}:    risen,
		{"n1", timeInState, "usual", run.StatementOnLock}:     {before: 1, now: 1, polls: 100},
	}
	assertEqual(t, "evidence", loads.describeNewWaiter(main),
		[]string{"`ALTER` also waited for a lock, and the others may queue behind it"})
}
