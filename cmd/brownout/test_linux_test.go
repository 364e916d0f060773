package main

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestLiveScenarioSuiteFailsIfOneScenarioFails(t *testing.T) {
	t.Parallel()
	checkSuiteWithOneFailure(t, "checks: [exit 3]", "::error file=missed.yaml,")
}

func TestAccuracyScenarioSuiteAnnotatesTheLineOfAMissedLatency(t *testing.T) {
	needs.QuietHost(t)
	checkSuiteWithOneFailure(t, "expect: [p50(put) in baseline > 10s]", "::error file=missed.yaml,line=6,title=")
}

// checkSuiteWithOneFailure runs "brownout test" on two scenarios. One has no fault and no expectation on timing, and so
// must pass. The other ends with failingLine, and must fail with the given annotation for GitHub.
func checkSuiteWithOneFailure(t *testing.T, failingLine, annotation string) {
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	for name, lastLine := range map[string]string{"held": "expect: [linearizable]", "missed": failingLine} {
		text := fmt.Sprintf(`version: 1
name: %s
target: {nodes: 1}
workload: {keys: {count: 5}, load: {rate: 100/s}, timeout: 30s}
timeline: {baseline: 1s}
%s
`, name, lastLine)
		if err := os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := newCLICommand(t.Context(), dir, "test", "-count=1", "-junit", "all/junit.xml", "--out", "out")
	cmd.Env = append(cmd.Env, "GITHUB_ACTIONS=true", "GITHUB_STEP_SUMMARY=page.md", "GITHUB_WORKSPACE="+dir)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	_ = cmd.Run() // the exit code is checked below
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) < 4 {
		t.Fatalf("%d lines:\n%s%s", len(lines), out.String(), errOut.String())
	}

	for _, name := range []string{"held", "missed"} {
		res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "out", name+"-1")))
		if err != nil {
			t.Fatalf("%v\n%s%s", err, out.String(), errOut.String())
		}
		if want := map[string]run.Verdict{"held": run.Pass, "missed": run.Fail}[name]; res.Verdict != want {
			t.Errorf("%s is a %s, want %s: %s", name, res.Verdict, want, res.Why)
		}
		checkReproduceLineRepeatsPlan(t, dir, filepath.Join("out", name+"-1"))
		if !slices.ContainsFunc(lines, func(l string) bool {
			return strings.HasPrefix(l, execute.StatusWord(res.ExitCode)+" ") && strings.Contains(l, " "+name+" ") &&
				strings.Contains(l, res.Why)
		}) {
			t.Errorf("no line says that %s is a %s:\n%s", name, res.Verdict, out.String())
		}
	}

	worst := run.Fail.ExitCode()
	if code := cmd.ProcessState.ExitCode(); code != worst || lines[0] != lines[len(lines)-1] ||
		!strings.HasPrefix(lines[len(lines)-1], execute.StatusWord(worst)+" ") {
		t.Errorf("exit %d, want %d, and the last line is %s\n%s", code, worst, lines[len(lines)-1], errOut.String())
	}
	checkContainsInOrder(t, out.String(), "\n"+annotation)

	if !console.IsFile(filepath.Join(dir, "out", "test.html")) {
		t.Error("the suite has no page")
	}
	page, err := os.ReadFile(filepath.Join(dir, "page.md"))
	if err != nil || !strings.Contains(string(page), ": missed\n") {
		t.Errorf("the step's summary is %q, %v", page, err)
	}
	for _, file := range []string{"all/junit.xml", "out/junit.xml"} {
		var all struct {
			Suites []struct{} `xml:"testsuite"`
		}
		b, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil || xml.Unmarshal(b, &all) != nil || len(all.Suites) != 2 {
			t.Errorf("%s has %d suites, want 2; %v", file, len(all.Suites), err)
		}
	}
	checkNothingIsLeft(t, before)
}
