package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

func TestAbsentOrDamagedStacksAreReportedAsMissingData(t *testing.T) {
	const line = `{"t_ns":1,"node":"n1"}` + "\n"
	for _, tt := range []struct {
		name        string
		files       fstest.MapFS
		samples     int
		wantMissing string // expected prefix of the only message about missing data
	}{
		{"no file", fstest.MapFS{}, 0, "stacks: not sampled in this run"},
		{"an empty file", fstest.MapFS{run.StacksFile: {}}, 0, "stacks: not sampled in this run"},
		{"an intact file", fstest.MapFS{run.StacksFile: {Data: []byte(line + line)}}, 2, ""},
		{
			"a damaged line",
			fstest.MapFS{run.StacksFile: {Data: []byte(line + "}\n" + line)}},
			1,
			"stacks: stacks.jsonl:2: ",
		},
	} {
		o := &Observations{}
		samples := slices.Collect(o.readStackSamples(tt.files))
		if len(samples) != tt.samples || len(o.missingData) != btoi(tt.wantMissing != "") ||
			!strings.HasPrefix(strings.Join(o.missingData, ""), tt.wantMissing) {
			t.Errorf("%s: got %d samples and the missing data %q", tt.name, len(samples), o.missingData)
		}
	}
}

// There is a series for each kind of stack and for each function.
func TestStackSamplesAreConvertedToTimeSeries(t *testing.T) {
	sample := run.StackSample{
		T: 2e9, IntervalNS: 2e9, Node: "n1",
		OnCPU: []run.Stack{
			{Frames: "[other];[gc]", NS: 1e9}, {Frames: "main;serve", NS: 0.5e9}, {Frames: "serve", NS: 1e9},
		},
		OffCPU:     []run.Stack{{Frames: "main;put;__x64_sys_futex;futex_wait;[mutex]", NS: 4e9}},
		Goroutines: []run.GoroutineStack{{Stack: run.Stack{Frames: "main.query", NS: 6e9}, Wait: run.WaitPool}},
		GCPauses:   run.Pauses{Count: 2, NS: 200e6, Max: 150e6},
		Missing:    []string{"function names"},
	}
	later := sample
	later.T = 4e9
	o := &Observations{nodes: metricsByNode{"n1": {}}}
	known := map[stackKey]codeLocation{}
	for _, s := range []run.StackSample{sample, later, {T: 6e9, Node: "n1"}, {T: 6e9, IntervalNS: 2e9, Node: "n9"}} {
		o.addStacks(s, known)
	}
	twice := func(v float64) *series { return &series{times: []int64{1e9, 3e9}, values: []float64{v, v}} }
	assertEqual(t, "kinds", o.nodes, metricsByNode{"n1": {
		"on.gc": twice(0.5), "off.lock": twice(2), "on.serialization": twice(0), "on.lock": twice(0),
		"off.gc": twice(0), "on.all": twice(1.25), "gc.longest_pause_ns": twice(150e6),
		kindHeld: twice(0), kindHeldInGC: twice(0), kindHeldInCodec: twice(0),
		"goroutines.pool": twice(3), "goroutines.mutex": twice(0), "goroutines.channel": twice(0),
		"goroutines.sleep": twice(0), "goroutines.network": twice(0), "goroutines.gc": twice(0),
		"goroutines.other": twice(0), "stacks.hz": twice(49),
		callsUnderMutexSeries: twice(0),
	}})
	assertEqual(t, "missing data", o.missingData, []string{"function names"})
	assertEqual(t, "functions", o.locations, map[codeLocation]*series{
		{"n1", "on.other", "serve", ""}: twice(0.5), {"n1", "on.other", "main;serve", ""}: twice(0.25),
		{"n1", "off.lock", "main;put", ""}: twice(2), {"n1", "goroutines.pool", "main.query", ""}: twice(3),
		{"n1", "on.gc", "", ""}: twice(0.5),
	})
}

func TestCacheOfClassifiedStackTracesHasBoundedSize(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {}}}
	known := map[stackKey]codeLocation{}
	for i := range maxCachedStacks {
		known[stackKey{frames: fmt.Sprint(i)}] = codeLocation{}
	}
	for _, want := range []int{maxCachedStacks + 1, 1} {
		o.addStacks(run.StackSample{IntervalNS: 1e9, Node: "n1", OnCPU: []run.Stack{{Frames: "main"}}}, known)
		assertEqual(t, "cached stacks", len(known), want)
	}
}

func TestIdleStacksHaveNoLocationAndAreNoCPUWork(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {}}}
	o.addStacks(run.StackSample{
		T: 1e9, IntervalNS: 1e9, Node: "n1",
		OnCPU:  []run.Stack{{Frames: "loop;runtime.findRunnable", NS: 1e9}, {Frames: "serve", NS: 0.5e9}},
		OffCPU: []run.Stack{{Frames: "loop;ep_poll", NS: 4e9}},
	}, map[stackKey]codeLocation{})
	assertEqual(t, "CPU work", o.nodes["n1"]["on.all"].values, []float64{0.5})
	assertEqual(t, "locations", o.locations, map[codeLocation]*series{
		{"n1", "on.other", "serve", ""}: gaugeFrom(0.5e9, 0.5),
	})
}

func TestLocationOfAStackIsTakenFromTheCache(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {}}}
	known := map[stackKey]codeLocation{{"on", "f", "a"}: {kind: "on.gc", functions: "cached"}}
	sample := run.StackSample{T: 1e9, IntervalNS: 1e9, Node: "n1", OnCPU: []run.Stack{{Frames: "f", Origins: "a", NS: 1e9}}}
	o.addStacks(sample, known)
	assertEqual(t, "locations", o.locations, map[codeLocation]*series{{"n1", "on.gc", "cached", ""}: gaugeFrom(0.5e9, 1)})
}

func TestStackSampleRecordsCallsUnderAMutex(t *testing.T) {
	o := &Observations{nodes: metricsByNode{"n1": {}}}
	o.addStacks(run.StackSample{T: 1e9, IntervalNS: 1e9, Node: "n1", Goroutines: []run.GoroutineStack{
		{Stack: run.Stack{Frames: "main.put;sync.(*Mutex).Lock", NS: 1e9}, Wait: run.WaitMutex},
		{Stack: run.Stack{Frames: "main.put;net/http.Get", NS: 1e9}, Wait: run.WaitNetwork},
	}}, map[stackKey]codeLocation{})
	assertEqual(t, "calls under a mutex", o.nodes["n1"][callsUnderMutexSeries].values, []float64{1})
}

func TestStackSamplingRateIsThatOfOlderRunsUnlessItWasRecorded(t *testing.T) {
	assertEqual(t, "no series", nodeMetrics{}.stacksPerSecond(), 49)
	assertEqual(t, "an empty series", nodeMetrics{"stacks.hz": {}}.stacksPerSecond(), 49)
	assertEqual(t, "a recorded rate", nodeMetrics{"stacks.hz": gaugeFrom(0, 199)}.stacksPerSecond(), 199)
}
