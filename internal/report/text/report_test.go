package text

import (
	"bytes"
	"encoding/xml"
	"flag"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

var updateGolden = flag.Bool("update", false, "write testdata again; look at what changed before committing it")

func floatPtr(v float64) *float64 { return &v }

func newOpStats(rate float64, p50, p99, max, n, fail, unknown int64) run.Ops {
	return run.Ops{OK: n - fail - unknown, Fail: fail, Unknown: unknown, Rate: rate, Response: run.Quantiles{P50: p50, P90: p50, P99: p99, P999: max, Max: max, N: n}}
}

func passingResult() run.Result {
	return run.Result{
		Schema: run.ResultSchema, Run: "2026-01-02T03-04-05_slow-leader-disk_k7f2",
		Scenario: "slow-leader-disk", Seed: 42, Reproduce: "brownout run runs/r",
		Verdict: run.Pass, Why: "3 of 3 expectations met, linearizable (1030000 operations, 128 keys), 500000 acknowledged writes kept",
		Target: run.Target{Kind: "kvserver", Nodes: 5},
		Phases: []run.Phase{
			{Name: "baseline", Start: 3e9, End: 13e9, Ops: map[string]run.Ops{"put": newOpStats(10300, 620_000, 1_940_000, 12_300_000, 103_000, 0, 0), "get": newOpStats(10310, 210_000, 980_000, 9_000_000, 103_100, 0, 0), "all": newOpStats(20610, 400_000, 1_800_000, 12_300_000, 206_100, 0, 0)}},
			{Name: "fault", Start: 13e9, End: 28e9, Ops: map[string]run.Ops{"put": newOpStats(10290, 640_000, 2_070_000, 104_000_000, 154_000, 3, 2), "all": newOpStats(10290, 640_000, 2_070_000, 1_204_000_000, 154_000, 3, 2)}},
		},
		Faults: []run.Fault{{
			ID: "f1", Kind: "disk.delay", Nodes: []string{"n4"}, Provider: "fuse",
			Requested: map[string]any{"add_ns": 20e6, "op": "fsync"},
			Measured:  map[string]any{"p50_ns": 20.1e6, "n": 487.0}, Bit: run.EffectVerified, Start: 13e9, End: 28e9,
			Healed: run.HealedYes, Recovery: 1_300_000_000,
			RoleMoved: "n4 became leader at 20.1s",
		}},
		Expectations: []run.Expectation{
			{Text: "linearizable", File: "slow-leader-disk.yaml", Line: 20, Verdict: run.Pass},
			{Text: "p99(put) during disk.delay < 3x baseline", File: "slow-leader-disk.yaml", Line: 21, Verdict: run.Pass, Observed: floatPtr(1.07), Limit: floatPtr(3), Unit: "x"},
			{Text: "time_to_recover(disk.delay) < 5s", File: "slow-leader-disk.yaml", Line: 24, Verdict: run.Pass, Observed: floatPtr(1.3e9), Limit: floatPtr(5e9), Unit: "ns"},
		},
		Consistency: run.Consistency{Model: "kv", Verdict: "ok", Engine: "porcupine", CheckedBy: &run.CheckedBy{Porcupine: 120, Blocks: 128}, Ops: 1_030_000, Keys: 128, CPU: 2_100_000_000},
		Durability:  run.Durability{Verdict: "ok", Acknowledged: 500_000},
		Load:        run.Load{OfferedPerS: 20600, MaxPerS: 41200, Lateness: run.Quantiles{N: 600, P50: 50_000, P99: 400_000}, Verdict: "ok"},
		Host:        run.Noise{Noise: "quiet", ForeignCPU: 0.04, FsyncP50: 900_000},
		Wire:        run.Wire{Frames: 1234, LatenessP99: 90_000, LatenessMax: 7_200_000}, LeaderChanges: 1,
	}
}

// resultWith returns the result of passingResult with another verdict and reason, modified by change.
func resultWith(v run.Verdict, why string, change func(*run.Result)) run.Result {
	r := passingResult()
	r.Verdict, r.ExitCode, r.Why = v, v.ExitCode(), why
	change(&r)
	return r
}

var sampleResults = map[string]run.Result{
	"pass": passingResult(),
	"fail": resultWith(run.Fail, "p99(put) during disk.delay < 3x baseline: 11.4x", func(r *run.Result) {
		r.Expectations[1].Verdict, r.Expectations[1].Observed = run.Fail, floatPtr(11.4)
		r.Expectations[1].Why = "baseline 1.94ms, during disk.delay 22.1ms"
		r.Faults[0].Recovery = -1
	}),
	"violation": resultWith(run.Violation, "not linearizable: stale read: k7: …", func(r *run.Result) {
		r.Consistency.Verdict, r.Consistency.Why = "illegal", "2 of 128 keys are not linearizable, 9 conflicts"
		for range 7 {
			r.Consistency.Violations = append(r.Consistency.Violations,
				run.Conflict{Key: "k7", Label: "stale read", Ops: []int64{17, 23}, Text: `k7: client 3's get (op 23, n2, 1.204000 to 1.206000 s) found "v<17>|" at least 14ms after …`})
		}
		r.Durability = run.Durability{Verdict: "lost", Acknowledged: 500_000, Lost: []run.LostWrite{{Op: 18, Key: "k7", Text: `k7: "v18" was acknowledged, but …`}}}
		r.Expectations[0].Verdict = run.Fail
	}),
	"inconclusive": resultWith(run.Inconclusive,
		"testbed starved: 300 of 2000 due operations were never sent (limit 0.1 %)", func(r *run.Result) {
			r.Load.Verdict, r.Load.Why, r.Load.Dropped = "starved", "300 of 2000 due operations were never sent (limit 0.1 %)", 300
			r.Expectations[1].Verdict, r.Expectations[1].Why = run.Inconclusive, "11.4x; but testbed starved"
			r.Faults[0].Bit, r.Faults[0].Healed, r.Faults[0].Why = run.EffectUnmeasured, run.HealedNo, "the meter saw no fsync"
			r.Durability = run.Durability{Verdict: "unknown", Acknowledged: 5, Why: "no final read of 1 keys with acknowledged writes: [k4]"}
			r.Cleanup.Residue = []string{"cgroup bo-x1"}
		}),
	"empty": {Verdict: run.Inconclusive, ExitCode: 4, Why: "nothing observed: the history is empty", Consistency: run.Consistency{Verdict: "ok"}, Durability: run.Durability{Verdict: "ok"}, Load: run.Load{Verdict: "ok"}, Host: run.Noise{Noise: "quiet"}},
}

func TestReportsMatchGoldenFiles(t *testing.T) {
	forms := map[string]func(io.Writer, fs.FS, run.Result) error{
		"txt":   func(w io.Writer, _ fs.FS, r run.Result) error { return Terminal{Details: true}.PrintResult(w, r) },
		"md":    WriteMarkdownSummary,
		"short": func(w io.Writer, _ fs.FS, r run.Result) error { return Terminal{Width: 80}.PrintResult(w, r) },
		"xml":   WriteJUnit,
		"colour": func(w io.Writer, _ fs.FS, r run.Result) error {
			return Terminal{Colour: true, Details: true}.PrintResult(w, r)
		},
	}
	for name, r := range sampleResults {
		r.Upgrade() // the fixtures use the oldest result format
		for ext, write := range forms {
			t.Run(name+" as "+ext, func(t *testing.T) {
				var b bytes.Buffer
				if err := write(&b, fstest.MapFS{}, r); err != nil {
					t.Fatal(err)
				}
				path := filepath.Join("testdata", name+"."+ext)
				if *updateGolden {
					if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				if d := cmp.Diff(string(want), b.String()); d != "" {
					t.Errorf("%s (-stored +now):\n%s", path, d)
				}
			})
		}
	}
}

func TestColouredTextEqualsPlainTextWithoutCodes(t *testing.T) {
	for name, r := range sampleResults {
		var plain, colour bytes.Buffer
		if err := (Terminal{Details: true}).PrintResult(&plain, r); err != nil {
			t.Fatal(err)
		}
		if err := (Terminal{Colour: true, Details: true}).PrintResult(&colour, r); err != nil {
			t.Fatal(err)
		}
		bare := strings.NewReplacer("\x1b[0m", "", "\x1b[1m", "", "\x1b[31m", "", "\x1b[32m", "", "\x1b[33m",
			"").Replace(colour.String())
		if bare != plain.String() {
			t.Errorf("%s: text without its colours differs:\n%s", name, cmp.Diff(plain.String(), bare))
		}
	}
}

func TestJUnitIsWellFormedAndCountsCases(t *testing.T) {
	r := sampleResults["violation"]
	r.Consistency.Violations = slices.Clone(r.Consistency.Violations) // other tests share the sample
	r.Consistency.Violations[0].Text = "bytes \x00\x1b\xff and ]]> and <tags>"
	var b bytes.Buffer
	if err := WriteJUnit(&b, nil, r); err != nil {
		t.Fatal(err)
	}
	var s struct {
		Tests    int        `xml:"tests,attr"`
		Failures int        `xml:"failures,attr"`
		Errors   int        `xml:"errors,attr"`
		Cases    []struct{} `xml:"testcase"`
	}
	if err := xml.Unmarshal(b.Bytes(), &s); err != nil {
		t.Fatalf("%v\n%s", err, b.String())
	}
	if s.Tests != 7 || len(s.Cases) != 7 || s.Failures != 4 || s.Errors != 0 {
		t.Errorf("suite = %+v, want 7 tests, 4 failures, no errors", s)
	}
}

func TestMarkdownSummaryIsTruncatedAtSizeLimit(t *testing.T) {
	r := passingResult()
	for range 20_000 {
		r.Warnings = append(r.Warnings, strings.Repeat("a", 100))
	}
	var b bytes.Buffer
	if err := WriteMarkdownSummary(&b, nil, r); err != nil {
		t.Fatal(err)
	}
	if b.Len() > maxSummaryBytes || !strings.HasSuffix(b.String(), "truncated; the full result is in result.json)\n") {
		t.Errorf("summary has %d bytes and ends %q", b.Len(), b.String()[b.Len()-50:])
	}
}

func TestWriteCreatesAllReportFiles(t *testing.T) {
	dir := t.TempDir()
	if err := WriteReports(dir, os.DirFS(dir), passingResult()); err != nil {
		t.Fatal(err)
	}
	got, err := run.ReadResult(os.DirFS(dir))
	if err != nil || got.Verdict != run.Pass {
		t.Errorf("ReadResult = %s, %v", got.Verdict, err)
	}
	entries, _ := os.ReadDir(dir)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if d := cmp.Diff([]string{run.JUnitFile, run.ResultFile, run.SummaryFile}, names); d != "" {
		t.Error(d)
	}
}

func TestFaultParametersAreFormattedWithUnits(t *testing.T) {
	got := formatParamsOrNothing(map[string]any{"add_ns": 2e7, "free_bytes": 20480.0, "heap_bytes": 67108864.0, "limit_bytes_per_s": 512600.0, "net_bits_per_s": 2e7, "op": "fsync", "percent": 30.0, "n": 12.0})
	want := "add 20ms, free 20KiB, heap 64MiB, limit 501KiB/s, n 12, net 20Mbit/s, op fsync, percent 30 %"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
