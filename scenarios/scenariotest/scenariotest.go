// Package scenariotest runs scenarios from go test, also in modules of their own:
//
//	func TestMain(m *testing.M) { scenariotest.Main(m) }
//
//	func TestSlowDisk(t *testing.T) {
//		scenariotest.Check(t, "testdata/slow-disk.yaml")
//	}
//
// [RegisterServer] and [RegisterClient] let a scenario use a store and a client that are written in Go.
//
// Runs need Linux and root. Without them a test is skipped, with the reason.
package scenariotest

import (
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// Result is a run's result.json: the Verdict, its reason Why, per-phase metrics, faults, expectations and diagnosis.
type Result = run.Result

// Verdicts of a run.
const (
	Pass         = run.Pass
	Fail         = run.Fail         // an expectation was missed
	Violation    = run.Violation    // a guarantee of the store was violated
	Inconclusive = run.Inconclusive // the run cannot answer the question
)

// Main runs a package's tests. TestMain must call it, since a run executes the test binary again for its nodes and
// helper processes.
func Main(m *testing.M) {
	if code, ok := runner.Helper(os.Args); ok {
		os.Exit(code)
	}
	if code, ok := runRegistered(os.Args); ok {
		os.Exit(code)
	}
	ready = true
	os.Exit(m.Run())
}

// ready is set by Main.
var ready bool

// Run runs a scenario and returns its result, whatever the verdict; [Check] also judges it. The scenario is YAML text,
// a file or a built-in name. Each of set overrides a field, as in "seed=7" or "target.nodes=5".
//
// The test is skipped if this host cannot run the scenario, and fails if the scenario is invalid or the run has no
// verdict. The run directory, with report.html, is a test artifact: go test -artifacts keeps it.
func Run(t testing.TB, scenario string, set ...string) Result {
	t.Helper()
	if !ready {
		t.Fatal("scenariotest: TestMain is missing: func TestMain(m *testing.M) { scenariotest.Main(m) }")
	}
	sc, source, err := load(scenario, set)
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.Resolve(sc, sc.Seed, "go test")
	if err != nil {
		t.Fatal(err)
	}
	if err := bindRegistered(p.Target); err != nil {
		t.Fatal(err)
	}
	needs.Host(t, needs.Need{Name: needs.Root.Name, Check: needs.Root.Check}) // -short is for the caller to interpret
	id := runner.NewID(p.Scenario)
	dir := filepath.Join(t.ArtifactDir(), id)
	out := runner.Run(t.Context(), runner.Options{
		Plan: p, Source: source, Locate: scenarios.Locate, Dir: dir, ID: id, Watch: true,
		Warn: func(err error) { t.Log(err) },
	})
	switch {
	case errors.Is(out.Err, errors.ErrUnsupported):
		t.Skip(out.Err)
	case out.Err != nil:
		t.Fatal(out.Err)
	}
	var printed strings.Builder
	if err := text.Text(&printed, out.Result, false); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s\nRun        %s", printed.String(), dir)
	if keep := flag.Lookup("test.artifacts"); keep != nil && keep.Value.String() == "false" {
		t.Log("the run directory is deleted when the test ends; go test -artifacts keeps it")
	}
	return out.Result
}
