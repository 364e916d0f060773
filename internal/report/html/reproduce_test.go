package html

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestReportOfAFailedRunShowsTheCommandThatRepeatsIt(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../analysis/judge/testdata/fail")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, run.ScenarioFile), []byte("version: 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, FileName)
	if err := Write(dir, path); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(path)
	if want := "Reproduce: <code>brownout run " + dir + "</code>"; err != nil || !strings.Contains(string(page), want) {
		t.Errorf("the report lacks %q (error: %v)", want, err)
	}
}
