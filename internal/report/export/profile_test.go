package export

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/pprof/profile"

	"brownout/internal/run"
)

func runWithStacks() Run {
	return Run{
		Files: fstest.MapFS{run.StacksFile: {Data: []byte(
			`{"t_ns":10,"for_ns":10,"node":"n1","on":[{"stack":"main;a\nb","ns":1}],"off":[]}
{"t_ns":21,"for_ns":10,"node":"n1","on":[{"stack":"main;a\nb","ns":2}],"off":[]}
{"t_ns":30,"for_ns":10,"node":"n1","on":[],"off":[{"stack":"main;do_fsync","ns":400}]}
{"t_ns":30,"for_ns":10,"node":"n2","goroutines":[{"stack":"main;get","ns":7,"wait":"pool"}]}
`)}},
		Result: run.Result{Phases: []run.Phase{{Name: "baseline", End: 20}, {Name: "fault", Start: 20, End: 30}}},
	}
}

// TestFoldedStacksExportSumsSamples checks that samples with the same node, phase, thread state and stack become one
// line.
func TestFoldedStacksExportSumsSamples(t *testing.T) {
	var b strings.Builder
	const want = "n1;baseline;on-cpu;main;a\\nb 3\nn1;fault;off-cpu;main;do_fsync 400\n" +
		"n2;fault;goroutine-wait;main;get 7\n"
	if n, err := writeFoldedStacks(&b, runWithStacks(), ""); n != 3 || err != nil || b.String() != want {
		t.Errorf("%d stacks, %v:\n%s", n, err, &b)
	}
	if _, err := writeFoldedStacks(&b, Run{Files: fstest.MapFS{}}, ""); err == nil {
		t.Error("a run without stacks was exported")
	}
}

func TestPprofExportDecodesToExpectedSamplesAndLabels(t *testing.T) {
	var b bytes.Buffer
	if _, err := writePprofProfile(&b, runWithStacks(), ""); err != nil {
		t.Fatal(err)
	}
	p, err := profile.Parse(&b)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, sample := range p.Sample {
		line := fmt.Sprint(sample.Value)
		for _, location := range sample.Location {
			line += " " + location.Line[0].Function.Name
		}
		for _, label := range []string{"node", "phase", "kind"} {
			line += fmt.Sprintf(" %s=%s", label, sample.Label[label][0])
		}
		got = append(got, line)
	}
	want := []string{
		`[3 0 0] a\nb main node=n1 phase=baseline kind=other`,
		"[0 400 0] do_fsync main node=n1 phase=fault kind=fsync",
		"[0 0 7] get main node=n2 phase=fault kind=other",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("samples (-want +got):\n%s", diff)
	}
}
