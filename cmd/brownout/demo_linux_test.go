package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios"
)

// checkDemoShowsFiveFaults checks that a run of the demo passed, that porcupine decided it, and that each fault at least
// tripled the p90 of the writes.
func checkDemoShowsFiveFaults(t *testing.T, res run.Result) {
	t.Helper()
	checkPassed(t, res)
	if c := res.Consistency; len(res.Periods) != 5 || c.CheckedBy == nil || c.CheckedBy.Porcupine != c.Keys {
		t.Fatalf("%d faults, and %d keys checked by %+v", len(res.Periods), c.Keys, c.CheckedBy)
	}

	baseline := res.Phases[1].Writes.P90
	for _, p := range res.Periods {
		if p.Writes.P90 < 3*baseline {
			t.Errorf("%s: the p90 of writes is %d ns, and %d ns in the baseline", p.Kind, p.Writes.P90, baseline)
		}
	}
}

// The run has no faults, because a busy host can miss a short one. The recorded demo covers them.
func TestLiveDemoIntroducesItsRunAndEndsWithAVerdict(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "demo", "--out", "r", "--set", "workload.load.rate=50/s",
		"--set", "timeline.warmup=0s", "--set", "timeline.baseline=500ms", "--set", "timeline.recovery=500ms",
		"--set", "timeline.faults=[]")
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil || code != res.ExitCode {
		t.Fatalf("exit %d, %v\n%s", code, err, stderr)
	}

	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	checkContainsInOrder(t, stderr, execute.DemoIntro, "baseline")
	checkContainsInOrder(t, stdout, strings.ToUpper(string(res.Verdict))+"  demo")
}

func TestAccuracyDemoPasses(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	res, _ := runForJSON[run.Result](t, t.TempDir(), "demo")
	checkDemoShowsFiveFaults(t, res)
}

func TestRecordedDemoIsJudgedAgainAndSaysFirstThatItIsARecording(t *testing.T) {
	t.Parallel()
	const notice = "This is a recording"
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "demo", "--recorded", "--out", "r", "--checker", "porcupine")
	if code != 0 || !strings.HasPrefix(stdout, notice) {
		t.Fatalf("exit %d\n%s%s", code, stdout, stderr)
	}

	res, _ := runForJSON[run.Result](t, dir, "show", "latest")
	checkDemoShowsFiveFaults(t, res)
	checkContainsInOrder(t, stdout, "keys; porcupine checked all")
	checkContainsInOrder(t, readFileText(t, dir, "r/report.html"), "<body>", notice, "<h1>", "porcupine checked all")
	if source, _ := scenarios.Get(execute.DemoScenario); readFileText(t, dir, "r/"+run.ScenarioFile) != string(source) {
		t.Error("the demo has changed since it was recorded: run sudo make record")
	}

	checkOutput(t, dir, "export r --format porcupine --key k7 --out pages", res.Run+".k7.porcupine.html")
	for args, want := range map[string]string{
		"demo --recorded --out r":                            "not empty",
		"demo --recorded --seed 1":                           "--seed cannot change a recording",
		"export r --format porcupine --out pages":            `choose a key, as in --key "k`,
		"export r --format porcupine --key ../x --out pages": `has no key "../x"`,
		"export r --key k7 --out pages":                      "add --format porcupine",
	} {
		if _, stderr, code := runBrownoutIn(t, dir, strings.Fields(args)...); code != console.ExitUsage ||
			!strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, want an error with %q:\n%s", args, code, want, stderr)
		}
	}
}
