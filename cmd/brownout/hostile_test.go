package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"encoding/xml"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/charmbracelet/x/ansi"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge"
	"brownout/internal/escape"
	"brownout/internal/plan"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/text"
	"brownout/internal/report/tui"
	"brownout/internal/run"
)

// hostileText contains markup or a command for each output format that brownout writes. All of it is harmless.
const hostileText = "=MARK() <b id=inj> \"q\" ]]> [l](http://127.0.0.1/) | `t`\n::error::a\n \t::warning::b\r::notice::c " +
	"##[error]d\n```\n# heading \x1b[35m\a\x7f\u009b\u202e\\"

// newHostileRun copies a recorded run into runs/ID of a new working directory. It inserts [hostileText] into every
// string that comes from a user or a store.
func newHostileRun(t *testing.T) (dir string, res run.Result) {
	t.Helper()
	recorded, err := filepath.Abs("../../internal/analysis/judge/testdata/violation")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	dir = filepath.Join(run.StoreDir, "2026-01-02T03-04-05_slow-leader-disk_k7f2")
	if err := os.CopyFS(dir, os.DirFS(recorded)); err != nil {
		t.Fatal(err)
	}
	quoted, _ := json.Marshal(hostileText)
	start := string(quoted[:len(quoted)-1])
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	texts := regexp.MustCompile(`("(?:key|value|result|node|scenario|file|provider)": ?)"`)
	for _, name := range []string{run.HistoryFile, run.EventsFile, run.PlanFile, run.ManifestFile} {
		write(name, strings.NewReplacer(
			`"clients":8,`, `"clients":8,"zero_time":"2026-01-02T03:04:05Z",`,
			`"text":"61`, `"text":`+start,
		).Replace(texts.ReplaceAllString(readFileText(t, dir, name), "${1}"+start)))
	}
	write(run.ScenarioFile, hostileText)
	write(run.TelemetryFile, `{"t_ns":1,"node":`+start+`","source":"target","values":{`+start+`":1}}`+"\n")
	if res, err = judge.Judge(t.Context(), os.DirFS(dir), judge.Options{}); err != nil || res.Verdict != run.Violation {
		t.Fatalf("the recorded run is judged %q, %v; want a violation", res.Verdict, err)
	}
	res.Target.Version, res.Warnings, res.Guarantee = hostileText, []string{hostileText}, &run.Breach{Text: hostileText}
	res.FailedNodes = []run.FailedNode{
		{Node: hostileText, State: hostileText, FirstError: hostileText, Log: hostileText, LogTail: strings.Split(hostileText, "\n")},
	}
	res.ClientErrors = []run.ClientError{{Outcome: "fail", Text: hostileText, Count: 1}}
	if err := text.WriteReports(dir, os.DirFS(dir), res); err != nil {
		t.Fatal(err)
	}
	return dir, res
}

func readFileText(t *testing.T, path ...string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

var (
	ciWorkflowCommandPattern = regexp.MustCompile(`(?m)^\s*::.*|##\[.*`)
	summaryCodeBlockPattern  = regexp.MustCompile("(?ms)^````\n.*?^````\n|^```\n\\d+ runs?:.*?^```\n")
	markdownMarkupPattern    = regexp.MustCompile("(?m)<b|[^\\\\](\\[l|\\| .?`t|`)|^# heading|http://")
)

func TestUntrustedTextIsEscapedInEveryOutputFormat(t *testing.T) {
	dir, res := newHostileRun(t)
	// checkEscaped fails the test if text lacks the word MARK from hostileText, contains a control character or matches
	// the pattern markup.
	checkEscaped := func(what, text string, markup *regexp.Regexp) {
		t.Helper()
		if !strings.Contains(text, "MARK") {
			t.Errorf("%s does not show the text:\n%s", what, text)
		}
		if i := strings.IndexFunc(text, func(r rune) bool {
			return r != '\n' && r != '\t' && !unicode.IsGraphic(r)
		}); i >= 0 {
			t.Errorf("%s has a control character: %.40q", what, text[i:])
		}
		if at := markup.FindStringIndex(text); at != nil {
			t.Errorf("%s has markup: %.60q", what, text[at[0]:])
		}
	}
	command := func(args ...string) string {
		// ignore the error: most commands exit with 3 for this run
		out, _ := exec.CommandContext(t.Context(), "brownout", args...).CombinedOutput()
		return string(out)
	}
	history := filepath.Join(dir, run.HistoryFile)

	for _, args := range [][]string{
		{"show", dir},
		{"ls"},
		{"check", history, "--explain", "explained"},
		{"check", hostileText},
		{"run", "--dry-run", hostileText + ".yaml"},
	} {
		checkEscaped("brownout "+args[0], command(args...), ciWorkflowCommandPattern)
	}
	var back run.Result
	shown := command("show", dir, "-o", "json")
	checkEscaped("JSON", shown, ciWorkflowCommandPattern)
	if err := json.Unmarshal([]byte(shown), &back); err != nil || back.Target.Version != hostileText {
		t.Errorf("JSON has the version %q, %v; want the exact text", back.Target.Version, err)
	}

	var b bytes.Buffer
	o := &console.Output{
		Out: escape.NewWriter(&b), ErrOut: escape.NewWriter(&b),
		Term: text.Terminal{Colour: true, Width: 40},
	}
	if err := o.PrintResult(res, dir); err != nil || !strings.Contains(b.String(), "\x1b[31m") {
		t.Errorf("the result has lost its own colours, %v:\n%s", err, &b)
	}
	event := run.Event{Type: run.TestbedFailed, Text: hostileText}
	console.NewProgressPrinter(o, "").PrintEvent(event)
	checkEscaped("the terminal", regexp.MustCompile("\x1b\\[(0|1|3[123])m").ReplaceAllString(b.String(), ""),
		ciWorkflowCommandPattern)
	if strings.Contains(b.String(), "\n# heading") {
		t.Errorf("a line of quoted text looks like one of brownout's:\n%s", &b)
	}

	view := tui.New(&plan.Plan{Scenario: hostileText}, "")
	view.Event(event, time.Now())
	if shown = view.Render(300, 40, time.Now()); strings.Contains(shown, "\x1b[35m\a") {
		t.Errorf("the live view passes an escape sequence on: %q", shown)
	}
	checkEscaped("the live view", ansi.Strip(shown), regexp.MustCompile(`(?m)^\s*::`))

	b.Reset()
	outcome := text.Outcome{Scenario: hostileText, File: hostileText, Dir: hostileText, ExitCode: res.ExitCode, Result: res}
	(&execute.SuiteReporter{Output: o, Out: o.Out, Opt: execute.SuiteOptions{Github: true}}).ReportOutcome(outcome)
	annotation := regexp.MustCompile(`(?m)^::(error|warning) file=[^:,]*,(line=\d+,)?title=brownout%3A [^:,]*::`)
	if got, want := len(annotation.FindAllString(b.String(), -1)), len(text.Remarks(outcome)); got != want || got == 0 {
		t.Errorf("--github has %d annotations, want %d:\n%s", got, want, &b)
	}
	checkEscaped("--github", annotation.ReplaceAllString(b.String(), "annotation "), ciWorkflowCommandPattern)

	if err := text.WriteCombinedReports(".", []text.Outcome{outcome}); err != nil {
		t.Fatal(err)
	}
	for _, in := range []string{dir, "."} {
		shown = readFileText(t, in, run.SummaryFile)
		checkEscaped(run.SummaryFile, shown, ciWorkflowCommandPattern)
		checkEscaped(run.SummaryFile, summaryCodeBlockPattern.ReplaceAllString(shown, ""), markdownMarkupPattern)
	}

	command("report", dir)
	element := regexp.MustCompile(`<b id`)
	checkEscaped(htmlpage.FileName, readFileText(t, dir, htmlpage.FileName), element)
	for _, name := range []string{filepath.Join(dir, run.JUnitFile), run.JUnitFile, "explained/1.svg"} {
		shown = readFileText(t, name)
		checkEscaped(name, shown, element)
		for in := xml.NewDecoder(strings.NewReader(shown)); ; {
			if _, err := in.Token(); err == io.EOF {
				break
			} else if err != nil {
				t.Fatalf("%s is not well-formed: %v", name, err)
			}
		}
	}

	for _, format := range []string{"csv", "openmetrics", "edn"} {
		t.Log(command("export", dir, "--format", format, "--out", "out"))
	}
	for _, name := range []string{"runs", "operations", "telemetry", "events", "faults"} {
		shown = readFileText(t, "out", name+".csv")
		rows, err := csv.NewReader(strings.NewReader(shown)).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		var cells strings.Builder
		for _, row := range rows {
			cells.WriteString(strings.Join(row, "\n") + "\n")
		}
		checkEscaped(name+".csv", cells.String(), regexp.MustCompile(`(?m)^(=|'-\d+$|\s*::)`))
	}
	shown = readFileText(t, "out", res.Run+".openmetrics")
	checkEscaped("OpenMetrics", shown, regexp.MustCompile(`(?m)^(\s*::|# heading)`))
	sample := regexp.MustCompile(`^(# (TYPE|UNIT|HELP) \w+ .*|# EOF|\w+\{(\w+="([^"\\]|\\["\\n])*",?)+\} \S+ \S+)\n$`)
	for line := range strings.Lines(shown) {
		if !sample.MatchString(line) {
			t.Errorf("not a line of OpenMetrics: %q", line)
		}
	}
	edn, err := historyformat.Read(strings.NewReader(readFileText(t, "out", res.Run+".edn")), historyformat.Options{})
	if err != nil || !strings.Contains(edn.Ops[0].Key, hostileText) {
		t.Fatalf("the EDN history does not have the exact key, %v", err)
	}
}

// A command that wrote to os.Stdout or os.Stderr directly would bypass the escaping of control sequences.
func TestCommandsDoNotWriteToStdoutOrStderrWithoutEscaping(t *testing.T) {
	direct := regexp.MustCompile(`fmt\.Print|\bFprint\w*\(os\.Std|os\.Std(out|err)\.Write|NewEncoder\(os\.Std`)
	files, _ := filepath.Glob("*.go")
	if len(files) == 0 {
		t.Fatal("no source file found")
	}
	for _, name := range files {
		if found := direct.FindString(readFileText(t, name)); found != "" && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s has %s: print to stdout, stderr or an output", name, found)
		}
	}
}
