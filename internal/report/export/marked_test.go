package export

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"brownout/internal/run"
)

func TestExportedTableOfRunsCanStartWithCallerSuppliedColumns(t *testing.T) {
	addedDelay := 20e6
	runs := []RunWithExtraValues{
		{run.Result{Run: "a", Phases: []run.Phase{{Name: "baseline"}, {Name: "fault"}}}, []any{&addedDelay, "leader", int64(3)}},
		{run.Result{Run: "b", Phases: []run.Phase{{Name: "baseline"}}}, []any{(*float64)(nil), "", int64(5)}},
	}
	more := []ExtraColumn{{"add_ns", (*float64)(nil)}, {"on", ""}, {"nodes", int64(0)}}
	dir := t.TempDir()
	for _, format := range []Format{CSV, Parquet} {
		if written, err := WriteRunsWithExtraColumns(dir, format, more, runs); err != nil || written.Rows != 3 {
			t.Fatalf("%s: %+v, %v; want 3 rows", format, written, err)
		}
	}
	b, err := os.ReadFile(filepath.Join(dir, "runs.csv"))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(b), "\n")
	for i, want := range []string{"add_ns,on,nodes_2,run,", "2e+07,leader,3,a,", "2e+07,leader,3,a,", ",,5,b,"} {
		if !strings.HasPrefix(lines[i], want) {
			t.Errorf("line %d: %q, want %q at its start", i+1, lines[i], want)
		}
	}
	type row struct {
		Add   *float64 `parquet:"add_ns"`
		On    string   `parquet:"on"`
		Nodes int64    `parquet:"nodes_2"`
		Run   string   `parquet:"run"`
	}
	rows, err := parquet.ReadFile[row](filepath.Join(dir, "runs.parquet"))
	if err != nil || len(rows) != 3 || rows[1].Add == nil || *rows[1].Add != addedDelay || rows[1].On != "leader" ||
		rows[2].Add != nil || rows[2].Nodes != 5 || rows[2].Run != "b" {
		t.Errorf("%+v, %v", rows, err)
	}
}
