package export

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/doctest"
)

const filesDocPath = "../../../docs/reference/files.md"

// documentedTables lists all tables with their descriptions in docs/reference/files.md.
var documentedTables = []struct {
	name, doc string
	row       reflect.Type
}{
	{"runs", "A row for each phase of a run.", reflect.TypeFor[runRow]()},
	{"operations", "A row for each operation in history.jsonl. Each retry of the load has " +
		"a row of its own.", reflect.TypeFor[operationRow]()},
	{"stages", "A row for each stage of each operation that was traced (kvserver only); see " +
		"[traces](../diagnose/diagnosis.md#trace-a-request).", reflect.TypeFor[stageRow]()},
	{"telemetry", "A row for each metric of each sample.", reflect.TypeFor[sampleRow]()},
	{"events", "A row for each line of events.jsonl.", reflect.TypeFor[eventRow]()},
	{"faults", "A row for each fault.", reflect.TypeFor[faultRow]()},
	{"load", "A row for each second of each entry of `timeline.load`.", reflect.TypeFor[loadRow]()},
	{"actions", "A row for each operator action.", reflect.TypeFor[actionRow]()},
	{"resources", "A row for each resource limit and link delay of the baseline.", reflect.TypeFor[resourceRow]()},
}

func TestGeneratedDocsDescribeEveryExportedTableColumn(t *testing.T) {
	var b strings.Builder
	for _, table := range documentedTables {
		fmt.Fprintf(&b, "\n### %s\n\n%s\n\n", table.name, table.doc)
		for i, name := range columnNames(table.row) {
			field := table.row.Field(i)
			if field.Type.Kind() == reflect.Pointer {
				name += "?"
			}
			if name != "run" {
				b.WriteString(doctest.ListItem(name, field.Tag.Get("doc")))
			}
		}
	}
	doctest.CheckGenerated(t, filesDocPath, "tables", b.String())
}

var codeBlockPattern = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// An exampleRunner is a program that runs a code example from the docs. If the program lacks a Parquet library, the
// example is changed to read CSV instead, as the docs describe.
type exampleRunner struct {
	run             []string
	importCheck     string   // a snippet that succeeds only if the required libraries are installed
	csvReplacements []string // pairs of old and new strings that make the example read CSV
}

var (
	pandasCSV      = []string{"read_parquet", "read_csv", ".parquet", ".csv"}
	exampleRunners = map[string][]exampleRunner{
		"sql": {{[]string{"duckdb", "-c"}, "select 1", nil}},
		"python": {
			{[]string{"python3", "-c"}, "import pandas, pyarrow", nil},
			{[]string{"python3", "-c"}, "import pandas", pandasCSV},
			// This is Debian's Python, in case another Python comes first in PATH.
			{[]string{"/usr/bin/python3", "-c"}, "import pandas", pandasCSV},
		},
		"r": {
			{[]string{"Rscript", "-e"}, "library(arrow); library(dplyr)", nil},
			{[]string{"Rscript", "-e"}, "library(dplyr)", []string{"library(arrow); ", "", "read_parquet", "read.csv", ".parquet", ".csv"}},
		},
	}
)

// TestExternalDocsExamplesCanReadExportedTables runs each example of docs/reference/files.md that reads the exported
// tables, if its interpreter is installed.
func TestExternalDocsExamplesCanReadExportedTables(t *testing.T) {
	if testing.Short() {
		t.Skip("starts other programs")
	}
	page, err := os.ReadFile(filesDocPath)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, format := range []Format{Parquet, CSV} {
		if _, err := Write(filepath.Join(dir, "tables"), format, runsOf(recordedRun(t))); err != nil {
			t.Fatal(err)
		}
	}
	found := codeBlockPattern.FindAllStringSubmatch(string(page), -1)
	found = slices.DeleteFunc(found, func(m []string) bool { return !strings.Contains(m[2], "tables/") })
	if len(found) != 3 {
		t.Fatalf("%d examples, want 3", len(found))
	}
	for _, m := range found {
		language, text := m[1], m[2]
		t.Run(language, func(t *testing.T) {
			tools := exampleRunners[language]
			if len(tools) == 0 {
				t.Fatalf("nothing runs an example in %s", language)
			}
			for _, tool := range tools {
				if exec.CommandContext(t.Context(), tool.run[0], tool.run[1], tool.importCheck).Run() != nil {
					continue
				}
				cmd := exec.CommandContext(t.Context(), tool.run[0], tool.run[1],
					strings.NewReplacer(tool.csvReplacements...).Replace(text))
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				if err != nil || !strings.Contains(string(out), "put") {
					t.Errorf("%s: %v\n%s", tool.run[0], err, out)
				}
				t.Logf("%s, after %s:\n%s", tool.run[0], tool.importCheck, out)
				return
			}
			t.Skipf("not installed: %s with %s", tools[0].run[0], tools[0].importCheck)
		})
	}
}
