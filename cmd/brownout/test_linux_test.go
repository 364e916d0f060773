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

	"brownout/internal/campaign/suite"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// The test runs two scenarios. One of them expects a higher latency than the store has, so a busy host cannot explain
// its failure.
func TestScenarioSuiteFailsIfOneScenarioFails(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	for name, minLatency := range map[string]string{"held": "1us", "missed": "10s"} {
		text := fmt.Sprintf(`version: 1
name: %s
workload: {keys: {count: 30}, load: {rate: 100/s}}
timeline: {warmup: 500ms, baseline: 1s, recovery: 500ms}
expect:
  - linearizable
  - p50(put) in recovery > %s
`, name, minLatency)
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
	var codes []int
	for _, name := range []string{"held", "missed"} {
		res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "out", name+"-1")))
		if err != nil {
			t.Fatalf("%v\n%s%s", err, out.String(), errOut.String())
		}
		if want := map[string]run.Verdict{"held": run.Pass, "missed": run.Fail}[name]; res.Verdict != want {
			if res.Verdict != run.Inconclusive { // a busy host can cause this; both reports must then agree on it
				t.Errorf("%s is a %s, want %s: %s", name, res.Verdict, want, res.Why)
			}
			t.Logf("%s is inconclusive: %s", name, res.Why)
		}
		checkReproduceLineRepeatsPlan(t, dir, filepath.Join("out", name+"-1"))
		codes = append(codes, res.ExitCode)
		if !slices.ContainsFunc(lines, func(l string) bool {
			return strings.HasPrefix(l, statusWord(res.ExitCode)+" ") && strings.Contains(l, " "+name+" ") &&
				strings.Contains(l, res.Why)
		}) {
			t.Errorf("no line says that %s is a %s:\n%s", name, res.Verdict, out.String())
		}
	}
	worst := suite.WorstCode(codes...)
	if code := cmd.ProcessState.ExitCode(); code != worst || lines[0] != lines[len(lines)-1] ||
		!strings.HasPrefix(lines[len(lines)-1], statusWord(worst)+" ") {
		t.Errorf("exit %d, want %d, and the last line is %s\n%s", code, worst, lines[len(lines)-1], errOut.String())
	}
	if want := map[int]string{1: "error", 4: "warning"}[codes[1]] +
		" file=missed.yaml,line=7,title="; !strings.Contains(out.String(), "\n::"+want) {
		t.Errorf("no annotation %q in\n%s", want, out.String())
	}
	if !isFile(filepath.Join(dir, "out", "test.html")) {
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
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind:\n  %s", strings.Join(left, "\n  "))
	}
}
