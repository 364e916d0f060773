package trace

import (
	"encoding/json"
	"fmt"
	"math"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// syntheticRun returns a run directory without fault events. It holds the given total number of writes through n1, one
// per ms, each in its own log entry. If change is not nil, it is called with each write's scheduled start time and may
// modify the write and its records.
func syntheticRun(total int, change func(due int64, n1, n2, n3 []stagefile.Record, op *history.Op)) fstest.MapFS {
	files := fstest.MapFS{run.EventsFile: {Data: fmt.Appendf(nil, `{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":%d,"value_bytes":8}}`+"\n", monotonicZero)}}
	members := []string{"n1", "n2", "n3"}
	recordData := map[string][]byte{}
	for _, name := range members {
		h, _ := json.Marshal(stagefile.Header{Format: stagefile.Format, Node: name, Members: members})
		recordData[name] = append(h, '\n')
	}
	var lines []byte
	for i := range total {
		value := fmt.Sprintf("v%d", i)
		due := int64(i+1) * 1e6
		op := history.Op{ID: int64(i), Key: "k", Kind: history.Put, Value: &value, Outcome: history.OK, Node: "n1", Due: due, Call: due, Return: due + 500e3}
		index := uint64(i + 10)
		newRecord := func(k stagefile.Kind, peer uint8, t ...int64) stagefile.Record {
			r := stagefile.Record{Kind: k, Peer: peer, A: index, B: index}
			for j, at := range t {
				r.T[j] = monotonicZero + due + at*1000
			}
			return r
		}
		put := newRecord(stagefile.Request, stagefile.NoPeer, 50, 60, 65, 70, 0, 0, 420, 430, 440)
		put.A, put.T[4], put.T[5] = stagefile.Hash("k", history.Padding{Size: 8}.PadForKind(op.Kind, value)), 0, 0
		n1 := []stagefile.Record{
			put, newRecord(stagefile.Encode, stagefile.NoPeer, 70, 75),
			newRecord(stagefile.Store, stagefile.NoPeer, 80, 85, 90, 190, 200),
			newRecord(stagefile.Send, 1, 205, 210, 380), newRecord(stagefile.Send, 2, 205, 210, 400),
			newRecord(stagefile.Apply, stagefile.NoPeer, 405, 410, 415, 407),
		}
		n2 := []stagefile.Record{
			newRecord(stagefile.Receive, 0, 230, 235, 360),
			newRecord(stagefile.Store, stagefile.NoPeer, 240, 245, 250, 340, 350),
		}
		n3 := []stagefile.Record{
			newRecord(stagefile.Receive, 0, 230, 235, 380),
			newRecord(stagefile.Store, stagefile.NoPeer, 240, 245, 250, 360, 370),
		}
		if change != nil {
			change(due, n1, n2, n3, &op)
		}
		for name, rs := range map[string][]stagefile.Record{"n1": n1, "n2": n2, "n3": n3} {
			for j := range rs {
				recordData[name] = rs[j].Append(recordData[name])
			}
		}
		lines = append(history.AppendJSON(lines, &op), '\n')
	}
	files[run.HistoryFile] = &fstest.MapFile{Data: lines}
	for name, b := range recordData {
		files["nodes/"+name+"/notes/stages.bin"] = &fstest.MapFile{Data: b}
	}
	return files
}

func readHistoryTable(t testing.TB, files fstest.MapFS) *history.Table {
	t.Helper()
	table, err := history.ReadTable(files, run.HistoryFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { table.Close() })
	return table
}

// [ForEachRequest] processes operations in batches. No trace may lose stages at a boundary between two batches.
func TestStreamedTracesAgreeWithTracesReadAtOnce(t *testing.T) {
	const total = batchSize + 10
	files := syntheticRun(total, nil)
	pick := Selector{Op: -1, Slowest: total}
	n, err := Read(files, pick, false)
	if err != nil {
		t.Fatal(err)
	}
	want := map[int64]string{}
	for _, s := range n.Select(pick) {
		want[s.Op.ID] = formatStages(s.Stages)
	}
	seen := 0
	if err := ForEachRequest(files, func(s *RequestTrace) error {
		if seen++; formatStages(s.Stages) != want[s.Op.ID] {
			return fmt.Errorf("operation %d: %s, want %s", s.Op.ID, formatStages(s.Stages), want[s.Op.ID])
		}
		return nil
	}); err != nil || seen != total {
		t.Errorf("%d of %d stories: %v", seen, total, err)
	}
}

// delayRecord adds us microseconds to the nonzero timestamps of r, starting at index from.
func delayRecord(r *stagefile.Record, from int, us int64) {
	for i := from; i < len(r.T); i++ {
		if r.T[i] != 0 {
			r.T[i] += us * 1000
		}
	}
}

// The test slows n2's disk by 300 µs from 200 ms on. The quorum then waits for n3 instead, so clients see only that n3
// is slightly slower than n2 was, unless n3's disk is slowed too.
func TestTracesIdentifyTheSlowedRequestStageAndItsNode(t *testing.T) {
	before, slow := run.Span{Start: 0, End: 200e6}, run.Span{Start: 200e6, End: 400e6}
	for _, tt := range []struct {
		name            string
		both            bool // whether both followers are slow
		growth          float64
		stage, node     string
		quorumCompleter string
		waited          float64
	}{
		{"one slow follower", false, 20e3, "follower: fsync", "n3", "n3", 200e3},
		{"all followers slow", true, 300e3, "follower: fsync", "n2", "n2", 480e3},
	} {
		files := syntheticRun(400, func(due int64, n1, n2, n3 []stagefile.Record, op *history.Op) {
			if !slow.Contains(due) {
				return
			}
			delayRecord(&n2[0], stagefile.ReceiveAnswered, 300)
			delayRecord(&n2[1], stagefile.StoreSynced, 300)
			delayRecord(&n1[3], stagefile.SendAcked, 300)
			wait := int64(20)
			if tt.both {
				wait = 300
				delayRecord(&n3[0], stagefile.ReceiveAnswered, 300)
				delayRecord(&n3[1], stagefile.StoreSynced, 300)
				delayRecord(&n1[4], stagefile.SendAcked, 300)
			}
			delayRecord(&n1[0], stagefile.Answered, wait)
			delayRecord(&n1[5], 0, wait)
			op.Return += wait * 1000
		})
		got, err := Breakdowns(files, readHistoryTable(t, files), before, slow)
		if err != nil || len(got) != 2 || len(got[1].Classes) != 1 {
			t.Fatalf("%s: %+v, %v", tt.name, got, err)
		}
		baselinePath, slowPath := got[0].Classes[Writes], got[1].Classes[Writes]
		sum, largest := 0.0, NodeStage{}
		for step, ns := range slowPath.Stages {
			if sum += ns; ns-baselinePath.Stages[step] > slowPath.Stages[largest]-baselinePath.Stages[largest] {
				largest = step
			}
		}
		if math.Abs(slowPath.Latency-baselinePath.Latency-tt.growth) > 1 || math.Abs(sum-slowPath.Latency) > 1 {
			t.Errorf("%s: %+v, then %+v; want %v more, and all of it in stages", tt.name, baselinePath,
				slowPath, tt.growth)
		}
		if largest != (NodeStage{tt.stage, tt.node}) {
			t.Errorf("%s: %+v grew most, want %s on %s", tt.name, largest, tt.stage, tt.node)
		}
		if a, b := got[0].Quorum["n2"], got[1].Quorum[tt.quorumCompleter]; a != (QuorumCompletions{1, 180e3, 199}) ||
			b != (QuorumCompletions{1, tt.waited, 200}) {
			t.Errorf("%s: quorums closed %+v, then %+v", tt.name, got[0].Quorum, got[1].Quorum)
		}
	}
}

// BenchmarkBreakdowns analyzes a one-minute run with 1000 writes per second and 50 slowdowns.
func BenchmarkBreakdowns(b *testing.B) {
	files := syntheticRun(60_000, nil)
	spans := []run.Span{{Start: 0, End: 10e9}}
	for i := range int64(50) {
		spans = append(spans, run.Span{Start: (10 + i) * 1e9, End: (11 + i) * 1e9})
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Breakdowns(files, readHistoryTable(b, files), spans...); err != nil {
			b.Fatal(err)
		}
	}
}
