package trace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/trace/tracetest"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// monotonicZero is the host's monotonic time at the run's time zero.
const monotonicZero = int64(5e12)

// hostTimes converts offsets in µs from the run's time zero into a record's timestamps. A negative offset leaves the
// timestamp unset.
func hostTimes(t ...int64) (out [9]int64) {
	for i, v := range t {
		if v >= 0 {
			out[i] = monotonicZero + v*1000
		}
	}
	return out
}

// exampleRecords returns each node's records of one write and one read. The write takes 1000 µs: it reaches n1 at 100
// µs, n1 writes its log from 200 to 400 µs, n2's acknowledgement arrives at 600 µs, and n3's arrives much later.
func exampleRecords() map[string][]stagefile.Record {
	return map[string][]stagefile.Record{
		"n1": {
			{
				Kind: stagefile.Request, A: stagefile.Hash("k1", "v7~~~~~~"), B: 42,
				T: hostTimes(100, 110, 120, 190, -1, -1, 800, 820, 850),
			},
			{Kind: stagefile.Store, A: 42, B: 42, T: hostTimes(200, 210, 220, 390, 400)},
			{Kind: stagefile.Send, Peer: 1, A: 42, B: 42, T: hostTimes(420, 425, 600)},
			{Kind: stagefile.Send, Peer: 2, A: 42, B: 42, T: hostTimes(430, 435, 9000)},
			{Kind: stagefile.Apply, A: 42, B: 42, T: hostTimes(650, 700, 750, 680)},
			{
				Kind: stagefile.Request, A: stagefile.Hash("k1", ""),
				T: hostTimes(2010, 2020, 2030, 2100, 2110, 2120, 2130, 2140, 2150),
			},
			{Kind: stagefile.Encode, A: 42, B: 42, N: 300, T: hostTimes(190, 197)},
		},
		"n2": {
			{Kind: stagefile.Receive, Peer: 0, A: 42, B: 42, T: hostTimes(440, 445, 580)},
			{Kind: stagefile.Store, A: 42, B: 42, T: hostTimes(450, 460, 470, 560, 570)},
		},
		"n3": {{Kind: stagefile.Receive, Peer: 0, A: 42, B: 42, T: hostTimes(8000, 8010, 8900)}},
	}
}

// readExampleRun builds a run directory with recs, three operations and one fault, and reads it.
func readExampleRun(t testing.TB, recs map[string][]stagefile.Record) *Records {
	t.Helper()
	files := fstest.MapFS{
		run.EventsFile: {Data: fmt.Appendf(nil, `{"t_ns":0,"type":"phase","phase":"baseline"}
{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":%d}}
{"t_ns":1500000,"type":"fault.fired","fault":"f1","kind":"disk.delay","nodes":["n1"]}
{"t_ns":9000000,"type":"fault.healed","fault":"f1","kind":"disk.delay"}
`, monotonicZero)},
		run.PlanFile: {Data: []byte(`{"schema":"brownout.plan/1","load":{"value_bytes":8}}`)},
		run.HistoryFile: {Data: []byte(`{"op":7,"client":1,"key":"k1","kind":"put","value":"v7","outcome":"ok","due_ns":0,"call_ns":50000,"return_ns":1000000,"node":"n1"}
{"op":8,"client":1,"key":"k1","kind":"get","result":"v7","outcome":"ok","due_ns":2000000,"call_ns":2005000,"return_ns":2200000,"node":"n1"}
{"op":9,"client":1,"key":"k2","kind":"get","result":null,"outcome":"ok","due_ns":2000000,"call_ns":2005000,"return_ns":2200000,"node":"n1"}
`)},
	}
	for name, rs := range recs {
		h, _ := json.Marshal(stagefile.Header{
			Format: stagefile.Format, Node: name,
			Members: []string{"n1", "n2", "n3"},
		})
		b := append(h, '\n')
		for i := range rs {
			b = rs[i].Append(b)
		}
		files["nodes/"+name+"/notes/stages.bin"] = &fstest.MapFile{Data: b}
	}
	n, err := Read(files, Selector{Op: -1}, true)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func formatStages(stages []Stage) string {
	var out []string
	for _, s := range stages {
		out = append(out, fmt.Sprintf("%s %s %d", s.Node, s.Name, s.Length()/1000))
	}
	return strings.Join(out, ", ")
}

// The leader's write-through to the downstream cache is on the critical path only if it finished before the response.
func TestTraceIncludesDownstreamWriteOnlyIfResponseWaitedForIt(t *testing.T) {
	for _, tt := range []struct {
		begun, done int64
		want        string
	}{
		{805, 815, "n1 wake 50, n1 downstream queue 5, n1 downstream 10, n1 answer queue 5, n1 encode and send 30"},
		{805, 900, "n1 wake 50, n1 answer queue 20, n1 encode and send 30"},
	} {
		recs := exampleRecords()
		recs["n1"] = append(recs["n1"],
			stagefile.Record{Kind: stagefile.Through, A: 40, B: 43, T: hostTimes(tt.begun, tt.done)})
		n := readExampleRun(t, recs)
		s := n.TraceOf(&n.Ops[0])
		if got := formatStages(s.Stages); !strings.Contains(got, tt.want) {
			t.Errorf("downstream from %d to %d: %s, want %s", tt.begun, tt.done, got, tt.want)
		}
		var b bytes.Buffer
		if err := n.Text(&b, s); err != nil ||
			strings.Contains(b.String(), "downstream") != strings.Contains(tt.want, "downstream") {
			t.Errorf("%v: %s", err, b.String())
		}
	}
}

func TestTraceOfWriteListsAllStages(t *testing.T) {
	n := readExampleRun(t, exampleRecords())
	s := n.TraceOf(&n.Ops[0])
	want := "client waits in the client 50, client network to n1 50, n1 decode 10, n1 hand over 10, n1 proposal queue 70, n1 encode commands 7, n1 raft takes it 3, " +
		"n1 leader's log: encode 10, n1 leader's log: write 10, n1 leader's log: fsync 170, n1 leader's log: index 10, n1 to the senders 20, " +
		"n1 follower: send 5, n2 follower: network to n2 15, n2 follower: decode 5, n2 follower: raft takes it 5, " +
		"n2 follower: encode 10, n2 follower: write 10, n2 follower: fsync 90, n2 follower: index 10, n2 follower: answer 10, n1 follower: network to n1 20, " +
		"n1 apply queue 50, n1 decode commands 30, n1 lock wait 20, n1 apply 50, n1 wake 50, n1 answer queue 20, n1 encode and send 30, client network to the client 150"
	if got := formatStages(s.Stages); got != want {
		t.Errorf("stages\n%s\nwant\n%s", got, want)
	}
	if s.QuorumSize != 2 || s.CommitTime != 600_000 || len(s.Replications) != 2 || !s.Replications[0].InQuorum ||
		s.Replications[1].InQuorum ||
		s.Replications[1].Node != "n3" {
		t.Errorf("quorum %d, commit %d, copies %+v", s.QuorumSize, s.CommitTime, s.Replications)
	}
	var b bytes.Buffer
	if err := n.Text(&b, s); err != nil {
		t.Fatal(err)
	}
	for _, words := range []string{
		"entry 42", "With n1 and n2, 2 of 3 nodes had the entry, which is a quorum",
		"the commit did not wait for this replica", "170µs of fsync", "put k1 \"v7\"",
	} {
		if !strings.Contains(b.String(), words) {
			t.Errorf("the story lacks %q:\n%s", words, b.String())
		}
	}
}

// The test adds a log entry with the same index in another shard, slightly earlier.
func TestTraceIgnoresRecordsOfOtherShards(t *testing.T) {
	plain, recs := readExampleRun(t, exampleRecords()), exampleRecords()
	want := formatStages(plain.TraceOf(&plain.Ops[0]).Stages)
	for node, rs := range exampleRecords() {
		for _, r := range rs {
			if r.Kind == stagefile.Request {
				r.A++
			}
			r.Group = 3
			for i := range r.T {
				r.T[i] = max(r.T[i]-5000, 0)
			}
			recs[node] = append(recs[node], r)
		}
	}
	n := readExampleRun(t, recs)
	s := n.TraceOf(&n.Ops[0])
	if got := formatStages(s.Stages); got != want || s.OtherCommandsInEntry != 0 {
		t.Errorf("stages\n%s\nwant\n%s, and nobody beside it but %d", got, want, s.OtherCommandsInEntry)
	}
	var b bytes.Buffer
	if err := n.Text(&b, s); err != nil || !strings.Contains(b.String(), "proposed it as entry 42 of shard 0.") {
		t.Errorf("%v: the story does not tell the shard:\n%s", err, b.String())
	}
}

func TestTraceTakesRaftTermFromRecordsOrElseLeaderEvents(t *testing.T) {
	recs := exampleRecords()
	n := readExampleRun(t, recs)
	if s := n.TraceOf(&n.Ops[0]); s.Term != 0 {
		t.Errorf("term %d of nowhere", s.Term)
	}
	n.Events = append(n.Events,
		run.Event{T: -5, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 6})},
		run.Event{T: 5e6, Type: run.LeaderChanged, Node: "n1", Data: run.Pack(run.LeaderData{Term: 8})})
	if s := n.TraceOf(&n.Ops[0]); s.Term != 6 {
		t.Errorf("term %d by the events, want 6", s.Term)
	}
	for index, term := range map[uint64]uint64{3: 2, 42: 7, 43: 9} {
		recs["n1"] = append(recs["n1"], stagefile.Record{Kind: stagefile.Term, A: index, B: term, T: hostTimes(-1)})
	}
	n = readExampleRun(t, recs)
	s := n.TraceOf(&n.Ops[0])
	var b bytes.Buffer
	if err := n.Text(&b, s); err != nil || s.Term != 7 || !strings.Contains(b.String(), "entry 42 in term 7") {
		t.Errorf("%v, term %d, want 7:\n%s", err, s.Term, b.String())
	}
}

// The test stalls n1 when the request arrives, and exhausts n1's CPU quota during its fsync.
func TestTraceShowsNodeStallsAsSeparateStages(t *testing.T) {
	recs := exampleRecords()
	recs["n1"] = append(recs["n1"],
		stagefile.Record{Kind: stagefile.Still, Code: stagefile.NoCPU, T: hostTimes(60, 105)},
		stagefile.Record{Kind: stagefile.Still, Code: stagefile.Stopped, T: hostTimes(300, 350)},
		stagefile.Record{Kind: stagefile.Still, Code: stagefile.Collecting, T: hostTimes(360, 370)})
	n := readExampleRun(t, recs)
	telemetry := fstest.MapFS{run.TelemetryFile: {Data: []byte(`{"t_ns":0,"node":"n1","source":"cgroup","values":{"throttled":3}}
{"t_ns":200000,"node":"n1","source":"cgroup","values":{"throttled":3}}
{"t_ns":400000,"node":"n1","source":"cgroup","values":{"throttled":4}}
{"t_ns":400000,"no`)}}
	if err := n.readTelemetry(telemetry); err != nil {
		t.Fatal(err)
	}
	got := formatStages(n.TraceOf(&n.Ops[0]).Stages)
	for _, want := range []string{
		"client network to n1 10, n1 waits for a CPU 40, n1 decode 5, n1 waits for a CPU 5, n1 hand over 10",
		"n1 leader's log: fsync 110, n1 leader's log: CPU quota used up 50, n1 leader's log: stopped for garbage collection 10, n1 leader's log: index 10",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("stages\n%s\nlack\n%s", got, want)
		}
	}
}

func TestTraceOfReadListsAllStages(t *testing.T) {
	n := readExampleRun(t, exampleRecords())
	want := "client waits in the client 5, client network to n1 5, n1 decode 10, n1 hand over 10, n1 confirm leadership 70, n1 wake 10, n1 lock wait 10, n1 read 10, n1 answer queue 10, n1 encode and send 10, client network to the client 50"
	if got := formatStages(n.TraceOf(&n.Ops[1]).Stages); got != want {
		t.Errorf("stages\n%s\nwant\n%s", got, want)
	}
	if s := n.TraceOf(&n.Ops[2]); s != nil {
		t.Errorf("a story of what nobody noted: %+v", s)
	}
}

// If the leader's own disk is slower than its followers, the commit waits for the leader's disk.
func TestSlowLeaderDiskIsOnCriticalPath(t *testing.T) {
	recs := exampleRecords()
	recs["n1"][1].T = hostTimes(200, 210, 220, 630, 640)
	recs["n1"][2].T = hostTimes(205, 207, 500) // the entry is sent before the leader's own write ends
	recs["n2"] = nil
	n := readExampleRun(t, recs)
	if got := formatStages(n.TraceOf(&n.Ops[0]).Stages); !strings.Contains(got, "leader's log: fsync 410") ||
		strings.Contains(got, "follower") {
		t.Error(got)
	}
}

// Even with missing or contradictory records, the stages must cover the time from the scheduled start to the response
// without gaps. Time that no record explains is named [StageNotRecorded].
func TestTraceAccountsForTheWholeLatencyEvenWithCorruptRecords(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	rng := rand.New(rand.NewPCG(1, 2))
	unseen := 0
	for range 300 {
		recs := exampleRecords()
		for name := range recs {
			for range rng.IntN(4) {
				from := rng.Int64N(1000)
				recs[name] = append(recs[name], stagefile.Record{
					Kind: stagefile.Still, Code: uint8(rng.IntN(6)),
					T: hostTimes(from, from+rng.Int64N(400)),
				})
			}
			for i := range recs[name] {
				r := &recs[name][i]
				for j := range r.T {
					switch rng.IntN(12) {
					case 0:
						r.T[j] = 0
					case 1:
						r.T[j] = monotonicZero + rng.Int64N(1_200_000)
					}
				}
			}
			if rng.IntN(4) == 0 && len(recs[name]) > 0 {
				i := rng.IntN(len(recs[name]))
				recs[name] = append(recs[name][:i:i], recs[name][i+1:]...)
			}
		}
		n := readExampleRun(t, recs)
		for i := range n.Ops {
			s := n.TraceOf(&n.Ops[i])
			if s == nil {
				continue
			}
			at := s.Op.Due
			for _, st := range s.Stages {
				if st.Start != at || st.End <= st.Start {
					t.Fatalf("%v at %d", st, at)
				}
				at = st.End
			}
			if at < s.Op.Return {
				t.Fatalf("the stages end at %d, the operation at %d: %s", at, s.Op.Return, formatStages(s.Stages))
			}
			if s.UnrecordedTime() > 0 {
				unseen++
			}
			var b bytes.Buffer
			if err := n.Text(&b, s); err != nil {
				t.Fatal(err)
			}
			if p, err := json.Marshal(NewPerfetto([]*RequestTrace{s})); err != nil ||
				tracetest.CheckSliceNesting(p) != nil {
				t.Fatal(err, tracetest.CheckSliceNesting(p))
			}
			o, err := json.Marshal(NewOTLP("r", time.Unix(1, 0), []*RequestTrace{s}))
			if requests, within := tracetest.CheckSpanNesting(o); err != nil || within != nil || len(requests) != 1 {
				t.Fatal(err, within, requests)
			}
		}
	}
	if unseen == 0 {
		t.Error("nothing was ever unseen")
	}
}

func TestStageDurationsInASummaryAddUpToTheRequestLatency(t *testing.T) {
	n := readExampleRun(t, exampleRecords())
	all := n.Summarize()
	if len(all) != 3 { // the writes and the reads in the baseline, and the reads during the fault
		t.Fatalf("%d summaries: %+v", len(all), all)
	}
	for _, s := range all {
		sum := 0.0
		for _, m := range s.Stages {
			sum += m.NS
		}
		if s.N != 1 || s.ExplainedShare != 1 || sum != s.Response {
			t.Errorf("%s in %s: stages sum up to %v of %v, explained %v", s.Class, s.Phase, sum, s.Response,
				s.ExplainedShare)
		}
	}
	var b bytes.Buffer
	if err := WriteSummaryText(&b, all); err != nil || !strings.Contains(b.String(), "leader's log: fsync") {
		t.Errorf("%v\n%s", err, b.String())
	}
}

// The size in the event that starts the load takes precedence. Without the value size, no write can be matched to its
// trace record.
func TestValueSizeIsReadFromThePlanIfTheEventLogLacksIt(t *testing.T) {
	for _, tt := range []struct {
		event int
		plan  string
		want  int
	}{
		{8, "", 8}, {8, `{"load":{"value_bytes":9}}`, 8}, {0, `{"load":{"value_bytes":9}}`, 9}, {0, "", 0},
	} {
		files := fstest.MapFS{}
		if tt.plan != "" {
			files[run.PlanFile] = &fstest.MapFile{Data: []byte(tt.plan)}
		}
		if got, err := paddedValueSize(files, run.LoadStartData{ValueSize: tt.event}); err != nil || got != tt.want {
			t.Errorf("event %d, plan %q: %d, %v; want %d", tt.event, tt.plan, got, err, tt.want)
		}
	}
}

func TestSelectFiltersTracesByIDLatencyKindAndPhase(t *testing.T) {
	n := readExampleRun(t, exampleRecords())
	for _, tt := range []struct {
		pick Selector
		want []int64
	}{
		{Selector{Op: 7}, []int64{7}},
		{Selector{Op: 9}, nil},
		{Selector{Op: -1, Slowest: 5}, []int64{7, 8}},
		{Selector{Op: -1, Slowest: 1}, []int64{7}},
		{Selector{Op: -1, Kind: "get"}, []int64{8}},
		{Selector{Op: -1, Phase: "f1"}, []int64{8}},
		{Selector{Op: -1, Phase: "disk.delay"}, []int64{8}},
		{Selector{Op: -1, Phase: "recovery"}, nil},
	} {
		var got []int64
		for _, s := range n.Select(tt.pick) {
			got = append(got, s.Op.ID)
		}
		if fmt.Sprint(got) != fmt.Sprint(tt.want) {
			t.Errorf("Select(%+v) = %v, want %v", tt.pick, got, tt.want)
		}
	}
}

func TestPerfettoAndOTLPExportsContainExpectedFields(t *testing.T) {
	n := readExampleRun(t, exampleRecords())
	stories := n.Select(Selector{Op: 7})
	p, err := json.Marshal(NewPerfetto(stories))
	if err != nil {
		t.Fatal(err)
	}
	o, err := json.Marshal(NewOTLP("r1", time.Unix(1000, 0), stories))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"ph":"X"`, `"name":"process_name"`, `"args":{"name":"n3"}`} {
		if !strings.Contains(string(p), want) {
			t.Errorf("perfetto lacks %s", want)
		}
	}
	for _, want := range []string{`"traceId":"`, `"startTimeUnixNano":"1000000000000"`, `"endTimeUnixNano":"1000001000000"`, `"stringValue":"n2"`, `"intValue":"42"`} {
		if !strings.Contains(string(o), want) {
			t.Errorf("otlp lacks %s:\n%s", want, o)
		}
	}
	var doc OTLP
	if err := json.Unmarshal(o, &doc); err != nil {
		t.Fatal(err)
	}
	spans := map[string]bool{}
	for _, r := range doc.ResourceSpans {
		for _, s := range r.ScopeSpans[0].Spans {
			if len(s.TraceID) != 32 || len(s.SpanID) != 16 || spans[s.SpanID] {
				t.Errorf("span %+v", s)
			}
			spans[s.SpanID] = true
		}
	}
}

func TestLoadingARunWithoutTraceRecordsFails(t *testing.T) {
	for name, files := range map[string]fstest.MapFS{
		"load never started": {run.EventsFile: {Data: []byte(`{"t_ns":0,"type":"run.ended"}`)}},
		"no trace records":   {run.EventsFile: {Data: []byte(`{"t_ns":0,"type":"load.started","data":{"rate_per_s":1,"max_per_s":0,"clients":1,"zero_monotonic_ns":5}}`)}},
	} {
		if _, err := Read(files, Selector{Op: -1}, true); err == nil ||
			!strings.Contains(err.Error(), ErrNoRecords.Error()) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if ClassOf(history.Get) != Reads || ClassOf(history.CAS) != Writes {
		t.Error("classes")
	}
}

// One slow disk must be distinguished from a slow host.
func TestSlowFsyncIsBlamedOnHostOnlyIfAllNodesAreSlow(t *testing.T) {
	before, now := Period{"baseline", 0, 1e9}, Period{"fault", 1e9, 2e9}
	for _, tt := range []struct {
		name   string
		n1, n2 int64 // fsync latency in ms during the fault; it is 1 ms in the baseline
		busy   float64
		want   string
	}{
		{"one slow disk", 20, 1, 1, ""},
		{"all disks slow, with idle CPUs", 10, 20, 0.5, "but the shared one"},
		{"all disks slow, with busy CPUs", 10, 20, 0.99, "CPUs were 99 % busy"},
	} {
		n := &Records{nodes: map[string]*nodeRecords{}, hostCPU: []cpuSample{{1e9, 0, 0}, {19e8, tt.busy, 1}}}
		for name, took := range map[string]int64{"n1": tt.n1, "n2": tt.n2} {
			nd := &nodeRecords{name: name}
			for i := range int64(20) {
				r := stagefile.Record{Kind: stagefile.Store}
				r.T[stagefile.StoreBegun], r.T[stagefile.StoreWritten], r.T[stagefile.StoreSynced] = 1+i*1e8, 1+
					i*1e8, 1+i*1e8+1e6
				if i >= 10 {
					r.T[stagefile.StoreSynced] = 1 + i*1e8 + took*1e6
				}
				nd.logWrites = append(nd.logWrites, r)
			}
			n.nodes[name] = nd
		}
		if got := n.sharedDiskMessage(now, before); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestSummaryTextSeparatesStageTimeFromQueueing(t *testing.T) {
	const fsync = "leader's log: fsync"
	all := []Summary{
		{Class: Writes, Phase: baselinePhase, Stages: []StageMean{{fsync, 0.5e6}}},
		{
			Class: Writes, Phase: "fault f2 disk.delay", Stages: []StageMean{{"proposal queue", 10e6}, {fsync, 20.5e6}},
			Increase: &Increase{NS: 30e6, ExplainedShare: 1, Stages: []StageMean{{fsync, 30e6}}},
		},
	}
	var b bytes.Buffer
	if err := WriteSummaryText(&b, all); err != nil ||
		!strings.Contains(b.String(), fsync+" +20ms and +10ms queueing behind it") {
		t.Errorf("%v:\n%s", err, b.String())
	}
}
