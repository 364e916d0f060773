package diagnose

import (
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// The test adds data to a [LiveBuffer] one second at a time. A node has a slow disk from second 12 to second
// 100, which is longer than the buffer holds.
func TestContinuousDiagnosisKeepsReportingCauseDuringLongSlowdown(t *testing.T) {
	fault := secs(12, 100)
	follower := scriptedRun{seconds: 110, calls: []scriptedCalls{{fault, "n2", fsyncCalls, 8e6}}}
	for node, r := range map[string]scriptedRun{"n1": slowLeaderDisk(110, fault), "n2": follower} {
		buffer := NewLiveBuffer()
		buffer.RecordLeader("n1", 0)
		samples, ops := r.samples(), r.ops()
		for now := 1; now <= 110; now++ {
			buffer.Add(samples[24*(now-1):24*now], ops[50*(now-1):50*now])
			d, _ := buffer.Now(Options{})

			switch {
			case now <= 12 || now > 102:
				assertEqual(t, "slowdowns", len(d.Slow), 0)
			case now >= 15 && now <= 100:
				if len(d.Suspects) != 1 || d.Suspects[0].Culprit != run.CulpritDisk || d.Suspects[0].Node != node {
					t.Fatalf("%d s: %s; want the disk of %s", now, d.Text, node)
				}
				assertEqual(t, "start", []int64{d.Slow[0].Start, d.Suspects[0].Onset}, []int64{12e9, 12e9})
			}
		}
		assertEqual(t, "few operations are kept", len(buffer.observed.ops) < 50*25, true)
		assertEqual(t, "remembered slowdowns", len(buffer.slowdowns), 0)
	}
}

func TestContinuousDiagnosisSortsIncomingOperationsAndTracksTheirTimeRange(t *testing.T) {
	r := NewLiveBuffer()
	r.Add([]run.Sample{{Node: "n1", Source: run.CgroupSource, Values: map[string]float64{"memory_bytes": 1}}}, nil)
	assertEqual(t, "series of an unused metric", len(r.observed.nodes["n1"]), 0)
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
	assertEqual(t, "events", r.observed.leaders, run.Leadership{{At: 1, Node: "n1"}, {At: 4, Node: "n2"}})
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

// The last slow request is due at 11.98 s.
func TestContinuousDiagnosisDropsSlowdownTwoSecondsAfterItsEnd(t *testing.T) {
	for now, want := range map[int64]run.Answer{13.98e9 + 1: run.AnswerSingleCause, 13.98e9 + 2: run.AnswerNoSlowdown} {
		r := slowLeaderDisk(15, secs(8, 12)).liveBuffer()
		r.observed.end = now
		d, _ := r.Now(Options{})
		assertEqual(t, "answer", d.Answer, want)
	}
}

func TestBufferKeepsOnlyTheLatestBaselinesAndTheRecentData(t *testing.T) {
	type spans = []run.Span
	for _, tt := range []struct {
		name   string
		slow   run.Span
		lastOp int64
		want   spans
	}{
		{"an old slowdown", secs(10, 20), 100e9, spans{secs(55, 100)}},
		{"a later one", secs(50.25, 79.75), 100e9, spans{secs(25, 50), secs(80, 100)}},
		{"an ongoing one", secs(10.25, 100), 100e9, spans{secs(0, 10), secs(95, 100)}},
		{"no baseline", secs(0, 100), 100e9, spans{secs(95, 100)}},
		{"few recent requests", secs(0, 100), 80.8e9, spans{secs(80, 100)}},
		{"none for a long time", secs(0, 100), 10e9, spans{secs(60, 100)}},
	} {
		r := scriptedRun{seconds: 100}.liveBuffer()
		r.observed.ops = r.observed.opsDue(run.Span{End: tt.lastOp})
		r.slowdowns = []*finding{{Span: tt.slow}}
		r.retireOldData()
		assertEqual(t, tt.name, r.observed.keptSpans(), tt.want)
		assertEqual(t, tt.name+": start", r.observed.start, tt.want[0].Start)
	}
}

func TestBufferKeepsSamplesNextToItsKeptData(t *testing.T) {
	line := func() *series { return seriesEvery(10e9, 0, 1, 2, 3, 4) }
	o := &Observations{
		keptBaselines: []run.Span{secs(13, 17)}, recentStart: 33e9,
		nodes:      map[string]nodeMetrics{"n1": {"gauge": line()}},
		locations:  map[codeLocation]*series{{node: "old"}: seriesEvery(1, 1), {}: line()},
		statements: map[statementKey]*series{{text: "old"}: seriesEvery(1, 1), {}: line()},
		ops:        []packedOp{{due: 12e9}, {due: 13e9}, {due: 32e9}, {due: 33e9}},
		requests:   []run.RequestSample{{T: 29e9}, {T: 30e9}},
	}
	o.dropUnkeptData()

	want := &series{times: []int64{10e9, 30e9, 40e9}, values: []float64{1, 3, 4}}
	assertEqual(t, "metric", o.nodes["n1"]["gauge"], want)
	assertEqual(t, "locations", o.locations, map[codeLocation]*series{{}: want})
	assertEqual(t, "statements", o.statements, map[statementKey]*series{{}: want})
	assertEqual(t, "operations", dueTimesOf(o.ops), []int64{13e9, 33e9})
	assertEqual(t, "requests", o.requests, []run.RequestSample{{T: 30e9}})
}

func TestCurrentLeaderIsRememberedAfterOldSamplesAreDiscarded(t *testing.T) {
	r := scriptedRun{seconds: 50}.liveBuffer()
	r.RecordLeader("n2", 0)
	r.RecordLeader("n1", 5e9)
	r.Now(Options{})
	assertEqual(t, "leaders", r.observed.leaders, run.Leadership{{At: 5e9, Node: "n1"}})
}
