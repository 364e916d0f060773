package diagnose

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

// The test lists every file that is visible through [OperatorView], and tries to read every file of the run.
func TestDiagnosisCanReadOnlyFilesAndEventsVisibleToOperator(t *testing.T) {
	files := fstest.MapFS{}
	for _, name := range []string{
		run.ManifestFile, run.ScenarioFile, run.PlanFile, run.HistoryFile, run.SpoolFile, run.TelemetryFile,
		run.StacksFile,
		run.ResultFile, run.SummaryFile, run.JUnitFile, run.CleanupFile, "load.log",
		"nodes/n1/notes/stages.bin", "nodes/n1/stderr.log", "nodes/n1/data/log", "nodes/n1/notes/more/x",
		"violations/1.txt",
	} {
		files[name] = &fstest.MapFile{Data: []byte("secret")}
	}
	files[run.EventsFile] = &fstest.MapFile{Data: []byte(`{"t_ns":1,"type":"load.started"}
{"t_ns":2,"type":"phase","phase":"fault"}
{"t_ns":3,"type":"fault.fired","fault":"f1"}
{"t_ns":4,"type":"leader","node":"n2"}
{"t_ns":5,"type":"fault.healed"}
{"t_ns":6,"type":"host.noise"}
{"t_ns":7,"type":"node.stood"}`)}
	v := OperatorView(files)
	var got []string
	if err := fs.WalkDir(v, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			got = append(got, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	want := []string{
		run.EventsFile, run.SpoolFile, run.HistoryFile, "nodes/n1/notes/stages.bin", "nodes/n1/stderr.log",
		run.StacksFile, run.TelemetryFile,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("files (-want +got):\n%s", diff)
	}
	for name := range files {
		b, err := fs.ReadFile(v, name)
		if seen := err == nil; seen != strings.Contains(strings.Join(want, " "), name) {
			t.Errorf("%s: %v", name, err)
		}
		if name == run.EventsFile && string(b) != `{"t_ns":1,"type":"load.started"}
{"t_ns":4,"type":"leader","node":"n2"}
{"t_ns":7,"type":"node.stood"}` {
			t.Errorf("events: %s", b)
		}
	}
}

// The lines are kept so that the code that reads them can report the damage.
func TestFilteringOutFaultEventsKeepsUnparsableLogLines(t *testing.T) {
	const damaged = "{\"t_ns\":2,\"ty\n"
	files := fstest.MapFS{run.EventsFile: {Data: []byte(`{"t_ns":1,"type":"fault.fired"}` + "\n" + damaged)}}
	if got, err := fs.ReadFile(OperatorView(files), run.EventsFile); err != nil || string(got) != damaged {
		t.Errorf("got %q, %v; want %q", got, err, damaged)
	}
}
