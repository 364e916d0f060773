// Package scenariotest runs brownout scenarios as Go tests. It can be imported from any module:
//
//	func TestMain(m *testing.M) { scenariotest.Main(m) }
//
//	func TestSlowDisk(t *testing.T) {
//		scenariotest.Check(t, "testdata/slow-disk.yaml")
//	}
//
// [RegisterServer] and [RegisterClient] let a scenario use a store and a client that are written in Go.
//
// A run needs Linux and root, and in a container --privileged. Without them the test is skipped, and the skip message
// gives the reason and the remedy. So is a test whose scenario needs something else that the host lacks. With
// BROWNOUT_REQUIRE=root, these tests fail instead.
package scenariotest

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// Result is the content of a run's result.json: the verdict and its reason (Verdict and Why), per-phase metrics,
// faults, expectations and the diagnosis.
type Result = run.Result

// Verdicts of a run.
const (
	Pass         = run.Pass
	Fail         = run.Fail         // an expectation was not met
	Violation    = run.Violation    // a guarantee of the store was violated
	Inconclusive = run.Inconclusive // the run gave too little evidence for another verdict
)

// Main runs a package's tests. TestMain must call it, since a run executes the test binary again for its nodes and
// helper processes.
func Main(m *testing.M) {
	if code, ok := runner.RunHelperProcess(os.Args, scenarios.Entries{}); ok {
		exitChild(code)
	}
	if code, ok := runRegisteredProgram(os.Args); ok {
		exitChild(code)
	}

	if !flag.Parsed() {
		flag.Parse()
	}
	if testFlag("artifacts") == "true" {
		artifacts = newArtifactTree(testFlag("outputdir"))
	}
	if dir := testFlag("gocoverdir"); dir != "" {
		// Runs copy their nodes' coverage there, and go test counts it. sudo has removed the variable.
		_ = os.Setenv(gocover.DirVariable, dir)
	}

	mainCalled = true
	os.Exit(m.Run())
}

// testFlag returns the value of a flag of package testing.
func testFlag(name string) string {
	if f := flag.Lookup("test." + name); f != nil {
		return f.Value.String()
	}
	return ""
}

// mainCalled is true once Main has started the tests.
var mainCalled bool

// Run runs a scenario and returns its result, whatever the verdict. Use [Check] to also require a verdict. The scenario
// is YAML text, a file name or the name of a built-in scenario. Each element of set overrides a field, as in "seed=7"
// or "target.nodes=5".
//
// The test is skipped if this host cannot run the scenario, unless BROWNOUT_REQUIRE names root. It fails if the
// scenario is invalid or the run has no verdict. The run directory, with report.html, is kept if the test fails.
// go test -artifacts keeps every run.
func Run(t testing.TB, scenario string, set ...string) Result {
	t.Helper()
	if !mainCalled {
		t.Fatal("scenariotest: TestMain is missing: func TestMain(m *testing.M) { scenariotest.Main(m) }")
	}
	sc, source, err := loadScenario(scenario, set)
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.Resolve(sc, sc.Seed, "go test")
	if err != nil {
		t.Fatal(err)
	}
	for _, warning := range p.Warnings {
		t.Log("warning:", warning)
	}
	if err := substituteRegisteredCommands(p.Target); err != nil {
		t.Fatal(err)
	}
	requirePrivileges(t)

	id := runner.NewID(p.Scenario)
	dir := filepath.Join(artifacts.dirFor(t), id)
	out := runner.Run(t.Context(), runner.Options{
		Plan: p, Source: source, LocateError: scenarios.Locate, Entries: scenarios.Entries{},
		Dir: dir, ID: id, StopOnViolation: true, Reproduce: reproduceCommand(t),
		Warn: func(err error) { t.Log(err) },
	})
	if out.Result.Verdict != "" {
		logResult(t, out.Result, dir)
	}

	switch {
	case errors.Is(out.Err, errors.ErrUnsupported):
		skipUnlessRequired(t, out.Err)
	case out.Err != nil:
		t.Fatalf("%v\nReproduce  %s", out.Err, reproduceCommand(t))
	case out.ExitCode == runner.ExitUnsupported && isRootRequired():
		t.Fatalf("this host could not finish the scenario: %s", out.Result.Why)
	}
	return out.Result
}

// logResult logs the short form of a result, with the path of its report.
func logResult(t testing.TB, result Result, dir string) {
	t.Helper()
	term := text.Terminal{ReportLocation: filepath.Join(dir, html.FileName)}.ForRun(dir)

	var printed strings.Builder
	if err := term.PrintResult(&printed, result); err != nil {
		t.Fatal(err)
	}
	t.Log("\n" + printed.String())
}
