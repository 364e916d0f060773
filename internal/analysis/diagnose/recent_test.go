package diagnose

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// The test adds data to a [LiveBuffer] one second at a time. The leader, n1, has a slow disk from second 12 to second
// 100, which is longer than the buffer holds.
func TestContinuousDiagnosisKeepsReportingCauseDuringLongSlowdown(t *testing.T) {
	const second, from, to, end = int64(1e9), int64(12e9), int64(100e9), int64(115e9)
	rng := rand.New(rand.NewPCG(1, 2))
	r := NewLiveBuffer()
	syncs, took := map[string]float64{}, map[string]float64{}
	named, over := int64(0), int64(0)
	for now := int64(0); now < end; now += second {
		var samples []run.Sample
		var ops []history.Op
		for at := now; at < now+second; at += second / 5 {
			for _, node := range []string{"n1", "n2", "n3"} {
				one := 5e5 * (1 + rng.Float64())
				if node == "n1" && at >= from && at < to {
					one = 2e7
				}
				syncs[node] += 5
				took[node] += 5 * one
				samples = append(samples,
					run.Sample{T: at, Node: node, Source: run.DeviceSource, Values: map[string]float64{run.DeviceFsyncCount: syncs[node], run.DeviceFsyncTime: took[node]}})
			}
		}
		for at := now; at < now+second; at += second / 40 {
			op := history.Op{Kind: history.Get, Outcome: history.OK, Due: at, Call: at, Return: at + 1e6 + int64(rng.ExpFloat64()*3e5)}
			if at/(second/40)%2 == 1 {
				op.Kind = history.Put
				if at >= from && at < to {
					op.Return += 2e7
				}
			}
			ops = append(ops, op)
		}
		r.Add(samples, ops)
		d, known := r.Now(Options{})
		if want := now >= 5*second; known != want {
			t.Fatalf("%d s: known %t, want %t", now/second, known, want)
		}
		is := d.Answer == run.AnswerSingleCause && d.Suspects[0].Culprit == run.CulpritDisk &&
			d.Suspects[0].Node == "n1"
		switch {
		case !known || now < from:
			if known && d.Answer != run.AnswerNoSlowdown {
				t.Errorf("%d s: %s", now/second, d.Text)
			}
		case now < to && named == 0:
			if is {
				named = now + second - from
			}
		case now < to:
			if !is {
				t.Fatalf("%d s: %s: %s", now/second, d.Answer, d.Text)
			}
			if off := d.Slow[0].Start - from; off < -second || off > second {
				t.Fatalf("%d s: it began at %.1f s, want 12", now/second, float64(d.Slow[0].Start)/1e9)
			}
		case over == 0:
			if d.Answer == run.AnswerNoSlowdown {
				over = now + second - to
			}
		case d.Answer != run.AnswerNoSlowdown:
			t.Errorf("%d s: %s", now/second, d.Text)
		}
	}
	if named == 0 || named > 3*second || over == 0 || over > 4*second {
		t.Errorf("named after %d s, over after %d s; want at most 3 and 4", named/second, over/second)
	}
	if n := len(r.observed.ops); n > 40*90 {
		t.Errorf("%d operations are remembered", n)
	}
}

func TestContinuousDiagnosisSortsIncomingOperationsAndTracksTheirTimeRange(t *testing.T) {
	r := NewLiveBuffer()
	r.Add([]run.Sample{{Node: "n1", Source: run.CgroupSource, Values: map[string]float64{"memory_bytes": 1}}}, nil)
	assertEqual(t, "series of an unused metric", r.allSeries(), nil)
	r.Add(nil, []history.Op{{Due: 7}, {Due: 0}})
	assertEqual(t, "range", run.Span{Start: r.observed.start, End: r.observed.end}, run.Span{Start: 0, End: 7})
	r.Add(nil, []history.Op{{Due: 9}, {Due: -1}})
	assertEqual(t, "due times", dueTimesOf(r.observed.ops), []int64{-1, 0, 7, 9})
	assertEqual(t, "range after a late operation", run.Span{Start: r.observed.start, End: r.observed.end},
		run.Span{Start: 0, End: 9})
}

func TestContinuousDiagnosisRecordsTheLeaderOnlyWhenItChanges(t *testing.T) {
	r := NewLiveBuffer()
	for at, node := range []string{"", "n1", "n1", "", "n2"} {
		r.RecordLeader(node, int64(at))
	}
	assertEqual(t, "events", r.observed.leaderEvents, []run.Event{{T: 1, Node: "n1"}, {T: 4, Node: "n2"}})
}

func TestContinuousDiagnosisNeedsFiveSecondsOfData(t *testing.T) {
	for seconds, want := range map[int64]bool{4: false, 5: true} {
		d, ok := scriptedRun{seconds: seconds}.liveBuffer().Now(Options{BlackBox: true})
		assertEqual(t, "known", ok, want)
		assertEqual(t, "black box", d.BlackBox, want)
	}
}

func TestContinuousDiagnosisReportsTheNotesOfStackSamples(t *testing.T) {
	r := slowLeaderDisk(15, secs(8, 15)).liveBuffer()
	r.AddStacks([]run.StackSample{stackSampleWithoutNames})
	d, _ := r.Now(Options{})
	assertEqual(t, "missing", d.Missing, stackSampleWithoutNames.Missing)
}

// The last scan window that overlaps the fault ends at 12.25 s.
func TestContinuousDiagnosisDropsSlowdownTwoSecondsAfterItsEnd(t *testing.T) {
	for now, want := range map[int64]run.Answer{14.25e9: run.AnswerSingleCause, 14.5e9: run.AnswerNoSlowdown} {
		r := slowLeaderDisk(15, secs(8, 12)).liveBuffer()
		r.observed.end = now
		d, _ := r.Now(Options{})
		assertEqual(t, "answer", d.Answer, want)
	}
}

func TestContinuousDiagnosisKeepsSlowdownStartTimeAfterDiscardingSamples(t *testing.T) {
	r := slowLeaderDisk(30, secs(16, 30)).liveBuffer()
	for range 2 {
		d, _ := r.Now(Options{})
		starts := []int64{d.Slow[0].Start, d.Slow[0].Suspects[0].Onset, d.Suspects[0].Onset, d.Bottleneck.Start}
		assertEqual(t, "starts", starts, []int64{16e9, 16e9, 16e9, 16e9})
		// The buffer keeps 8 s of the slowdown, which is half the length of the baseline: the first 2 s and the last 6
		// s.
		assertEqual(t, "removed", r.removedIntervals, []removedInterval{{24e9, 6e9}})
	}
}

func TestContinuousDiagnosisDiscardsOldestDataAndMiddleOfLongSlowdowns(t *testing.T) {
	for _, tt := range []struct {
		name    string
		end     int64
		slow    []run.Span
		removed []removedInterval
		start   int64
	}{
		{"a full buffer", 80e9, nil, nil, 0},
		{"one second too much", 81e9, nil, nil, 1e9},
		{"a past slowdown keeps 6 s", 40e9, []run.Span{secs(10, 30)}, []removedInterval{{26e9, 14e9}}, 14e9},
		{"an ongoing one keeps half the baseline", 40e9, []run.Span{secs(20, 38)}, []removedInterval{{29e9, 7e9}}, 7e9},
		{"one second can be removed", 40e9, []run.Span{secs(10, 17)}, []removedInterval{{13e9, 1e9}}, 1e9},
		{"less is not worth removing", 40e9, []run.Span{secs(10, 16.5)}, nil, 0},
		{
			"overlapping slowdowns", 60e9,
			[]run.Span{secs(10, 30), secs(20, 40)},
			[]removedInterval{{36e9, 10e9}, {36e9, 14e9}},
			24e9,
		},
	} {
		r := NewLiveBuffer()
		r.observed.start = 0
		r.observed.end = tt.end
		var slow []*finding
		for _, s := range tt.slow {
			slow = append(slow, &finding{Span: s})
		}
		r.compact(slow)
		assertEqual(t, tt.name+": removed", r.removedIntervals, tt.removed)
		assertEqual(t, tt.name+": start", r.observed.start, tt.start)
	}
}

// bufferWithFiveSamples returns a buffer with a sample, an operation, a request sample and a new leader at each of the
// times 0, 10, 20, 30 and 40.
func bufferWithFiveSamples() *LiveBuffer {
	r := NewLiveBuffer()
	o := r.observed
	o.start = 0
	o.nodes["n1"] = nodeMetrics{"gauge": seriesEvery(10, 1, 2, 3, 4, 5)}
	for i, leader := range []string{"a", "b", "c", "d", "e"} {
		at := int64(10 * i)
		o.ops = append(o.ops, packedOp{due: at})
		o.requests = append(o.requests, run.RequestSample{T: at})
		r.RecordLeader(leader, at)
	}
	return r
}

func TestCurrentLeaderIsRememberedAfterOldSamplesAreDiscarded(t *testing.T) {
	r := bufferWithFiveSamples()
	o := r.observed
	o.locations[codeLocation{functions: "old"}] = seriesEvery(10, 1)
	o.locations[codeLocation{functions: "new"}] = seriesEvery(30, 1, 2)
	r.removedIntervals = []removedInterval{{31, 5}, {30, 5}}
	r.dropBefore(30)
	assertEqual(t, "series", o.nodes["n1"]["gauge"], &series{times: []int64{30, 40}, values: []float64{4, 5}})
	assertEqual(t, "locations", o.locations, map[codeLocation]*series{
		{functions: "new"}: {times: []int64{30}, values: []float64{2}},
	})
	assertEqual(t, "operations", dueTimesOf(o.ops), []int64{30, 40})
	assertEqual(t, "requests", o.requests, []run.RequestSample{{T: 30}, {T: 40}})
	assertEqual(t, "leaders", o.leaderEvents, []run.Event{{T: 30, Node: "d"}, {T: 40, Node: "e"}})
	assertEqual(t, "removed intervals", r.removedIntervals, []removedInterval{{31, 5}})
	r.dropBefore(99)
	assertEqual(t, "last leader", o.leaderEvents, []run.Event{{T: 40, Node: "e"}})
}

func TestDiscardingATimeRangeShiftsEarlierSamplesToCloseTheGap(t *testing.T) {
	r := bufferWithFiveSamples()
	o := r.observed
	r.removedIntervals = []removedInterval{{35, 1}, {5, 2}}
	r.removeInterval(10, 30)
	assertEqual(t, "series", o.nodes["n1"]["gauge"], &series{times: []int64{20, 30, 40}, values: []float64{1, 4, 5}})
	assertEqual(t, "operations", dueTimesOf(o.ops), []int64{20, 30, 40})
	assertEqual(t, "requests", o.requests, []run.RequestSample{{T: 20}, {T: 30}, {T: 40}})
	assertEqual(t, "leaders", o.leaderEvents, []run.Event{
		{T: 20, Node: "a"}, {T: 30, Node: "b"}, {T: 30, Node: "c"}, {T: 30, Node: "d"}, {T: 40, Node: "e"},
	})
	assertEqual(t, "removed intervals", r.removedIntervals, []removedInterval{{30, 20}, {35, 1}, {25, 2}})
	assertEqual(t, "start", o.start, 20)
}

func TestTrueTimestampsAreRecoverableAfterATimeRangeIsCutOut(t *testing.T) {
	r := bufferWithFiveSamples()
	r.removeInterval(10, 30)
	assertEqual(t, "times", []int64{r.originalTime(29), r.originalTime(30)}, []int64{9, 30})
}

func TestCounterExcludesItsGrowthDuringADiscardedTimeRange(t *testing.T) {
	for _, tt := range []struct {
		name    string
		removed run.Span
		times   []int64
		values  []float64
	}{
		{"in the middle", run.Span{Start: 10, End: 20}, []int64{10, 20, 30}, []float64{5, 6, 7}},
		{"after the last sample", run.Span{Start: 40, End: 50}, []int64{10, 20, 30, 40}, []float64{0, 1, 6, 7}},
	} {
		line := seriesEvery(10, 0, 1, 6, 7)
		line.isCounter = true
		line.removeInterval(tt.removed.Start, tt.removed.End)
		assertEqual(t, tt.name, line, &series{isCounter: true, times: tt.times, values: tt.values})
	}
}

func TestOldSamplesOfSQLStatementsAreDiscarded(t *testing.T) {
	r := bufferWithFiveSamples()
	r.observed.statements = map[statementKey]*series{
		{text: "old"}: seriesEvery(10, 1), {text: "new"}: seriesEvery(30, 1, 2),
	}
	r.dropBefore(30)
	assertEqual(t, "statements", r.observed.statements, map[statementKey]*series{
		{text: "new"}: {times: []int64{30}, values: []float64{2}},
	})
}
