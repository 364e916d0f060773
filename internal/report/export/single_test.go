package export

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	hdr "github.com/HdrHistogram/hdrhistogram-go"

	"brownout/checker"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/run"
)

// TestEDNRoundTripPreservesVerdict checks that brownout's reader for Knossos histories gets the same
// number of operations and the same verdict from an exported history.
func TestEDNRoundTripPreservesVerdict(t *testing.T) {
	for _, name := range []string{"pass", "violation"} {
		files := os.DirFS(filepath.Join("..", "..", "analysis", "judge", "testdata", name))
		want, _, err := history.ReadFiles(files, run.HistoryFile)
		if err != nil {
			t.Fatal(err)
		}
		text := func(s string) *string { return &s }
		after := want[len(want)-1].Return + 1e9
		for i, op := range []history.Op{
			{Key: `"odd\ key"`, Kind: history.Append, Value: text("a b\n"), Outcome: history.OK},
			{Key: `"odd\ key"`, Kind: history.Get, Result: text("a b\n"), Outcome: history.OK},
			{Key: "other", Kind: history.CAS, Value: text("new"), Outcome: history.OK, Swapped: true},
			{Key: "other", Kind: history.Put, Value: text("late"), Outcome: history.Unknown, Error: "timed out"},
			{Key: "other", Kind: history.Delete, Outcome: history.Fail},
		} {
			op.ID, op.Client, op.Call, op.Return = 1e6+int64(i), 1e6+i, after+int64(i)*1e6, after+int64(i)*1e6+1e5
			want = append(want, op)
		}
		var b bytes.Buffer
		if _, err := writeEDN(&b, func(take func(*history.Op) error) (err error) {
			for i := 0; i < len(want) && err == nil; i++ {
				err = take(&want[i])
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		got, err := historyformat.Read(&b, historyformat.Options{})
		if err != nil || got.Format != historyformat.EDN || got.Model != historyformat.KV {
			t.Fatalf("%s: %s of model %s, %v", name, got.Format, got.Model, err)
		}
		if len(got.Ops) != len(want) {
			t.Fatalf("%s: %d operations, want %d", name, len(got.Ops), len(want))
		}
		verdicts := [2]string{}
		for i, ops := range [][]history.Op{want, got.Ops} {
			res, err := checker.Check(t.Context(), ops, checker.Options{})
			if err != nil {
				t.Fatal(err)
			}
			verdicts[i] = string(res.Verdict)
		}
		if verdicts[0] != verdicts[1] || (verdicts[0] == "ok") != (name == "pass") {
			t.Errorf("%s: judged as %q", name, verdicts)
		}
	}
}

// hdrHistogramJar is where Debian installs the original Java implementation of HdrHistogram.
const hdrHistogramJar = "/usr/share/java/hdrhistogram.jar"

func TestHdrHistogramLogHasHistogramForEachPhaseAndOperationKind(t *testing.T) {
	dir := t.TempDir()
	written, err := Write(dir, HDR, runsOf(recordedRun(t)))
	if err != nil || len(written) != 1 || written[0].Rows != 2 {
		t.Fatalf("%+v, %v", written, err)
	}
	b, err := os.ReadFile(written[0].File)
	if err != nil {
		t.Fatal(err)
	}
	in := hdr.NewHistogramLogReader(bytes.NewReader(b))
	for _, want := range []struct {
		tag string
		max int64
	}{{"baseline-put", 1e6}, {"fault-get", 2e5}} {
		h, err := in.NextIntervalHistogram()
		if err != nil || h == nil || h.Tag() != want.tag || h.TotalCount() != 1 ||
			!h.ValuesAreEquivalent(h.Max(), want.max) {
			t.Errorf("%+v, %v; want %+v", h, err, want)
		}
	}
}

func TestExternalJavaHdrHistogramReadsExportedLatencyLog(t *testing.T) {
	needs.Host(t, needs.Program("java"), needs.File(hdrHistogramJar))
	written, err := Write(t.TempDir(), HDR, runsOf(recordedRun(t)))
	if err != nil {
		t.Fatal(err)
	}
	java := exec.CommandContext(t.Context(), "java", "-cp", hdrHistogramJar, "org.HdrHistogram.HistogramLogProcessor",
		"-i", written[0].File, "-tag", "baseline-put")
	if out, err := java.CombinedOutput(); err != nil || !strings.Contains(string(out), "#[Max     =        1.000") {
		t.Errorf("%v\n%s", err, out)
	}
}
