package diagnose

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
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

func TestMetricAllowlistContainsEveryMetricNamedInSourceCode(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	metric := regexp.MustCompile(`"((?:host|cgroup|io|sched|kernel|tcp|runtime|disk|threads|device|replication)\.\w+)"`)
	for _, name := range files {
		if strings.HasPrefix(name, "processes") {
			continue // these files implement Inspection, which keeps all metrics
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range metric.FindAllStringSubmatch(string(source), -1) {
			if !strings.HasSuffix(name, "_test.go") && !slices.Contains(usedMetrics, m[1]) &&
				!slices.Contains(usedMetrics, m[1]+"_count") && m[1] != "tcp.to_" && m[1] != "tcp.client" {
				t.Errorf("%s reads %s, which is not in used", name, m[1])
			}
		}
	}
}

func TestNodeOutsideClusterMembershipDoesNotCountAsDown(t *testing.T) {
	down := func(node string, from, to int) string {
		return fmt.Sprintf(`{"t_ns":%d,"type":"node.stood","node":%q,"data":{"how":%q,"start_ns":%d,"end_ns":%[1]d}}`,
			to, node, run.NodeDown, from)
	}
	var o Observations
	if err := o.readEvents(OperatorView(fstest.MapFS{run.EventsFile: {Data: []byte(strings.Join([]string{
		`{"t_ns":-5,"type":"node.started","node":"n1"}`, `{"t_ns":40,"type":"node.started","node":"n4"}`,
		`{"t_ns":60,"type":"member","node":"n1","kind":"removed"}`,
		down("n1", 10, 20), down("n1", 61, 99), down("n4", 0, 40), down("n4", 70, 80), down("n5", 0, 99),
	}, "\n"))}})); err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]float64{"n1": 0.1, "n4": 0.1, "n5": 0} {
		if got := (nodePeriod{&period{observed: &o, Span: run.Span{Start: 0, End: 100}}, node}).readRecordedStalls(run.NodeDown).threadTime; got != want {
			t.Errorf("%s was down for %v of the time, want %v", node, got, want)
		}
	}
}

func TestTimelineShowsDiskWaitOnlyWhileDiskIsSlow(t *testing.T) {
	files, table := longRunWithSlowDisk(100e9, []run.Span{{Start: 40e9, End: 60e9}})
	defer table.Close()
	files[run.EventsFile].Data = append(files[run.EventsFile].Data,
		`{"t_ns":100000000000,"type":"node.started","node":"n9"}`+"\n"...)
	got, err := Timeline(files, 5)
	if err != nil || len(got) != 5 {
		t.Fatalf("%d accounts, want 5: %v", len(got), err)
	}
	for i, a := range got {
		want := 0.015 + 0.4*float64(btoi(i == 2))
		if n := a.Nodes[0]; n.Node != "n1" || n.Time[run.InDisk] < want-0.03 || n.Time[run.InDisk] > want+0.03 {
			t.Errorf("window %d: %+v, want %v in the disk", i, n, want)
		}
	}
}
