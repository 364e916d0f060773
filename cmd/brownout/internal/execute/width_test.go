package execute

import (
	"errors"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestResultsOfRunsFitAndBeginWithTheirAnswer(t *testing.T) {
	consoletest.CheckLayout(t, DemoIntro, `This run starts`, false)
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleRun),
		`INCONCLUSIVE  slow-leader-disk .*\n  other programs`, false)
	consoletest.CheckLayout(t, consoletest.PrintedBy(printExampleSuite),
		`INCONCLUSIVE +2 runs: .*\n\nINCONCLUSIVE +slow-leader-disk`, false)
}

var exampleOutcome = text.Outcome{
	Scenario: "slow-leader-disk", Dir: "runs/1", ExitCode: 4,
	Result: run.Result{
		Schema: run.ResultSchema, Scenario: "slow-leader-disk", Verdict: run.Inconclusive,
		Why: consoletest.LongSentence,
	},
}

func printExampleRun(o *console.Output) {
	callbacks := newRunnerOptions(o, LoadedScenario{Plan: &plan.Plan{}}, exampleOutcome.Dir, "1", "")
	callbacks.Event(run.Event{T: 1e9, Type: run.Note, Text: consoletest.LongSentence + "\na line of the log"})
	callbacks.Warn(errors.New(consoletest.LongSentence))
	_ = callbacks.OnResult(exampleOutcome.Result)
	printRunEnd(o, exampleOutcome, false, "")
}

func printExampleSuite(o *console.Output) {
	passed := run.Result{Schema: run.ResultSchema, Verdict: run.Pass, Why: consoletest.LongSentence}
	done := []text.Outcome{{Scenario: "steady", Result: passed}, exampleOutcome}
	reporter := SuiteReporter{Output: o, Out: o.Out, scenarios: make([]LoadedScenario, len(done))}
	for _, outcome := range done {
		reporter.reportProgress(outcome)
	}
	_ = reporter.Conclude(done, 0, 0)
}
