package html

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"brownout/internal/analysis/judge"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func TestReportOfAViolationLinksToPorcupinesVisualization(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../analysis/judge/testdata/violation")); err != nil {
		t.Fatal(err)
	}
	res, err := judge.Judge(t.Context(), run.FS(dir), judge.Options{})
	if err := errors.Join(err, text.WriteReports(dir, run.FS(dir), res)); err != nil {
		t.Fatal(err)
	}

	const link = "violations/1.porcupine.html"
	if report, err := Render(run.FS(dir)); !bytes.Contains(report, []byte(`href="`+link)) {
		t.Errorf("the report has no link to %s: %v", link, err)
	}
	want := fmt.Sprintf(">%d operations on key", len(res.Consistency.Violations[0].Excerpt))
	if page, err := fs.ReadFile(run.FS(dir), link); !bytes.Contains(page, []byte(want)) {
		t.Errorf("%s lacks %q: %v", link, want, err)
	}
}
