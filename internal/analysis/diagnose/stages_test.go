package diagnose

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/trace"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

const stageRecordsFile = "nodes/n1/notes/stages.bin"

// runWithStageRecords returns the observations of a single node that served and traced 100 writes, one in each ms.
func runWithStageRecords(t *testing.T) (*Observations, fstest.MapFS) {
	t.Helper()
	const zero = int64(1e12) // the monotonic clock at the start of the run
	header, err := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: "n1", Members: []string{"n1"}})
	if err != nil {
		t.Fatal(err)
	}
	records := append(header, '\n')
	var ops []history.Op
	var lines []byte
	for i := range int64(100) {
		value := fmt.Sprint("v", i)
		op := history.Op{
			ID: i, Key: "k", Kind: history.Put, Value: &value, Outcome: history.OK, Node: "n1",
			Due: i * 1e6, Call: i * 1e6, Return: i*1e6 + 500e3,
		}
		record := func(kind stagefile.Kind, microseconds ...int64) stagefile.Record {
			r := stagefile.Record{Kind: kind, Peer: stagefile.NoPeer, A: uint64(i + 1), B: uint64(i + 1)}
			for k, at := range microseconds {
				if at > 0 {
					r.T[k] = zero + op.Due + at*1e3
				}
			}
			return r
		}
		request := record(stagefile.Request, 50, 60, 65, 70, 0, 0, 420, 430, 440)
		request.A = stagefile.Hash(op.Key, history.Padding{Size: 8}.PadForKind(op.Kind, value))
		for _, r := range []stagefile.Record{
			request, record(stagefile.Encode, 70, 75), record(stagefile.Store, 80, 85, 90, 390, 400),
			record(stagefile.Apply, 405, 410, 415, 407),
		} {
			records = r.Append(records)
		}
		ops = append(ops, op)
		lines = append(history.AppendJSON(lines, &op), '\n')
	}
	started := `{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,` +
		fmt.Sprintf(`"zero_monotonic_ns":%d,"value_bytes":8}}`, zero) + "\n"
	files := fstest.MapFS{
		run.EventsFile:   {Data: []byte(started)},
		run.HistoryFile:  {Data: lines},
		stageRecordsFile: {Data: records},
	}
	return &Observations{fsys: files, table: history.NewTable(ops)}, files
}

// findingInMilliseconds returns a finding about writes with client impact and no baseline.
func findingInMilliseconds(from, to int64) *finding {
	a := clusterBreakdown(1e6, nil)
	a.Span = run.Span{Start: from * 1e6, End: to * 1e6}
	return findingBetween(nil, a)
}

func TestMissingStoreTracesAreReportedOnlyForSlowdownsWithoutKernelTraces(t *testing.T) {
	traced := findingInMilliseconds(0, 50)
	traced.requests = &requestAnalysis{}
	for _, tt := range []struct {
		name string
		slow []*finding
		want []string
	}{
		{"no slowdown", nil, nil},
		{"the kernel traced the requests", []*finding{traced}, nil},
		{
			"metrics explain a slowdown",
			[]*finding{traced, findingInMilliseconds(0, 50)},
			[]string{"request stages: only kvserver records the stages of its requests"},
		},
	} {
		o, files := runWithStageRecords(t)
		delete(files, stageRecordsFile)
		o.addStages(tt.slow, findingInMilliseconds(0, 100))
		assertEqual(t, tt.name, o.missingData, tt.want)
	}
}

func TestRequestProcessingStepIsMappedToTheResourceItUses(t *testing.T) {
	for stage, want := range map[string]run.State{
		"follower: fsync": run.InDisk, trace.StageGCPause: run.InGC, "apply": run.OnLocks,
		"apply queue": "", "wake": "",
	} {
		assertEqual(t, stage, stateOfStage(stage), want)
	}
}

func TestStagesCorrectTheEstimateOfAMeter(t *testing.T) {
	withStages := func(ns float64) *timeBreakdown {
		a := clusterBreakdown(50e6, nil)
		stages := map[trace.NodeStage]float64{{Stage: "fsync", Node: "n1"}: ns, {Stage: "lock wait", Node: "n1"}: ns}
		a.stages.Classes = map[trace.Class]trace.Path{trace.Writes: {N: minTraceSamples, Stages: stages}}
		return a
	}
	for _, tt := range []struct {
		name        string
		row         *row
		stage, want float64
	}{
		{"requests waited less", newRow(run.InDisk, "n1", 10), 5e6, 4e6},
		{"requests waited more", newRow(run.InDisk, "n1", 10), 16e6, 15e6},
		{"far more than the meter shows", newRow(run.InDisk, "n1", 10), 41e6, 20e6},
		{"a follower", newRow(run.InDisk, "n2", 10), 5e6, 10e6},
		{"stages show only a part of a lock's queue", newRow(run.OnLocks, "n1", 10), 5e6, 10e6},
	} {
		tt.row.byClass = [2]float64{3e6, 10e6}
		f := findingBetween(withStages(1e6), withStages(tt.stage))
		assertEqual(t, tt.name, f.timeByStages(tt.row, 1), tt.want)
		assertEqual(t, tt.name+": reads have no records", f.timeByStages(tt.row, 0), 3e6)
	}
}

func TestEvidenceSaysThatQuorumsFormedWithoutASlowFollower(t *testing.T) {
	for share, want := range map[float64]int{0.25: 1, 0.26: 0} {
		f := findingBetween(clusterBreakdown(1e6, nil), clusterBreakdown(1e6, nil))
		f.before.stages.Quorum = map[string]trace.QuorumCompletions{"n2": {Share: 0.5, Of: minTraceSamples}}
		f.now.stages.Quorum = map[string]trace.QuorumCompletions{"n2": {Share: share, Of: minTraceSamples}}
		assertEqual(t, "lines", len(f.stageEvidence(newRow(run.InDisk, "n2", 10))), want)
	}
}
