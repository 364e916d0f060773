package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// "brownout learn" must explain the baseline, the fault and the fix of its guided example, in that order.
func TestExclusiveLearnCommandExplainsEachPhase(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir := t.TempDir()
	stdout, stderr, code := runBrownoutIn(t, dir, "learn", "network")
	at := 0
	for _, want := range []string{
		"A SLOW NETWORK", "BASELINE", "is the leader", "→ Median latency is", "FAULT on",
		"the baseline", "FIX", "DIAGNOSIS", "baseline", "fault", "fixed", "Verdict",
		"brownout diagnose latest",
	} {
		i := strings.Index(stdout[at:], want)
		if i < 0 {
			t.Fatalf("%q is not told, or not in its place:\n%s\n%s", want, stdout, stderr)
		}
		at += i
	}
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, run.StoreDir, "latest")))
	if err != nil {
		t.Fatal(err)
	}
	if code != res.ExitCode {
		t.Errorf("exit %d, of a run that came to %d", code, res.ExitCode)
	}
	// The example's scenario expects certain latencies and a certain diagnosis, and a busy host changes both.
	showsFault := strings.Contains(stdout, "x the baseline") && strings.Contains(stdout, "network on n")
	if !hostWasBusy(res) && (res.Verdict != run.Pass || !showsFault) {
		t.Errorf("verdict %s: %s", res.Verdict, res.Why)
	}
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind:\n  %s", strings.Join(left, "\n  "))
	}
}
