package export

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/parquet-go/parquet-go"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// runStartMonotonicNS is the host's monotonic clock at the run's time 0, in nanoseconds.
const runStartMonotonicNS = int64(5e12)

// recordedRun returns a run of three operations. Only the first operation has a trace record, which is on the leader.
func recordedRun(t *testing.T) Run {
	t.Helper()
	head, err := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: "n1", Members: []string{"n1"}})
	if err != nil {
		t.Fatal(err)
	}
	request := stagefile.Record{Kind: stagefile.Request, A: stagefile.Hash("k1", "v7~~~~~~"), B: 42}
	for i, us := range []int64{100, 110, 120, 190, 0, 0, 800, 820, 850} {
		if us > 0 {
			request.T[i] = runStartMonotonicNS + us*1000
		}
	}
	files := fstest.MapFS{
		"nodes/n1/notes/stages.bin": {Data: request.Append(append(head, '\n'))},
		run.PlanFile:                {Data: []byte(`{"schema":"brownout.plan/1","load":{"value_bytes":8}}`)},
		run.EventsFile: {Data: fmt.Appendf(nil, `{"t_ns":0,"type":"phase","phase":"baseline"}
{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":%d,"zero_time":"2026-01-02T03:04:05.25Z"}}
{"t_ns":1500000,"type":"fault.fired","fault":"f1","kind":"disk.delay","nodes":["n1"],"requested":{"add_ns":20}}
`, runStartMonotonicNS)},
		run.HistoryFile: {Data: []byte(`{"op":7,"client":1,"key":"k1","kind":"put","value":"v7","outcome":"ok","due_ns":0,"call_ns":50000,"return_ns":1000000,"node":"n1"}
{"op":8,"client":1,"key":"k1","kind":"get","result":"v7","outcome":"ok","due_ns":2000000,"call_ns":2005000,"return_ns":2200000,"node":"n1"}
{"op":9,"client":1,"key":"k2","kind":"get","result":null,"outcome":"ok","due_ns":9000000,"call_ns":9005000,"return_ns":9200000,"node":"n1","phase":"final"}
`)},
		run.TelemetryFile: {Data: []byte(`{"t_ns":5,"node":"n1","source":"cgroup","values":{"throttled":3,"cpu_ns":7}}` + "\n")},
	}
	return Run{Files: files, Result: run.Result{
		Run: "r1", Scenario: "s", Seed: 3, Verdict: run.Pass, Why: "all well",
		Target: run.Target{Kind: "kvserver", Nodes: 1, Config: map[string]string{"log": "wal"}},
		Phases: []run.Phase{
			{Name: "baseline", End: 1e6, Ops: map[string]run.Ops{"all": {OK: 1, Rate: 1000, Response: run.Quantiles{P50: 1e6, N: 1}}, "put": {OK: 1, Response: run.Quantiles{P50: 1e6, P99: 1e6, N: 1}}}},
			{Name: "fault", Start: 1e6, End: 3e6, Ops: map[string]run.Ops{"all": {OK: 1}}},
		},
		Faults:    []run.Fault{{ID: "f1", Kind: "disk.delay", Nodes: []string{"n1"}, Provider: "fuse", Start: 1.5e6, End: 3e6, Bit: run.EffectVerified, Healed: run.HealedYes, Recovery: -1, Requested: map[string]any{"add_ns": 20}}},
		Diagnosis: run.Diagnosis{Suspects: []run.Suspect{{Culprit: "disk", Node: "n1", Role: "leader"}}},
	}}
}

func runsOf(all ...Run) iter.Seq2[Run, error] {
	return func(yield func(Run, error) bool) {
		for _, r := range all {
			if !yield(r, nil) {
				return
			}
		}
	}
}

// readParquet returns the rows of a Parquet file.
func readParquet[Row any](t *testing.T, dir, name string) []Row {
	t.Helper()
	rows, err := parquet.ReadFile[Row](filepath.Join(dir, name+".parquet"))
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

func TestParquetTablesMatchRecordedRun(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	first, second := recordedRun(t), recordedRun(t)
	second.Result.Run = "r2"
	written, err := Write(dir, Parquet, runsOf(first, second))
	if err != nil {
		t.Fatal(err)
	}
	ops := readParquet[operationRow](t, dir, "operations")
	v7 := "v7"
	want := []operationRow{
		{Run: "r1", Op: 7, Client: 1, Node: "n1", Kind: "put", Key: "k1", Value: &v7, Outcome: "ok", Call: 50000, Return: 1e6, Response: 1e6, Phase: "baseline"},
		{Run: "r1", Op: 8, Client: 1, Node: "n1", Kind: "get", Key: "k1", Result: &v7, Outcome: "ok", Due: 2e6, Call: 2005000, Return: 2.2e6, Response: 2e5, Phase: "fault", Faults: "f1"},
		{Run: "r1", Op: 9, Client: 1, Node: "n1", Kind: "get", Key: "k2", Outcome: "ok", Due: 9e6, Call: 9005000, Return: 9.2e6, Response: 2e5, Phase: "final"},
	}
	for i := range want { // No operation was resent.
		want[i].Sends = 1
		want[i].FirstAnswer = want[i].Return
	}
	if d := cmp.Diff(want, ops[:len(ops)/2]); d != "" || len(ops) != 6 || ops[3].Run != "r2" {
		t.Errorf("%d operations, -want +got:\n%s", len(ops), d)
	}
	ms := int64(1e6)
	runs := readParquet[runRow](t, dir, "runs")
	if d := cmp.Diff(runRow{
		Run: "r1", Scenario: "s", Seed: 3, Verdict: "pass", Why: "all well", Culprit: "disk@leader", Target: "kvserver",
		Nodes: 1, Config: `{"log":"wal"}`,
		Phase: "baseline", End: ms, OK: 1, Rate: new(1000.0), ResponseP50: &ms, PutP50: &ms, PutP99: &ms,
		ResponseP90: new(int64), ResponseP99: new(int64), ResponseMax: new(int64),
	}, runs[0]); d != "" || len(runs) != 4 {
		t.Errorf("%d phases, -want +got:\n%s", len(runs), d)
	}
	steps := readParquet[stageRow](t, dir, "stages")
	at := int64(0)
	for _, s := range steps[:len(steps)/2] {
		if s.Run != "r1" || s.Op != 7 || s.Start != at || s.End < at {
			t.Errorf("after %d ns: %+v", at, s)
		}
		at = s.End
	}
	if at != 1e6 {
		t.Errorf("the stages end at %d ns, the operation at 1 ms", at)
	}
	if d := cmp.Diff([]sampleRow{
		{Run: "r1", T: 5, Node: "n1", Source: "cgroup", Metric: "cpu_ns", Value: 7, Unit: "ns", Kind: "counter"},
		{Run: "r1", T: 5, Node: "n1", Source: "cgroup", Metric: "throttled", Value: 3, Unit: "count", Kind: "counter"},
	}, readParquet[sampleRow](t, dir, "telemetry")[:2]); d != "" {
		t.Errorf("telemetry, -want +got:\n%s", d)
	}
	if d := cmp.Diff(eventRow{Run: "r1", T: 1.5e6, Type: "fault.fired", Nodes: "n1", Fault: "f1", Kind: "disk.delay", Requested: `{"add_ns":20}`}, readParquet[eventRow](t, dir, "events")[2]); d != "" {
		t.Errorf("events, -want +got:\n%s", d)
	}
	if d := cmp.Diff(faultRow{
		Run: "r1", Fault: "f1", Kind: "disk.delay", Nodes: "n1", Provider: "fuse", Start: 1.5e6, End: 3e6, Bit: "yes",
		Healed: "yes", Requested: `{"add_ns":20}`,
	}, readParquet[faultRow](t, dir, "faults")[0]); d != "" {
		t.Errorf("faults, -want +got:\n%s", d)
	}
	if len(written) != len(documentedTables) || written[1].Rows != 6 {
		t.Errorf("written: %+v", written)
	}
}

func TestCSVExportWritesHeaderAndOperationRows(t *testing.T) {
	dir := t.TempDir()
	r := recordedRun(t)
	if _, err := Write(dir, CSV, runsOf(r)); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(filepath.Join(dir, "operations.csv"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines, err := csv.NewReader(f).ReadAll()
	if err != nil || len(lines) != 4 {
		t.Fatalf("%d lines, %v", len(lines), err)
	}
	for i, want := range []string{
		"run,op,client,node,kind,key,value,expect,result,swapped,outcome,due_ns,call_ns,return_ns,response_ns,phase,faults,error," +
			"sends,first_answer_ns",
		"r1,7,1,n1,put,k1,v7,,,false,ok,0,50000,1000000,1000000,baseline,,,1,1000000",
	} {
		if got := strings.Join(lines[i], ","); got != want {
			t.Errorf("line %d is %s, want %s", i+1, got, want)
		}
	}
}

// TestFailedExportKeepsOldTables also checks that a failed export leaves no temporary files.
func TestFailedExportKeepsOldTables(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "runs.csv")
	earlier := tableMark(CSV, reflect.TypeFor[runRow]()) + "old"
	if err := os.WriteFile(old, []byte(earlier), 0o644); err != nil {
		t.Fatal(err)
	}
	wrong := errors.New("no such run")
	_, err := Write(dir, CSV, func(yield func(Run, error) bool) {
		_ = yield(recordedRun(t), nil) && yield(Run{}, wrong)
	})
	if !errors.Is(err, wrong) {
		t.Errorf("error %v, want %v", err, wrong)
	}
	b, err := os.ReadFile(old)
	entries, _ := os.ReadDir(dir)
	if string(b) != earlier || err != nil || len(entries) != 1 {
		t.Errorf("runs.csv is %q, %v; %d files", b, err, len(entries))
	}
	if _, err := Write(dir, "xml", runsOf()); err == nil {
		t.Error("the format xml was taken")
	}
}

func TestExportReplacesOnlyItsOwnTables(t *testing.T) {
	for _, format := range []Format{CSV, Parquet} {
		dir := t.TempDir()
		for range 2 {
			if _, err := Write(dir, format, runsOf(recordedRun(t))); err != nil {
				t.Fatal(err)
			}
		}

		mine := filepath.Join(dir, "events."+string(format))
		if err := os.WriteFile(mine, []byte("my notes on brownout"), 0o644); err != nil {
			t.Fatal(err)
		}
		_, err := Write(dir, format, runsOf(recordedRun(t)))
		if kept, _ := os.ReadFile(mine); !errors.Is(err, fs.ErrExist) || string(kept) != "my notes on brownout" {
			t.Errorf("%s: error %v, and the user's file has %.40q", format, err, kept)
		}
	}
}

func TestOpenMetricsExportContainsTelemetryAndFaultPeriods(t *testing.T) {
	dir := t.TempDir()
	if _, err := Write(dir, OpenMetrics, runsOf(recordedRun(t))); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(dir, "r1.openmetrics"))
	if err != nil {
		t.Fatal(err)
	}
	doc := func(name string) string {
		m, _ := run.LookupMetric(run.CgroupSource, name)
		return "# HELP brownout_cgroup_" + name + " " + m.Doc + "\n"
	}
	if d := cmp.Diff(`# TYPE brownout_cgroup_cpu_ns counter
# UNIT brownout_cgroup_cpu_ns ns
`+doc("cpu_ns")+`brownout_cgroup_cpu_ns_total{run="r1",node="n1"} 7 1767323045.250
# TYPE brownout_cgroup_throttled counter
`+doc("throttled")+`brownout_cgroup_throttled_total{run="r1",node="n1"} 3 1767323045.250
# TYPE brownout_fault gauge
# HELP brownout_fault 1 while the fault is active
brownout_fault{run="r1",fault="f1",kind="disk.delay"} 1 1767323045.251
brownout_fault{run="r1",fault="f1",kind="disk.delay"} 0 1767323045.253
# EOF
`, string(got)); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestExternalPromtoolReadsOpenMetrics(t *testing.T) {
	needs.Host(t, needs.ProgramVersion("promtool", "2.24"))
	dir := t.TempDir()
	if _, err := Write(dir, OpenMetrics, runsOf(recordedRun(t))); err != nil {
		t.Fatal(err)
	}
	promtool := exec.CommandContext(t.Context(), "promtool", "tsdb", "create-blocks-from", "openmetrics",
		filepath.Join(dir, "r1.openmetrics"), filepath.Join(dir, "db"))
	if out, err := promtool.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

func TestFaultsTableHasTheNames(t *testing.T) {
	dir := t.TempDir()
	r := recordedRun(t)
	r.Result.Faults[0].Name = "slow"
	if _, err := Write(dir, Parquet, runsOf(r)); err != nil {
		t.Fatal(err)
	}
	if got := readParquet[faultRow](t, dir, "faults")[0].Name; got != "slow" {
		t.Errorf("name %q, want slow", got)
	}
}
