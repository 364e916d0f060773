package diagnose

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

// longRunWithSlowDisk returns a run in which the leader, n1, has a slow disk during the spans in slow.
func longRunWithSlowDisk(length int64, slow []run.Span) (fstest.MapFS, *history.Table) {
	const second = int64(1e9)
	rng := rand.New(rand.NewPCG(1, 2))
	in := func(at int64) bool {
		return slices.ContainsFunc(slow, func(s run.Span) bool { return s.Start <= at && at < s.End })
	}
	var telemetry []byte
	var took [3]int64
	for at := int64(0); at <= length; at += second / 4 {
		for node := range took {
			if took[node] += 5 * (5e5 + rng.Int64N(5e5)); node == 0 && in(at) {
				took[node] += 5 * 2e7
			}
			telemetry = fmt.Appendf(telemetry, `{"t_ns":%d,"node":"n%d","source":"device",`+
				`"values":{"fsync_count":%d,"fsync_ns":%d}}`+"\n", at, node+1, at/(second/20), took[node])
		}
	}
	table := &history.Table{}
	for i := range length / (second / 100) {
		at := i * second / 100
		op := history.Op{ID: i, Kind: history.Get, Outcome: history.OK, Due: at, Call: at}
		if op.Return = at + 1e6 + rng.Int64N(3e5); i%2 == 1 {
			op.Kind, op.Return = history.Put, op.Return+2e7*int64(btoi(in(at)))
		}
		table.Add(&op)
	}
	return fstest.MapFS{
		run.TelemetryFile: {Data: telemetry},
		run.EventsFile:    {Data: []byte(`{"t_ns":0,"type":"leader","node":"n1","data":{"term":1}}` + "\n")},
	}, table
}

// TestLongRunReportsEachSlowdownOnce checks that diagnosing a run in chunks neither splits nor loses a slowdown, and
// that a long slowdown never becomes the baseline.
func TestLongRunReportsEachSlowdownOnce(t *testing.T) {
	const length = longRunThreshold + 30e9
	var repeated []run.Span
	for at := int64(10e9); at < length-15e9; at += 13e9 {
		repeated = append(repeated, run.Span{Start: at, End: at + 4e9})
	}
	for name, want := range map[string][]run.Span{
		"none": nil, "repeated": repeated, "most of the run": {{Start: 12e9, End: length - 20e9}},
		"all but its first second": {{Start: 1e9, End: length}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			files, table := longRunWithSlowDisk(length, want)
			defer table.Close()
			got := RunWithTable(files, table, Options{}).Slow
			if len(got) != len(want) {
				t.Errorf("%d slowdowns, want %d", len(got), len(want))
			}
			near := func(a, b int64) bool { return max(a-b, b-a) <= 1e9 }
			for i, s := range got[:min(len(got), len(want))] {
				if !near(s.Start, want[i].Start) || !near(s.End, want[i].End) || s.Answer != run.AnswerSingleCause ||
					s.Suspects[0].Culprit != run.CulpritDisk || s.Suspects[0].Node != "n1" {
					t.Fatalf("from %d to %d: %s; want the disk of n1 in %v", s.Start, s.End, s.Text, want[i])
				}
			}
		})
	}
}

// stackSampleWithoutNames is a stack sample of n1 that says why it has no function names.
var stackSampleWithoutNames = run.StackSample{T: 1e9, IntervalNS: 1e9, Node: "n1", Missing: []string{"function names"}}

func TestLongRunKeepsTheLeaderRemedyAndTheNotesOfStackSamples(t *testing.T) {
	load := secs(0, 30)
	files, table := longRunWithSlowDisk(load.End, []run.Span{secs(10, 14)})
	defer table.Close()
	sample, err := json.Marshal(stackSampleWithoutNames)
	if err != nil {
		t.Fatal(err)
	}
	files[run.StacksFile] = &fstest.MapFile{Data: append(sample, '\n')}
	d := diagnoseLongRun(files, table, nil, load, Options{})
	if !slices.Contains(d.Missing, "function names") {
		t.Errorf("missing %q, want the note of the stack sample", d.Missing)
	}
	if len(d.Suspects) != 1 || !strings.Contains(d.Suspects[0].Remedy, leaderRemedies[run.CulpritDisk]) {
		t.Errorf("suspects %+v, want one with the remedy for a leader's disk", d.Suspects)
	}
}

func TestSlowdownInLongRunIsReportedWithCorrectStartAndEnd(t *testing.T) {
	r := slowLeaderDisk(50, secs(24, 44))
	r.failureSpan = secs(30, 40)
	r.failure = "quota exceeded"
	// The last sample was taken long after the load, and has a metric that a diagnosis does not use.
	values := map[string]float64{"cpu_ns": 1, "memory_bytes": 1}
	late := run.Sample{T: 90e9, Node: "n1", Source: run.CgroupSource, Values: values}
	files := fstest.MapFS{
		run.TelemetryFile: asJSONLines(t, append(r.samples(), late)...),
		run.StacksFile:    asJSONLines(t, gcStackSamples(secs(0, 2), 0)...),
	}
	d := diagnoseLongRun(files, tableWithOps(t, r.ops()...), nil, secs(0, 50), Options{BlackBox: true})
	if len(d.Slow) != 1 {
		t.Fatalf("%d slowdowns, want 1: %s", len(d.Slow), d.Text)
	}
	assertEqual(t, "start and end in whole seconds", []int64{d.Slow[0].Start / 1e9, d.Slow[0].End / 1e9}, []int64{24, 43})
	assertEqual(t, "culprit", d.Suspects[0].Culprit, run.CulpritRefused)
	assertEqual(t, "black box", d.BlackBox, true)
}

func TestLongRunWithoutTelemetryIsDiagnosedToItsEnd(t *testing.T) {
	ops := scriptedRun{seconds: 130}.ops()[5000:] // from 100 s on
	for i := range ops {
		ops[i].Kind = history.ToolRequest
	}
	d := diagnoseLongRun(fstest.MapFS{}, tableWithOps(t, ops...), nil, secs(100, 130), Options{})
	assertEqual(t, "answer", d.Answer, run.AnswerNoSlowdown)
	// The first chunk ends after 20 s, and its last 5 s are left to the second chunk.
	assertEqual(t, "last step", run.Span{Start: d.Bottleneck.Start, End: d.Bottleneck.End}, secs(115, 130))
	assertEqual(t, "name of the requests", d.Accounts[0].Of, "requests")
}

func TestHotKeyIsBlamedForBothSlowdownsOfALongRun(t *testing.T) {
	hot := []run.Span{secs(8, 30), secs(37, 50)}
	r := scriptedRun{seconds: 50, hotKeySpans: hot, delays: []scriptedDelay{{hot[0], 8e6}, {hot[1], 8e6}}}
	d := diagnoseLongRun(fstest.MapFS{}, tableWithOps(t, r.ops()...), nil, secs(0, 50), Options{})
	assertEqual(t, "suspects", len(d.Suspects), 2)
	for _, s := range d.Suspects {
		if s.Culprit != run.CulpritHotKey || s.Signals[0].Before > 0.01 {
			t.Errorf("%s: %q, want a key that was not hot in the baseline", s.Culprit, s.Evidence)
		}
	}
}

func TestLongRunIsNotDiagnosedIfClientProcessCrashed(t *testing.T) {
	r := scriptedRun{seconds: 30, failureSpan: secs(8, 12), failure: string(history.ClientExited)}
	d := diagnoseLongRun(fstest.MapFS{}, tableWithOps(t, r.ops()...), nil, secs(0, 30), Options{})
	assertEqual(t, "answer", d.Answer, run.NotChecked)
}

func TestLongRunReportsAChangeOfTheCause(t *testing.T) {
	r := slowLeaderDisk(100, secs(12, 50))
	r.delays[0].End = 90e9
	r.calls = append(r.calls, scriptedCalls{secs(50, 90), "n1", codecCalls, 8e6})
	files := fstest.MapFS{run.TelemetryFile: asJSONLines(t, r.samples()...)}
	d := diagnoseLongRun(files, tableWithOps(t, r.ops()...), nil, secs(0, 100), Options{})
	if len(d.Slow) != 2 {
		t.Fatalf("%d slowdowns, want 2", len(d.Slow))
	}
	first, second := d.Slow[0].Suspects[0], d.Slow[1].Suspects[0]
	assertEqual(t, "culprits", []string{first.Culprit, second.Culprit}, []string{"disk", "serialization"})
	assertEqual(t, "seconds", []int64{first.Onset / 1e9, second.End / 1e9}, []int64{12, 89})
	assertEqual(t, "start of the second", d.Slow[1].Start, d.Slow[0].End)
}
