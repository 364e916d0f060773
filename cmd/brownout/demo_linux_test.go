package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestLiveDemoIntroducesItsRunAndEndsWithAVerdict(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "demo", "--out", "r", "--set", "workload.load.rate=50/s",
		"--set", "expect=[linearizable]", "--set", "timeline.warmup=0s", "--set", "timeline.baseline=500ms",
		"--set", "timeline.faults[0].for=1s", "--set", "timeline.faults[1].at=1s", "--set", "timeline.faults[1].for=1s",
		"--set", "timeline.recovery=500ms")
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil || code != res.ExitCode {
		t.Fatalf("exit %d, %v\n%s", code, err, stderr)
	}

	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)
	checkContainsInOrder(t, stderr, demoIntro, "▼ f1 disk.delay")
	checkContainsInOrder(t, stdout, strings.ToUpper(string(res.Verdict))+"  quickstart")
}

func TestAccuracyDemoPasses(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)
	res, _ := runForJSON[run.Result](t, t.TempDir(), "demo")
	checkPassed(t, res)
}
