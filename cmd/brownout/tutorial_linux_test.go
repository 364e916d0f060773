package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/doctest"
	"brownout/internal/dev/needs"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

const tutorialPath = "docs/start/tutorial.md"

// shellCommandsInDoc returns the lines of a page's sh blocks, without their comments.
func shellCommandsInDoc(t *testing.T, name string) (commands []string) {
	t.Helper()
	for line := range strings.Lines(strings.Join(codeBlocks(t, name, "sh"), "")) {
		command, _, _ := strings.Cut(line, " #")
		commands = append(commands, strings.TrimSpace(command))
	}
	return commands
}

var shellWordPattern = regexp.MustCompile(`'[^']*'|\S+`)

// brownoutArgs splits a brownout command as a shell would.
func brownoutArgs(t *testing.T, command string) (args []string) {
	t.Helper()
	rest, ok := strings.CutPrefix(strings.TrimPrefix(command, "sudo "), "brownout ")
	if !ok {
		t.Fatalf("%q is no brownout command", command)
	}
	for _, word := range shellWordPattern.FindAllString(rest, -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	return args
}

// The README's commands must also be in the tutorial, because only the tutorial's commands are run by a test. The
// script .ci/install tests the install command.
func TestReadmeCommandsAreInTheTutorial(t *testing.T) {
	for _, command := range shellCommandsInDoc(t, "README.md") {
		if !slices.Contains(shellCommandsInDoc(t, tutorialPath), command) {
			t.Errorf("no test runs the README's %q: add it to the tutorial", command)
		}
	}
}

func TestLiveTutorialCommandsWork(t *testing.T) {
	t.Parallel()
	followTutorial(t)
}

func TestAccuracyTutorialCommandsGiveTheDocumentedResults(t *testing.T) {
	needs.QuietHost(t)
	dir, results := followTutorial(t)

	checkPassed(t, results[0])
	if slow := results[1]; slow.Verdict != run.Fail || slow.Reason != run.ExpectationMissed {
		t.Errorf("verdict %s (%s), want a missed expectation: %s", slow.Verdict, slow.Reason, slow.Why)
	}
	checkTraceExplainsSlowFsync(t, dir, "latest")
}

// followTutorial runs the tutorial's commands in an empty directory, and checks what holds at any speed. It returns the
// directory and the results of the two runs.
func followTutorial(t *testing.T) (string, []run.Result) {
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	begun := time.Now()
	var results []run.Result
	for _, command := range shellCommandsInDoc(t, tutorialPath) {
		args := brownoutArgs(t, command)
		if strings.HasPrefix(command, "sudo ") {
			results = append(results, runTutorialScenario(t, dir, args))
			continue
		}
		stdout, stderr, code := runBrownoutIn(t, dir, args...)
		if code != 0 || stdout == "" {
			t.Fatalf("%s: exit %d\n%s%s", command, code, stdout, stderr)
		}
	}
	if len(results) != 2 {
		t.Fatalf("%d runs, want 2", len(results))
	}
	if slow := results[1]; slow.Verdict == run.Pass {
		t.Errorf("writes took under 10 ms although each fsync took 20 ms: %s", slow.Why)
	}
	checkNothingIsLeft(t, before)

	const latest = "./runs/latest"
	if !console.IsFile(filepath.Join(dir, latest, "report.html")) {
		t.Errorf("%s has no report", latest)
	}
	checkTelemetryMetricsAreKnown(t, filepath.Join(dir, latest))
	checkTraceFollowsSlowestWrite(t, dir, latest)
	checkTraceExports(t, dir, latest, begun, time.Now())
	return dir, results
}

// runTutorialScenario executes a "brownout run" command with a shorter timeline and a higher rate. It verifies that
// "brownout check" reproduces the verdict.
func runTutorialScenario(t *testing.T, dir string, args []string) (res run.Result) {
	t.Helper()
	for _, set := range []string{
		"timeline.warmup=500ms", "timeline.baseline=1s", "timeline.faults[0].for=2s", "timeline.recovery=1s",
		"workload.load={rate: 200/s, clients: 64}",
	} {
		args = append(args, "--set", set)
	}
	stdout, stderr, code := runBrownoutIn(t, dir, append(args, "-o", "json")...)
	if err := json.Unmarshal([]byte(stdout), &res); err != nil {
		t.Fatalf("stdout is not a result: %v\n%s\n%s", err, stdout, stderr)
	}
	if code != res.ExitCode || code != res.Verdict.ExitCode() {
		t.Errorf("exit %d, exit_code %d, verdict %s", code, res.ExitCode, res.Verdict)
	}
	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	checkMeasuredAtLeast(t, res.Faults[0], "node_hits", 1)

	again, _, codeAgain := runBrownoutIn(t, dir, "check", "latest", "-o", "json")
	var c run.Consistency
	if err := json.Unmarshal([]byte(again), &c); err != nil || codeAgain != code || c.Ops != res.Consistency.Ops {
		t.Errorf("check: exit %d, %v, %+v; want exit %d and the same consistency", codeAgain, err, c, code)
	}
	return res
}

// The test generates the sample output in the tutorial and the README: the starter scenario's plan, and the results
// that "make screenshots" stored.
func TestGeneratedTutorialOutputIsUpToDate(t *testing.T) {
	dir := t.TempDir()
	runBrownoutIn(t, dir, "init")
	plan, stderr, code := runBrownoutIn(t, dir, "run", "scenario.yaml", "--dry-run", "-o", "text")
	if code != 0 {
		t.Fatalf("dry run: exit %d\n%s", code, stderr)
	}
	doctest.CheckGenerated(t, "../../"+tutorialPath, "plan", doctest.CodeBlock("text", plan))
	pass := formatStoredResult(t, "pass")

	_, demo := demoRecording.judge(t)
	doctest.CheckGenerated(t, "../../README.md", "result", formatResult(t, demo))
	doctest.CheckGenerated(t, "../../"+tutorialPath, "result", pass)
	doctest.CheckGenerated(t, "../../"+tutorialPath, "failure", formatStoredResult(t, "fail"))
}

// formatStoredResult formats a stored result for 80 columns, without the lines that name the run's directory.
func formatStoredResult(t *testing.T, name string) string {
	t.Helper()
	res, err := run.ReadResult(os.DirFS("testdata/tutorial/" + name))
	if err != nil {
		t.Fatal(err)
	}
	return formatResult(t, res)
}

func formatResult(t *testing.T, res run.Result) string {
	t.Helper()
	res.Reproduce = ""

	var b strings.Builder
	term := text.Terminal{Width: 80}
	if err := term.PrintResult(&b, res); err != nil {
		t.Fatal(err)
	}
	return doctest.CodeBlock("text", b.String())
}
