package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// saved are the files that a page tells its reader to save.
var saved = regexp.MustCompile("(?ms)`([a-z.]+)`:\n\n```\\w+\n(.*?)^```$")

// TestYourOwnSystemLiterally does what docs/targets/your-own-system.md tells in its first part, from an
// empty folder: the first run finds that writes are lost, and after the repair there is none.
func TestYourOwnSystemLiterally(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Program("go"), needs.Program("python3"))
	const doc = "docs/targets/your-own-system.md"
	dir := t.TempDir()
	files := 0
	for _, m := range saved.FindAllStringSubmatch(page(t, doc), -1) {
		files++
		if err := os.WriteFile(filepath.Join(dir, m[1]), []byte(m[2]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if files != 3 {
		t.Fatalf("%s has %d files to save, not 3", doc, files)
	}
	var results []run.Result
	for _, script := range examples(t, doc, "sh") {
		for line := range strings.Lines(script) {
			line = strings.TrimSpace(line)
			if args, ok := strings.CutPrefix(line, "sudo brownout "); ok {
				stdout, stderr, _ := brownoutIn(t, dir, append(strings.Fields(args), "-o", "json")...)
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
	wantPass(t, second)
	if second.Durability.Verdict != "ok" {
		t.Errorf("with file.Sync: %s, durability %s: %s", second.Verdict, second.Durability.Verdict, second.Why)
	}
}
