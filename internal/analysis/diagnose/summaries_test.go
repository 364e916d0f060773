package diagnose

import (
	"bytes"
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// filesWithToolOps returns a run directory whose history holds ops, which must be sorted by call time.
func filesWithToolOps(t *testing.T, ops []history.Op) fstest.MapFS {
	var spool bytes.Buffer
	rec := history.NewRecorder(&spool)
	log := rec.Log()
	for i, op := range ops {
		op.ID = int64(i + 1)
		op.Data = history.Payload(history.ToolRequest, "", "")
		log.Add(&op)
	}
	if err := rec.End(); err != nil {
		t.Fatal(err)
	}
	return fstest.MapFS{run.SpoolFile: {Data: spool.Bytes()}}
}

// Each of the tool's 100 transactions a second takes two round trips.
func TestSlowdownIsFoundOnTheLinkAndReportedWithTheToolsThroughput(t *testing.T) {
	var ops []history.Op
	for at := int64(0); at < runEnd; at += 1e7 {
		transaction := history.Op{
			Client: int(at / 1e9), Kind: history.IntervalMean, Outcome: history.OK, Due: at, Call: at, Return: at + 5e5,
		}
		trip := transaction
		trip.Kind = history.ToolRequest
		trip.Phase = history.Background
		trip.Return += 5e6 * int64(btoi(faultStart <= at && at < faultEnd))
		ops = append(ops, transaction, trip, trip)
	}

	d, err := Run(filesWithToolOps(t, ops), Options{})
	if err != nil || len(d.Slow) != 1 {
		t.Fatalf("%s, %v; want one slowdown", d.Text, err)
	}
	assertEqual(t, "client impact", d.Slow[0].Felt, []run.Felt{
		{What: "p50", Before: 5e5, Now: 55e5, Unit: "ns"},
		{What: "p99", Before: 5e5, Now: 55e5, Unit: "ns"},
		{What: "throughput", Before: 100, Now: 100, Unit: "per_s"},
	})
}

// The summaries are kept if they have many errors, or if too few round trips were measured.
func TestMeasuredRequestLatenciesReplaceLoadGeneratorsAverages(t *testing.T) {
	for _, tt := range []struct {
		name                  string
		summaries, roundTrips int // the first of the summaries' requests failed
		want                  history.Kind
	}{
		{"just enough round trips", 21, 20, history.ToolRequest},
		{"too few round trips", 21, 19, history.IntervalMean},
		{"5 % of the requests failed", 20, 20, history.IntervalMean},
	} {
		trip := history.Op{Kind: history.ToolRequest, Outcome: history.OK, Phase: history.Background}
		files := filesWithToolOps(t, slices.Repeat([]history.Op{trip}, tt.roundTrips))
		ops := slices.Repeat([]history.Op{{Kind: history.IntervalMean, Outcome: history.OK}}, tt.summaries)
		ops[0].Outcome = history.Unknown

		kinds := map[history.Kind]bool{}
		for op := range readToolLoad(files, tableWithOps(t, ops...)).samples(secs(0, 1)).All() {
			kinds[op.Kind] = true
		}
		assertEqual(t, tt.name, kinds, map[history.Kind]bool{tt.want: true})
	}
}

func TestDroppedRequestsAreASlowdownOnlyIfTheStoreStalled(t *testing.T) {
	for stalled, want := range map[bool]int{true: 1, false: 0} {
		var ops []history.Op
		for at := int64(0); at < runEnd; at += 1e7 {
			op := history.Op{Kind: history.ToolRequest, Outcome: history.OK, Due: at, Call: at, Return: at + 1e6}
			if at == faultStart && stalled {
				op.Return = faultEnd
			}
			if faultStart < at && at < faultEnd && (stalled || at%4e7 != 0) {
				op.Outcome = history.Fail
				op.Error = history.DroppedByToolText
				op.Return = at
			}
			ops = append(ops, op)
		}
		if d, err := Run(filesWithToolOps(t, ops), Options{}); err != nil || len(d.Slow) != want {
			t.Errorf("stalled %v: %s, %v; want %d slowdowns", stalled, d.Text, err, want)
		}
	}
}

// toolSecond returns a load tool's requests in one second. Each one that was sent takes 1 ms.
func toolSecond(kind history.Kind, second, sent, dropped int64) (ops []history.Op) {
	for i := range sent + dropped {
		due := second*1e9 + i*1e7
		op := history.Op{Kind: kind, Client: int(second), Outcome: history.OK, Due: due, Call: due, Return: due + 1e6}
		if i >= sent {
			op.Outcome = history.Fail
			op.Error = history.DroppedByToolText
			op.Return = due
		}
		ops = append(ops, op)
	}
	return ops
}

func TestDroppedRequestIsASampleWithTheLatencyOfTheStallAroundIt(t *testing.T) {
	ops := toolSecond(history.ToolRequest, 0, 1, 1)
	ops[0].Return = 3e9

	var latencies []int64
	for op := range readToolLoad(fstest.MapFS{}, tableWithOps(t, ops...)).samples(secs(0, 4)).All() {
		latencies = append(latencies, op.Return-op.Due)
	}
	assertEqual(t, "latencies", latencies, []int64{3e9, 3e9})
}

func TestClientImpactHasOnlyTheMetricsThatALoadToolMeasured(t *testing.T) {
	// The baseline is the first second, and the slowdown the second one.
	requests := func(kind history.Kind, droppedBefore, droppedNow int64) opstats.Load {
		ops := slices.Concat(toolSecond(kind, 0, 40, droppedBefore), toolSecond(kind, 1, 20, droppedNow))
		return opstats.Load{Ops: tableWithOps(t, ops...).During}
	}
	summaries := requests(history.IntervalMean, 0, 0)
	summaries.Summaries = opstats.Summaries{0: secs(0, 1), 1: secs(1, 2)}
	withRoundTrips := summaries
	withRoundTrips.RoundTrips = requests(history.ToolRequest, 0, 0).Ops

	latency := func(name string) run.Felt { return run.Felt{What: name, Before: 1e6, Now: 1e6, Unit: "ns"} }
	p50, p99, meanOfSent := latency("p50"), latency("p99"), latency("mean of sent requests")
	throughput := run.Felt{What: "throughput", Before: 40, Now: 20, Unit: "per_s"}
	stall := run.Felt{What: "mean", Before: 1e6, Now: 9e6, Unit: "ns"}

	for _, tt := range []struct {
		name    string
		load    opstats.Load
		offered float64
		want    []run.Felt
	}{
		{"each request", requests(history.ToolRequest, 0, 0), 20, []run.Felt{p50, p99, throughput}},
		{"drops in the slowdown", requests(history.ToolRequest, 0, 5), 25, []run.Felt{p50, throughput, meanOfSent}},
		{"drops in the baseline", requests(history.ToolRequest, 5, 0), 20, []run.Felt{p50, throughput, meanOfSent}},
		{"summaries", summaries, 20, []run.Felt{latency("mean"), throughput}},
		{"summaries and round trips", withRoundTrips, 20, []run.Felt{p50, p99, throughput, stall}},
	} {
		f := &finding{
			Span: secs(1, 2), baseline: &finding{Span: secs(0, 1)},
			impact: []run.Felt{p50, stall},
		}
		(&Observations{tool: &toolLoad{Load: tt.load}}).useToolMetrics(f)

		assertEqual(t, tt.name, f.impact, tt.want)
		assertEqual(t, tt.name+": rates", []float64{f.offeredRate, f.servedRate}, []float64{tt.offered, 20})
	}
}
