package html

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

// loadRecordedRun returns an in-memory copy of a recorded run, which a test may modify.
func loadRecordedRun(t *testing.T, name string) fstest.MapFS {
	t.Helper()
	files := fstest.MapFS{}
	dir := os.DirFS(filepath.Join("..", "..", "analysis", "judge", "testdata", name))
	err := fs.WalkDir(dir, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(dir, path)
		files[path] = &fstest.MapFile{Data: b}
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files, %v", name, len(files), err)
	}
	return files
}

func TestPageShowsVerdictAndHeadline(t *testing.T) {
	for name, want := range map[string][]string{
		"pass":         {"✓ PASS", "All expectations were met."},
		"fail":         {"✗ FAIL", "Expectation failed: "},
		"violation":    {"✗ VIOLATION", "Consistency violation: "},
		"inconclusive": {"? INCONCLUSIVE", "The run is inconclusive"},
	} {
		b, err := Render(loadRecordedRun(t, name))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, text := range want {
			if !bytes.Contains(b, []byte(text)) {
				t.Errorf("%s: the page does not say %q", name, text)
			}
		}
	}
}

// TestDamagedRunStillRendersAPage deletes, truncates or corrupts each file of a run in turn.
func TestDamagedRunStillRendersAPage(t *testing.T) {
	names := []string{run.ResultFile, run.ManifestFile, run.EventsFile, run.HistoryFile}
	for _, name := range names {
		for what, damage := range map[string]func(fstest.MapFS){
			"deleted":   func(files fstest.MapFS) { delete(files, name) },
			"truncated": func(files fstest.MapFS) { files[name].Data = files[name].Data[:len(files[name].Data)*2/3] },
			"empty":     func(files fstest.MapFS) { files[name].Data = nil },
			"garbage":   func(files fstest.MapFS) { files[name].Data = []byte("\x00<b>{]") },
		} {
			t.Run(fmt.Sprint(name, " ", what), func(t *testing.T) {
				files := loadRecordedRun(t, "fail")
				damage(files)
				b, err := Render(files)
				if err != nil {
					t.Fatal(err)
				}
				// An empty file is valid if the run ended before anything happened.
				isValid := what == "empty" && name != run.ResultFile && name != run.ManifestFile
				if !isValid && !bytes.Contains(b, []byte(name)) {
					t.Errorf("the page does not name %s", name)
				}
				if !bytes.Contains(b, []byte("slow-leader-disk")) {
					t.Error("the page does not name the scenario")
				}
			})
		}
	}
	if _, err := Render(fstest.MapFS{"notes.txt": {}}); err == nil || !strings.Contains(err.Error(), "no run") {
		t.Errorf("a directory without a run: %v", err)
	}
}

func TestReportOfAViolationOpensWithItsStoryEvenIfTheStoredResultHasNone(t *testing.T) {
	for name, change := range map[string]func(*run.Result){
		"a conflict": func(r *run.Result) { r.Consistency.Violations[0].Story = nil },
		"a lost write": func(r *run.Result) {
			missed := r.Consistency.Violations[0].Overtaken
			r.Durability.Lost = []run.LostWrite{{Op: missed.Write, Read: missed.Op, Key: "k0"}}
			r.Consistency.Violations = nil
		},
	} {
		files := loadRecordedRun(t, "violation")
		result, err := run.ReadResult(files)
		if err != nil {
			t.Fatal(err)
		}
		result.Story = nil
		change(&result)

		page, err := Render(withResult(t, files, result))
		if err != nil {
			t.Fatal(err)
		}
		header, body, _ := strings.Cut(string(page), "<main>")
		if strings.Contains(header, `<p class="why">`) != (result.Consistency.Violations == nil) {
			t.Errorf("%s: want the reason in the header only if no conflict has it", name)
		}
		first, _, _ := strings.Cut(body, "</section>")
		if strings.Count(first, `class="story"`) != 1 || !strings.Contains(first, "out of date") {
			t.Errorf("%s: the first section is\n%s", name, first)
		}
	}
}

func TestPageDoesNotRepeatALabelInItsText(t *testing.T) {
	files := loadRecordedRun(t, "violation")
	result, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	result.Guarantee = &run.Breach{Verdict: run.GuaranteeBroken, Text: "the store violated its guarantee: fresh reads"}
	result.Faults = []run.Fault{{ID: "f1", Kind: "net.loss", Why: run.NeverInjected}}
	page, err := Render(withResult(t, files, result))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`<p class="note">` + result.Guarantee.Text + "</p>", "not injected</small>"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
