package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/dev/treetest"
	"brownout/internal/run"
)

// The test follows the first part of docs/targets/your-own-system.md in a copy of the example. The first run must find
// lost writes, and the run after the fix must find none.
func TestExternalFollowingTheCustomStoreGuideRevealsAMissingFsync(t *testing.T) {
	t.Parallel()
	followCustomStoreGuide(t)
}

func TestAccuracyCustomStoreOfTheGuidePassesAfterItsFix(t *testing.T) {
	needs.QuietHost(t)
	checkPassed(t, followCustomStoreGuide(t))
}

// followCustomStoreGuide checks what holds at any speed, and returns the result of the run after the fix.
func followCustomStoreGuide(t *testing.T) run.Result {
	needs.Host(t, needs.Root, needs.Program("go"), needs.Python)
	const doc = "docs/targets/your-own-system.md"
	dir := t.TempDir()
	if err := os.CopyFS(dir, treetest.DirFS("../../docs/examples/mystore")); err != nil {
		t.Fatal(err)
	}
	var results []run.Result
	for _, script := range codeBlocks(t, doc, "sh") {
		for line := range strings.Lines(script) {
			line = strings.TrimSpace(line)
			if args, ok := strings.CutPrefix(line, "sudo brownout "); ok {
				stdout, stderr, _ := runBrownoutIn(t, dir, append(strings.Fields(args), "-o=json", "--no-stacks")...)
				var res run.Result
				if err := json.Unmarshal([]byte(stdout), &res); err != nil {
					t.Fatalf("%s: %v\n%s", line, err, stderr)
				}
				results = append(results, res)
				continue
			}
			cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
		}
	}
	if len(results) != 2 {
		t.Fatalf("%d runs, not 2", len(results))
	}
	if first := results[0]; first.Verdict != run.Violation || first.Durability.Verdict != "lost" {
		t.Errorf("without file.Sync: %s, durability %s: %s", first.Verdict, first.Durability.Verdict, first.Why)
	}
	second := results[1]
	checkRunOfCorrectStore(t, second)
	if second.Durability.Verdict != "ok" {
		t.Errorf("with file.Sync: %s, durability %s: %s", second.Verdict, second.Durability.Verdict, second.Why)
	}
	return second
}
