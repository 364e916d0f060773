package diagnose

import (
	"iter"
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

// pullFrom returns a function that returns the values one at a time.
func pullFrom[T any](t *testing.T, values ...T) func() (T, bool) {
	next, stop := iter.Pull(slices.Values(values))
	t.Cleanup(stop)
	return next
}

// chunkedDiagnosisOf returns a chunkedDiagnosis that has read all telemetry of r, and none of its operations.
func chunkedDiagnosisOf(t *testing.T, r scriptedRun) *chunkedDiagnosis {
	s := &chunkedDiagnosis{
		LiveBuffer: NewLiveBuffer(), table: tableWithOps(t, r.ops()...), loadSpan: run.Span{Start: 0, End: r.end()},
		wholeRun:        &Observations{},
		nextStackSample: pullFrom[run.StackSample](t), nextRequestSample: pullFrom[run.RequestSample](t),
		stackCache: map[stackKey]codeLocation{},
	}
	s.Add(r.samples(), nil)
	s.observed.start = 0
	return s
}

func spansOfFindings(all []*finding) (out []run.Span) {
	for _, f := range all {
		out = append(out, f.Span)
	}
	return out
}

// The chunk ends at 30 s, and is normally diagnosed up to 25 s. A slowdown ends 250 ms (scriptedStep) after its fault. The
// next chunk ends at 30 s + 1.3 × the kept baseline - the time that is left undiagnosed.
func TestIncrementalDiagnosisPostponesSlowdownThatHasJustBegun(t *testing.T) {
	type state struct {
		slowdowns                           []run.Span
		start, diagnosedUntil, nextChunkEnd int64
		lastChunk                           run.Span
	}
	quiet := state{nil, 0, 25e9, 57.5e9, run.Span{}}
	recorded := func(s run.Span, removed, nextChunkEnd int64) state {
		return state{[]run.Span{s}, removed, 25e9, nextChunkEnd, run.Span{}}
	}
	for _, tt := range []struct {
		name               string
		fault              run.Span
		diagnosed, loadEnd int64
		want               state
	}{
		{"no fault", run.Span{}, 22e9, 99e9, quiet},
		{"the minimum step remains after the next", run.Span{}, 22e9, 62.5e9, quiet},
		{"less remains", run.Span{}, 22e9, 62e9, state{nil, 0, 25e9, 62e9, run.Span{}}},
		{"a fault of the previous step", secs(18, 22.25), 22e9, 99e9, quiet},
		{"a fault of the next step", secs(25, 30), 22e9, 99e9, quiet},
		{"a fault has just begun", secs(24, 30), 22e9, 99e9, state{nil, 0, 23e9, 52.9e9, run.Span{}}},
		{"the baseline is too short to wait", secs(24, 30), 12e9, 99e9, recorded(secs(24, 30), 1.5e9, 55.55e9)},
		{"a fault ends in time", secs(22.5, 24.25), 22e9, 99e9, recorded(secs(22.5, 24.5), 3e9, 53.6e9)},
		{"a fault begins with the step", secs(22, 30), 22e9, 99e9, recorded(secs(22, 30), 3e9, 53.6e9)},
		{"the last step", secs(24, 30), 22e9, 30e9, state{[]run.Span{secs(24, 30)}, 6.5e9, 30e9, 30e9, secs(22, 30)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := chunkedDiagnosisOf(t, slowLeaderDisk(30, tt.fault))
			s.loadSpan.End = tt.loadEnd
			s.diagnosedUntil = tt.diagnosed
			s.nextChunkEnd = 30e9
			s.diagnoseNextChunk()
			got := state{spansOfFindings(s.slowdowns), s.observed.start, s.diagnosedUntil, s.nextChunkEnd, run.Span{}}
			if s.lastChunk != nil {
				got.lastChunk = s.lastChunk.Span
			}
			assertEqual(t, "state", got, tt.want)
		})
	}
}

// Reading stops at the first sample beyond sampleLookahead.
func TestDataOfLongRunIsLoadedIncrementally(t *testing.T) {
	s := chunkedDiagnosisOf(t, scriptedRun{seconds: 2})
	s.table = tableWithOps(t, history.Op{Kind: history.Get}, history.Op{Kind: history.Get, Due: 1e9, Call: 1e9},
		history.Op{Kind: history.Get, Due: 2e9, Call: 2e9})
	s.nextStackSample = pullFrom(t, gcStackSamples(secs(2, 7), 1)...)
	requests := []run.RequestSample{{T: 3e9}, {T: 4e9}, {T: 5e9}, {T: 6e9}, {T: 7e9}}
	s.nextRequestSample = pullFrom(t, requests...)
	leaders := []run.Event{{T: 1e9, Node: "n1"}, {T: 1e9 + 1, Node: "n2"}}
	s.wholeRun.leaderEvents = leaders
	o := s.observed

	s.nextChunkEnd = 1e9
	s.readNextChunk()
	assertEqual(t, "operations", dueTimesOf(o.ops), []int64{0})
	assertEqual(t, "stack samples", len(o.nodes["n1"]["on.gc"].times), 3)
	assertEqual(t, "request samples", o.requests, requests[:3])
	assertEqual(t, "leaders", o.leaderEvents, leaders[:1])

	s.nextChunkEnd = 2e9
	s.readNextChunk()
	assertEqual(t, "operations after the last step", dueTimesOf(o.ops), []int64{0, 1e9, 2e9})
	assertEqual(t, "leaders after the last step", o.leaderEvents, leaders)
}

func TestIncrementalDiagnosisSkipsDowntimeItAlreadyAnalyzed(t *testing.T) {
	s := &chunkedDiagnosis{LiveBuffer: NewLiveBuffer(), diagnosedUntil: 10e9, wholeRun: &Observations{}}
	s.opt.BlackBox = true
	s.observed.end = 20e9
	assertEqual(t, "stalls are unknown", s.chunkObservations().stalls == nil, true)
	down := func(from, to float64) run.StallData { return stallOf(run.NodeDown, secs(from, to)) }
	s.wholeRun.stalls = map[string][]run.StallData{"n1": {down(5, 10), down(8, 12), down(22, 25), down(23, 25)}}
	s.wholeRun.nonReplicaGroups = map[string]string{"n3": "proxy"}
	o := s.chunkObservations()
	assertEqual(t, "stalls", o.stalls, map[string][]run.StallData{"n1": {down(10, 12), down(22, 25)}})
	assertEqual(t, "groups", o.nonReplicaGroups, s.wholeRun.nonReplicaGroups)
	assertEqual(t, "black box", o.blackbox, true)
}

func TestIncrementalDiagnosisKeepsOnlyTheMostRecentBaseline(t *testing.T) {
	for _, tt := range []struct {
		name      string
		baselines []run.Span
		until     int64
		removed   []removedInterval
		start     int64
	}{
		{"all baseline", []run.Span{secs(0, 20)}, 20e9, nil, 0},
		{"over a minute of baseline", []run.Span{secs(0, 70)}, 70e9, nil, 10e9},
		{"two slowdowns", []run.Span{secs(0, 3), secs(10, 12)}, 20e9, []removedInterval{{20e9, 8e9}, {18e9, 7e9}}, 15e9},
		{"too little baseline before the limit", []run.Span{secs(16, 30)}, 20e9, nil, 0},
	} {
		s := &chunkedDiagnosis{LiveBuffer: NewLiveBuffer()}
		s.observed.start = 0
		s.keepBaseline(tt.baselines, tt.until)
		assertEqual(t, tt.name+": removed", s.removedIntervals, tt.removed)
		assertEqual(t, tt.name+": start", s.observed.start, tt.start)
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
	assertEqual(t, "start and end in whole seconds", []int64{d.Slow[0].Start / 1e9, d.Slow[0].End / 1e9}, []int64{24, 44})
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

// The baseline of the second slowdown has been shifted to the time of the first slowdown, in which the key was also
// hot. The comparison must use the baseline's original time.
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
