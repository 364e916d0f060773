package diagnose

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestRunWithoutOperationsHasNothingToDiagnose(t *testing.T) {
	d := RunWithTable(fstest.MapFS{}, tableWithOps(t), Options{})
	assertEqual(t, "answer", d.Answer, run.AnswerNoSlowdown)
	assertEqual(t, "text", d.Text, "no operations to diagnose")
	assertEqual(t, "bottleneck", d.Bottleneck, nil)
}

func TestOnlyRunsOverFiveMinutesAreDiagnosedIncrementally(t *testing.T) {
	for length, stepped := range map[int64]bool{longRunThreshold: false, longRunThreshold + 1: true} {
		last := history.Op{Kind: history.Get, Due: length, Call: length}
		table := tableWithOps(t, history.Op{Kind: history.Get}, last)
		b := RunWithTable(fstest.MapFS{}, table, Options{}).Bottleneck
		assertEqual(t, "the bottleneck covers only the last step", b.Start > warmUpTime, stepped)
		assertEqual(t, "end", b.End, length)
	}
}

func TestDiagnosisDoesNotReadWhichFaultsWereInjected(t *testing.T) {
	files := fstest.MapFS{run.EventsFile: {Data: []byte(`{"t_ns":1,"type":"fault.that.cannot.be.read"}` + "\n")}}
	for _, note := range RunWithTable(files, tableWithOps(t), Options{}).Missing {
		if strings.HasPrefix(note, "events") {
			t.Errorf("the diagnosis read a fault event: %s", note)
		}
	}
}

// A slowdownSummary holds the fields of a [finding] that show how it was found.
type slowdownSummary struct {
	span, baseline  run.Span
	severe, failing bool
}

func summarizeSlowdowns(all []*finding) (out []slowdownSummary) {
	for _, f := range all {
		out = append(out, slowdownSummary{f.Span, f.baselineSpan, f.severe, f.failing})
	}
	return out
}

// A detected slow period extends 250 ms (scanStep) beyond its fault, and the baseline ends another 500 ms away.
func TestSlowdownsAreFoundAndPairedWithAFaultFreeBaseline(t *testing.T) {
	type outlines = []slowdownSummary
	fault := secs(8, 12)
	quiet := secs(0, 7.25)
	afterFollower := func(ns float64) scriptedRun {
		r := slowLeaderDisk(20, secs(16, 20))
		r.calls = append(r.calls, scriptedCalls{secs(10, 12), "n2", codecCalls, ns})
		return r
	}
	doubled := []scriptedDelay{{fault, 1e6}}
	for _, tt := range []struct {
		name string
		run  scriptedRun
		want outlines
	}{
		{"nothing", scriptedRun{}, nil},
		{"a slow disk", slowLeaderDisk(20, fault), outlines{{secs(8, 12.25), quiet, true, false}}},
		{"a brief rise in latency", scriptedRun{delays: []scriptedDelay{{secs(8, 9), 8e6}}}, nil},
		{"a mild rise without a cause", scriptedRun{delays: doubled}, nil},
		{
			"a mild rise with a hot key",
			scriptedRun{delays: doubled, hotKeySpans: []run.Span{fault}},
			outlines{{secs(7.75, 12), quiet, false, false}},
		},
		{
			"a slow follower",
			scriptedRun{calls: []scriptedCalls{{fault, "n2", fsyncCalls, 8e6}}},
			outlines{{secs(8, 12.25), secs(0, 7.5), false, false}},
		},
		{
			"a slight wait stays in the baseline", afterFollower(4e5),
			outlines{{secs(16, 20), secs(5.25, 15.25), true, false}},
		},
		{"a longer wait does not", afterFollower(11e5), outlines{{secs(16, 20), secs(0, 9.5), true, false}}},
	} {
		assertEqual(t, tt.name, summarizeSlowdowns(tt.run.observationsWithCauses(t).findSlowdowns()), tt.want)
	}
}

// A period of refusals lasts from the first refused call to the last response.
func TestTimeoutsRejectedWritesAndClientQueueingCountAsSlowdowns(t *testing.T) {
	type outlines = []slowdownSummary
	fault := secs(8, 12)
	quiet := secs(0, 7.25)
	refusing := func(s run.Span, spared int64, slowDisk ...run.Span) scriptedRun {
		r := slowLeaderDisk(20, slowDisk...)
		r.failureSpan = s
		r.failure = "quota exceeded"
		r.successesPerFailure = spared
		return r
	}
	for _, tt := range []struct {
		name string
		run  scriptedRun
		want outlines
	}{
		{"timeouts", scriptedRun{failureSpan: fault, failure: "timeout"}, outlines{{secs(7.75, 12), quiet, true, true}}},
		{"refusals", refusing(fault, 0), outlines{{run.Span{Start: 8e9, End: 11.981e9}, quiet, true, true}}},
		{"refusals during a slow disk", refusing(fault, 0, fault), outlines{{secs(8, 12.25), quiet, true, true}}},
		{
			"a quarter of the writes are refused, and later the disk is slow", refusing(fault, 3, secs(16, 20)),
			outlines{{run.Span{Start: 8e9, End: 11.921e9}, secs(0, 7.5), true, true}, {secs(16, 20), secs(0, 7.5), true, false}},
		},
		{
			"brief refusals, and later the disk is slow", refusing(secs(4, 4.25), 0, secs(12, 20)),
			outlines{{run.Span{Start: 4e9, End: 4.241e9}, secs(0, 3.5), true, true}, {secs(12, 20), secs(1.25, 11.25), true, false}},
		},
		{
			"all writes wait for a free client",
			scriptedRun{latency: 30e6, clientQueueTime: 25e6},
			outlines{{span: secs(0, 20), failing: true}},
		},
	} {
		assertEqual(t, tt.name, summarizeSlowdowns(tt.run.observationsWithCauses(t).findSlowdowns()), tt.want)
	}
}

func TestRunInWhichAllWritesFailIsOneSlowdown(t *testing.T) {
	got := scriptedRun{failureSpan: entireRun}.observations().findSlowdowns()
	assertEqual(t, "slowdowns", summarizeSlowdowns(got), []slowdownSummary{{span: secs(0, 20), failing: true}})
}

// The warm-up is used only if no other baseline is long enough.
func TestWarmUpIsUsedAsBaselineOfLastResort(t *testing.T) {
	for fault, want := range map[run.Span]run.Span{secs(2.5, 10): secs(0, 1.75), secs(2.75, 10): secs(1, 2)} {
		r := slowLeaderDisk(10, fault)
		// large enough that a window counts as severely slow even if only half of it overlaps the fault
		r.delays[0].ns = 20e6
		o := r.observations()
		o.start = warmUpTime
		assertEqual(t, "slowdowns", summarizeSlowdowns(o.findSlowdowns()), []slowdownSummary{{fault, want, true, false}})
	}
}

func TestSlowdownEndsWhenClientLatencyRecoversIfRequestsWereTraced(t *testing.T) {
	r := slowLeaderDisk(20, secs(8, 12))
	r.delays = []scriptedDelay{{secs(8, 14), 8e6}}
	fast := clientFlow()
	slow := clientFlow(parsePart(8, "disk"))
	fast.count, slow.count = 12, 12 // about as many as there are writes
	o := r.observations()
	assertEqual(t, "from node metrics", o.findSlowdowns()[0].now.Span, secs(8, 12.25))
	o.requests = slices.Concat(requestSamplesOf(secs(0, 8), fast), requestSamplesOf(secs(8, 14), slow),
		requestSamplesOf(secs(14, 20), fast))
	assertEqual(t, "from traced requests", o.findSlowdowns()[0].now.Span, secs(8, 14))
}

func TestReportOfUnexplainedSlowdownNotesMissingRequestTraces(t *testing.T) {
	o := &Observations{fsys: fstest.MapFS{}, table: tableWithOps(t)}
	d := o.report([]*finding{findingSpec{before: 1e6, now: 9e6}.build()}, findingSpec{now: 1e6}.build())
	assertEqual(t, "missing", d.Missing, []string{"request stages: not recorded in this run"})
}

// It is not extended if the slow period also overlaps another slowdown.
func TestSlowdownIsWidenedToCoverOverlappingPeriodOfHighLatency(t *testing.T) {
	for _, tt := range []struct {
		name       string
		slow, want run.Span
	}{
		{"a longer slow period", secs(2, 9), secs(2.25, 8.75)},
		{"the slow period also has another candidate", secs(2, 11), secs(4, 6)},
		{"a slow period elsewhere", secs(6, 9), secs(4, 6)},
	} {
		g := &slowdownCandidate{Span: secs(4, 6)}
		grew := g.widen([]run.Span{tt.slow}, []*slowdownCandidate{g, {Span: secs(10, 12)}})
		assertEqual(t, tt.name, g.Span, tt.want)
		assertEqual(t, tt.name+": grew", grew, tt.want != secs(4, 6))
	}
}

// The explanation must be the load or the store's own work, and not a slow resource.
func TestMildSlowdownIsReportedIfRejectedWritesExplainIt(t *testing.T) {
	type sketch = findingSpec
	refusing := scriptedRun{failureSpan: secs(10, 14), failure: "quota exceeded"}.observationsWithCauses(t)
	for _, tt := range []struct {
		name    string
		o       *Observations
		finding sketch
		want    bool
	}{
		{"refusals", refusing, sketch{before: 1e6, now: 2e6}, true},
		{"refusals and traced lock waits", refusing, sketch{before: 1e6, now: 2e6, tracedState: run.OnLocks}, true},
		{"no baseline", refusing, sketch{now: 2e6}, false},
		{"as short as noise", refusing, sketch{seconds: 2.5, before: 1e6, now: 2e6}, false},
		{"short but severe", refusing, sketch{seconds: 2.5, before: 1e6, now: 2e6, severe: true}, true},
		{"only the mean tripled", refusing, sketch{before: 1e6, now: 3e6, noImpact: true}, true},
		{"only the mean rose, and less", refusing, sketch{before: 1e6, now: 29e5, noImpact: true}, false},
		{"no suspect", &Observations{}, sketch{before: 1e6, now: 2e6}, false},
		{"a slow resource", &Observations{}, sketch{before: 1e6, now: 2e6, waits: waitAt("n1", fsyncMeter, 1e6)}, false},
		{"a traced wait", &Observations{}, sketch{before: 1e6, now: 2e6, tracedState: run.AsleepInProgram}, false},
	} {
		assertEqual(t, tt.name, tt.o.explainedByLoadOrWork(tt.finding.build()), tt.want)
	}
}

// The severity is the logarithm of the worst slowdown factor, multiplied by the slowdown's length.
func TestSlowdownSeverityGrowsWithLatencyIncreaseAndDuration(t *testing.T) {
	type sketch = findingSpec
	for _, tt := range []struct {
		name    string
		finding sketch
		want    float64
	}{
		{"eight times the latency", sketch{before: 1, now: 8}, math.Log(8) * 4e9},
		{"no baseline", sketch{now: 8}, 0},
		{"failures count as 100", sketch{before: 1, now: 1, noImpact: true, failing: true}, math.Log(100) * 4e9},
		{"no impact", sketch{before: 1, now: 8, noImpact: true}, -1 / (4e9 + 1)},
	} {
		assertEqual(t, tt.name, tt.finding.build().severity(), tt.want)
	}
	f := sketch{before: 1, now: 8}.build()
	f.impact = nil
	assertEqual(t, "no client metrics", f.severity(), 0)
}

// The whole run is chosen if the worst slowdown is minor and resembles host noise. The whole run lasts 32 s at a mean
// latency of 2 ms. A slowdown of 4 s that adds 4 ms to each request therefore makes up a quarter of the run's total
// latency.
func TestBottleneckDescribesWholeRunIfWorstSlowdownIsMinor(t *testing.T) {
	type sketch = findingSpec
	whole := sketch{seconds: 32, now: 2e6}.build()
	for _, tt := range []struct {
		name      string
		worst     sketch
		wantWhole bool
	}{
		{"no client impact", sketch{before: 1e6, now: 9e6, noImpact: true}, true},
		{"no baseline", sketch{now: 9e6}, false},
		{"adds a quarter", sketch{before: 1e6, now: 5e6}, false},
		{"adds less", sketch{before: 1e6, now: 4e6}, true},
		{"adds less, but writes fail", sketch{before: 1e6, now: 4e6, failing: true}, false},
		{"adds less, but requests prove it", sketch{before: 1e6, now: 4e6, tracedState: run.OnLocks}, false},
		{"adds less, because of one disk", sketch{before: 1e6, now: 4e6, waits: waitAt("n1", fsyncMeter, 3e6)}, false},
		{"adds less, because of all disks", sketch{before: 1e6, now: 4e6, waits: waitAt("", fsyncMeter, 3e6)}, true},
	} {
		assertEqual(t, tt.name, chooseBottleneckPeriod(tt.worst.build(), whole) == whole, tt.wantWhole)
	}
	minor := sketch{before: 1e6, now: 4e6}.build()
	assertEqual(t, "no analysis of the whole run", chooseBottleneckPeriod(minor, nil) == minor, true)
}

// A slowdown is unreliable if brownout itself was throttled during it.
func TestReportDescribesWorstSlowdownWhileBrownoutItselfWasNotThrottled(t *testing.T) {
	const distortion = "an outer CPU quota throttled brownout for 50 % of the time"
	slowdown := func(now float64, meter string) *finding {
		return findingSpec{before: 1e6, now: now, waits: waitAt("n1", meter, now-1e6)}.build()
	}
	distorted := func(f *finding) *finding {
		f.outerThrottledShare = 0.5
		return f
	}
	wholeRun := func(latency float64) *finding { return findingSpec{seconds: 20, now: latency}.build() }
	type outline struct {
		answer    run.Answer
		text      string
		slowdowns int
		window    run.Window // the period for which the bottleneck is reported
		missing   []string
	}
	stacks := []string{"stacks"}
	disk := func(slowdowns int) outline {
		const text = "disk on n1 (leader): fsync latency 0s → 8ms; p50(put) 1ms → 9ms"
		return outline{run.AnswerSingleCause, text, slowdowns, run.SlowdownWindow, stacks}
	}
	notChecked := outline{run.NotChecked, "not checked: " + distortion, 0, "", []string{"stacks", distortion}}
	for _, tt := range []struct {
		name  string
		slow  []*finding
		whole *finding
		want  outline
	}{
		{"no slowdown", nil, wholeRun(1e6), outline{run.AnswerNoSlowdown, "no slowdown (p50(put) 1ms)", 0, run.WholeRun, stacks}},
		{"no requests", nil, wholeRun(0), outline{run.AnswerNoSlowdown, "no operations to diagnose", 0, run.WholeRun, stacks}},
		{
			"the first of the worst slowdowns",
			[]*finding{slowdown(3e6, lockMeter), slowdown(9e6, fsyncMeter), slowdown(9e6, lockMeter)},
			wholeRun(1e6), disk(3),
		},
		{
			"the worst is distorted",
			[]*finding{distorted(slowdown(99e6, lockMeter)), slowdown(9e6, fsyncMeter)},
			nil, disk(1),
		},
		{"the only slowdown is distorted", []*finding{distorted(slowdown(9e6, lockMeter))}, wholeRun(1e6), notChecked},
		{"the whole run is distorted", nil, distorted(wholeRun(1e6)), notChecked},
		{
			"a distorted whole run does not replace a minor slowdown",
			[]*finding{findingSpec{before: 1e6, now: 2e6}.build()},
			distorted(wholeRun(9e6)),
			outline{
				run.AnswerUnexplained, "unknown: clients were slowed down (p50(put) 1ms → 2ms), and no measurement explains it", 1,
				run.SlowdownWindow, stacks,
			},
		},
	} {
		d := (&Observations{missingData: stacks}).report(tt.slow, tt.whole)
		got := outline{answer: d.Answer, text: d.Text, slowdowns: len(d.Slow), missing: d.Missing}
		if d.Bottleneck != nil {
			got.window = d.Bottleneck.Window
		}
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestReportStatesWhetherItUsedNodeMetricsOrRequestTracing(t *testing.T) {
	for traced, want := range map[run.State]run.Method{"": run.MethodNodeMetrics, run.OnLocks: run.MethodRequestTracing} {
		f := findingSpec{before: 1e6, now: 9e6, tracedState: traced}.build()
		f.fallbackReason = reasonFewRequests
		d := (&Observations{}).report([]*finding{f}, nil)
		byRequests := want == run.MethodRequestTracing
		assertEqual(t, "method", d.Method, want)
		assertEqual(t, "gives a reason", d.MethodWhy == reasonFewRequests, !byRequests)
		assertEqual(t, "has a call graph", d.Graph != nil, byRequests)
		assertEqual(t, "has measured parts", d.Accounts[0].Source == run.FromSockets, byRequests)
	}
}

func TestReportDescribesTheFirstOfTheWorstSlowdowns(t *testing.T) {
	slowdown := func(before, now float64) *finding { return findingSpec{before: before, now: now}.build() }
	slow := []*finding{slowdown(1e6, 2e6), slowdown(1e6, 8e6), slowdown(2e6, 16e6), slowdown(1e6, 4e6)}
	d := (&Observations{}).report(slow, findingSpec{now: 1e6}.build())
	if !strings.Contains(d.Text, "1ms → 8ms") {
		t.Errorf("text %q, want the slowdown from 1ms to 8ms", d.Text)
	}
}
