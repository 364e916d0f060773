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

func tracedWrites(a *timeBreakdown) int {
	if a.stages == nil {
		return 0
	}
	return a.stages.N
}

func TestSlowdownAndBaselineUseOnlyRequestsTracedDuringThem(t *testing.T) {
	o, _ := runWithStageRecords(t)
	whole, compared := findingInMilliseconds(0, 100), findingInMilliseconds(70, 100)
	compared.before, compared.baselineSpan = clusterBreakdown(1e6, nil), run.Span{Start: 0, End: 40e6}
	enough, tooFew := findingInMilliseconds(40, 60), findingInMilliseconds(40, 59)
	o.addStages([]*finding{compared, enough, tooFew}, whole)
	var got []int
	for _, a := range []*timeBreakdown{whole.now, compared.now, compared.before, enough.now, tooFew.now} {
		got = append(got, tracedWrites(a))
	}
	assertEqual(t, "traced writes", got, []int{100, 30, 40, 20, 0})
	assertEqual(t, "missing data", o.missingData, nil)
}

func TestRequestTracesAreAnalyzedOnlyForTheWorstSlowdowns(t *testing.T) {
	o, _ := runWithStageRecords(t)
	var slow []*finding
	for range maxTracedSlowdowns + 1 {
		f := findingInMilliseconds(0, 20)
		f.failing = len(slow) > 0
		slow = append(slow, f)
	}
	mildest := slow[0]
	o.addStages(slow, findingInMilliseconds(0, 20))
	assertEqual(t, "traced writes", []int{tracedWrites(mildest.now), tracedWrites(slow[maxTracedSlowdowns].now)},
		[]int{0, 20})
	if slow[0] != mildest {
		t.Error("the caller's slowdowns were reordered")
	}
}

// They are not read for an empty run either.
func TestTracesRecordedByTheStoreAreNotReadInBlackBoxMode(t *testing.T) {
	o, _ := runWithStageRecords(t)
	f := findingInMilliseconds(0, 100)
	o.addStages([]*finding{f}, nil)
	o.blackbox = true
	o.addStages(nil, f)
	assertEqual(t, "traced writes", tracedWrites(f.now), 0)
}

func TestMissingStoreTracesAreReportedOnlyForSlowdownsWithoutKernelTraces(t *testing.T) {
	traced := tracedSlowdown(nil, delayAt(run.AsleepInProgram, "n1", "", 10e6))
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

// breakdownWithStages returns the time breakdown of 10 ms requests that spent the given times, in ms, in processing
// stages on n1.
func breakdownWithStages(stages map[string]float64) *timeBreakdown {
	a := clusterBreakdown(10e6, nil)
	a.stages = &stageTimes{Path: trace.Path{Stages: map[trace.NodeStage]float64{}}}
	for stage, ms := range stages {
		a.stages.Stages[trace.NodeStage{Stage: stage, Node: "n1"}] = ms * 1e6
		a.stages.Latency += ms * 1e6
	}
	return a
}

// The result also names the stage that slowed down most.
func TestLatencyIncreasesOfAllDiskStepsOfARequestAreSummed(t *testing.T) {
	type increase struct {
		sum     float64
		stage   string
		largest float64
		ok      bool
	}
	now := breakdownWithStages(map[string]float64{"fsync": 5, "index": 3, "write": 3, "network": 9})
	for _, tt := range []struct {
		name      string
		now, base *timeBreakdown
		want      increase
	}{
		{"no baseline", now, nil, increase{11e6, "fsync", 5e6, true}},
		{
			"the first of two equal rises", now, breakdownWithStages(map[string]float64{"fsync": 4}),
			increase{7e6, "index", 3e6, true},
		},
		{"no records", clusterBreakdown(1, nil), nil, increase{}},
		{"no records in the baseline", now, clusterBreakdown(1, nil), increase{}},
	} {
		var got increase
		got.sum, got.stage, got.largest, got.ok = tt.now.stageIncrease(run.InDisk, tt.base)
		assertEqual(t, tt.name, got, tt.want)
	}
}

// If the trace stages cover a state only in part, they can raise its estimate but not lower it.
func TestDelaysMeasuredByRequestTracesReplaceEstimatesFromMetrics(t *testing.T) {
	a := breakdownWithStages(map[string]float64{"fsync": 3, "network": 3, "lock wait": 3})
	for _, tt := range []struct {
		name       string
		wait       stateWait
		want       float64
		fromTraces bool
	}{
		{"a disk", stateWait{state: run.InDisk, rawWait: 4e6, ns: 4e6}, 3e6, true},
		{"a disk wait that does not fit", stateWait{state: run.InDisk, rawWait: 40e6, ns: 4e6}, 4e6, false},
		{
			"a flood also delays other stages",
			stateWait{state: run.OnLink, rawWait: 4e6, ns: 4e6, loadsHost: true},
			4e6, false,
		},
		{"stages raise a lock's estimate", stateWait{state: run.OnLocks, rawWait: 2e6, ns: 2e6}, 3e6, false},
		{"stages do not lower it", stateWait{state: run.OnLocks, rawWait: 4e6, ns: 4e6}, 4e6, false},
	} {
		want := tt.wait
		want.ns, want.fromTraceRecords = tt.want, tt.fromTraces
		assertEqual(t, tt.name, a.withStages([]stateWait{tt.wait}, nil), []stateWait{want})
	}
}

// The evidence names the slow stage, or states that most quorums did not wait for the slow node.
func TestRequestTracesRevealSlowFsyncOrThatQuorumsBypassedSlowNode(t *testing.T) {
	// breakdown returns the time breakdown of requests that spend 1 ms on a link. Of the given number of quorums, n2
	// sent the last acknowledgement for the given share.
	breakdown := func(fsyncMS, share float64, quorums int) *timeBreakdown {
		a := breakdownWithStages(map[string]float64{"fsync": fsyncMS, "network": 1})
		a.stages.quorum = map[string]trace.QuorumCompletions{"n2": {Share: share, Of: quorums}}
		return a
	}
	base := breakdown(1, 0.5, 20)
	bypassed := []string{"n2: share of quorums completed 50 % → 25 %; most writes did not wait for it"}
	// The wait delays requests by 10 ms, so a stage must explain 1.5 ms.
	for _, tt := range []struct {
		name      string
		now, base *timeBreakdown
		rawWait   float64
		want      []string
	}{
		{"no records", clusterBreakdown(10e6, nil), base, 10e6, nil},
		{
			"no baseline", breakdown(1.5, 0, 20), nil, 10e6,
			[]string{`traced requests spent 1.5ms of 2.5ms in "fsync", queueing included`},
		},
		{"no baseline and a short stage", breakdown(1, 0, 20), nil, 10e6, nil},
		{"no baseline and a wait that does not fit", breakdown(5, 0, 20), nil, 40e6, nil},
		{
			"the stage rose", breakdown(2.5, 0, 20), base, 10e6,
			[]string{`traced requests took 1.5ms longer, with 1.5ms more in "fsync", queueing included`},
		},
		{"the node completes half as many quorums", breakdown(2, 0.25, 20), base, 10e6, bypassed},
		{"the same with a wait that does not fit", breakdown(5, 0.25, 20), base, 40e6, bypassed},
		{"it completes more than half as many", breakdown(2, 0.3, 20), base, 10e6, nil},
		{"too few quorums", breakdown(2, 0.25, 19), base, 10e6, nil},
	} {
		w := stateWait{state: run.InDisk, node: "n2", rawWait: tt.rawWait, ns: 10e6}
		assertEqual(t, tt.name, tt.now.stageEvidence(w, tt.base), tt.want)
	}
}
