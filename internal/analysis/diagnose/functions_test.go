package diagnose

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

// addSyntheticStacks adds stack samples for every node. During the fault, n1 has an additional stack with the given
// frames, in which the given number of threads spend their time.
func addSyntheticStacks(o *Observations, onCPU bool, frames string, threads float64) {
	known := map[stackKey]codeLocation{}
	for at := int64(1e9); at <= runEnd; at += 1e9 {
		for _, node := range o.storeNodes() {
			s := run.StackSample{T: at, IntervalNS: 1e9, Node: node, OnCPU: []run.Stack{{Frames: "main;serve", NS: 1e8}}}
			if more := (run.Stack{Frames: frames, NS: int64(threads * 1e9)}); node == "n1" && at > faultStart &&
				at <= faultEnd {
				if onCPU {
					s.OnCPU = append(s.OnCPU, more)
				} else {
					s.OffCPU = append(s.OffCPU, more)
				}
			}
			o.addStacks(s, known)
		}
	}
}

// The diagnosed program exports no metrics of its own.
func TestDiagnosisNamesTheSlowFunctionSeenInStackSamples(t *testing.T) {
	const lock = "main;put;pthread_mutex_lock;__x64_sys_futex;futex_wait;[mutex]"
	works := map[string]float64{"n1 cgroup.cpu_ns": 9e8}
	disk := map[string]float64{"n1 device.fsync_ns": 8e8, "n1 device.fsync_count": 60}
	for _, tt := range []struct {
		name           string
		world          syntheticRun
		on             bool
		frames         string
		threads        float64
		want, evidence string
	}{
		{"a codec", syntheticRun{faultRates: works, writeDelay: 6e6}, true, "main;serve;json_dump;memcpy", 0.7, "named serialization@n1 leader", "CPU time in json_dump 0 % → 70 %"},
		{"CPU time in an ordinary function", syntheticRun{faultRates: works, writeDelay: 6e6}, true, "main;serve;rebuild", 0.7, "named cpu@n1 leader", "CPU time in rebuild 0 % → 70 %"},
		{
			"a mutex",
			syntheticRun{writeDelay: 9e6, readDelay: 9e6},
			false, lock, 3, "named locks@n1 leader",
			"waiting for a lock in put 0 → ",
		},
		{
			"mutex contention caused by a slow disk",
			syntheticRun{faultRates: disk, writeDelay: 20e6, readDelay: 9e6},
			false, lock, 6, "named disk@n1 leader",
			"fsync latency",
		},
	} {
		o := tt.world.observations()
		addSyntheticStacks(o, tt.on, tt.frames, tt.threads)
		d := o.diagnoseAndCheck(t, Options{BlackBox: true})
		if got := formatDiagnosis(d); got != tt.want {
			t.Errorf("%s: %s, want %s: %s", tt.name, got, tt.want, d.Text)
		} else if all := strings.Join(d.Suspects[0].Evidence, "\n"); !strings.Contains(all, tt.evidence) {
			t.Errorf("%s: no %q in\n%s", tt.name, tt.evidence, all)
		}
	}
}

// Threads are sampled five times a second, and occasionally one is seen waiting for a lock. That must not cause a false
// alarm.
func TestLockSeenInFewStackSamplesIsNotBlamed(t *testing.T) {
	o := syntheticRun{writeDelay: 2e6}.observations()
	addSyntheticStacks(o, false, "main;put;__x64_sys_futex;futex_wait;[mutex]", 0.1)
	if d := o.diagnoseAndCheck(t, Options{}); len(d.Suspects) > 0 {
		t.Error(d.Text)
	}
}

// stackSeries returns observations of n1 with one stack sample at 0 s and one at 0.1 s.
func stackSeries(locations map[codeLocation]*series) *Observations {
	return &Observations{nodes: metricsByNode{"n1": {"on.gc": gaugeFrom(0, 0, 0)}}, locations: locations}
}

// The function's thread time must double, and must rise by more than the sampling noise.
func TestFunctionIsBlamedOnlyIfTimeInItRoseSignificantly(t *testing.T) {
	first, second, unsampled := run.Span{Start: 0, End: 0.1e9}, run.Span{Start: 0.1e9, End: 0.2e9}, run.Span{Start: 1e9, End: 2e9}
	// Each stack sample polls the threads five times, so the sampling noise of a mean of 1.25 blocked threads is
	// 2*sqrt(1.25/5) = 1.
	for _, tt := range []struct {
		name             string
		at               codeLocation
		before, now      float64
		baseline, period run.Span
		want             bool
	}{
		{"more than the noise", codeLocation{"n1", "off.lock", "f", ""}, 0, 1.25, first, second, true},
		{"as much as the noise", codeLocation{"n1", "off.lock", "f", ""}, 0.25, 1.25, first, second, false},
		{"CPUs are sampled more often", codeLocation{"n1", "on.lock", "f", ""}, 0.25, 1.25, first, second, true},
		{"twice as many threads", codeLocation{"n1", "off.lock", "f", ""}, 10, 20, first, second, true},
		{"less than twice as many", codeLocation{"n1", "off.lock", "f", ""}, 11, 20, first, second, false},
		{"another node", codeLocation{"n2", "off.lock", "f", ""}, 0, 20, first, second, false},
		{"a stack of another state", codeLocation{"n1", "off.fsync", "f", ""}, 0, 20, first, second, false},
		{"no samples in the baseline", codeLocation{"n1", "off.lock", "f", ""}, 0, 20, unsampled, second, false},
		{"no samples in the period", codeLocation{"n1", "off.lock", "f", ""}, 0, 20, first, unsampled, false},
	} {
		o := stackSeries(map[codeLocation]*series{tt.at: gaugeFrom(0, tt.before, tt.now)})
		_, ok := o.functionEvidence(cause{run.OnLocks, "n1"}, tt.period, []run.Span{tt.baseline})
		assertEqual(t, tt.name, ok, tt.want)
	}
}

func TestDiagnosisNamesFunctionWhoseStackSamplesIncreasedMost(t *testing.T) {
	o := stackSeries(map[codeLocation]*series{
		{"n1", "off.lock", "a", ""}: gaugeFrom(0, 0, 4),
		{"n1", "off.lock", "b", ""}: gaugeFrom(0, 1, 9),
		{"n1", "off.lock", "c", ""}: gaugeFrom(0, 0, 8), // a tie goes to the first name
		{"n1", "on.other", "d", ""}: gaugeFrom(0, 5, 10),
	})
	now := run.Span{Start: 0.1e9, End: 0.2e9}
	// Repeat, so that a result that depends on the order of the map is noticed.
	for i := 0; i < 20 && !t.Failed(); i++ {
		got, _ := o.functionEvidence(cause{run.OnLocks, "n1"}, now, []run.Span{{Start: 0, End: 0.1e9}})
		assertEqual(t, "with a baseline", got, run.Signal{
			Name: "waiting for a lock in b", Node: "n1", Before: 1, Now: 9, Unit: "count",
			Place: &run.Place{Function: "b"},
			Why:   "the function with the largest increase in stack samples",
		})
	}
	got, _ := o.functionEvidence(cause{run.OnCPU, "n1"}, now, nil)
	assertEqual(t, "without a baseline", got, run.Signal{
		Name: "CPU time in d", Node: "n1", Now: 10, Unit: "share", Why: "the function with the most stack samples",
		Place: &run.Place{Function: "d"},
	})
}

func TestFunctionEvidenceSumsStacksByApplicationFunction(t *testing.T) {
	stack := func(frames, origins string, seconds float64) run.Stack {
		return run.Stack{Frames: frames, Origins: origins, NS: int64(seconds * 1e9)}
	}
	onCPU := func(stacks ...run.Stack) run.StackSample { return run.StackSample{Hz: 199, OnCPU: stacks} }
	goroutines := run.StackSample{Goroutines: []run.GoroutineStack{
		{Stack: stack("main.reserve;sync.(*Mutex).Lock", "ar", 5), Wait: run.WaitMutex},
		{Stack: stack("main.fetch;net/http.Get", "ar", 9), Wait: run.WaitNetwork},
		{Stack: stack("main.retry;time.Sleep", "ar", 2), Wait: run.WaitSleep},
	}}
	gil := onCPU(stack("score", "a", 1))
	gil.OffCPU = []run.Stack{stack("[request];reply;PyEval_RestoreThread;futex_wait;[condition]", "rarrr", 7)}
	rarelySampled := onCPU(stack("f", "a", 0.05))
	rarelySampled.Hz = 0
	for _, tt := range []struct {
		name   string
		state  run.State
		sample run.StackSample
		want   string // the signal's name and the end of its reason, or "" for no signal
	}{
		{
			"many leaves below one function", run.OnCPU,
			onCPU(stack("rotate;gzip;deflate;fill;match", "arrrr", 0.25), stack("rotate;gzip;crc", "arr", 0.2),
				stack("serve", "a", 0.3)),
			"CPU time in rotate: rotate > gzip > … > match",
		},
		{
			"a function with several small helpers", run.OnCPU,
			onCPU(stack("serve;price;a", "aaa", 0.2), stack("serve;price;b", "aaa", 0.2),
				stack("serve;price;c", "aaa", 0.2), stack("serve;price;d", "aaa", 0.2)),
			"CPU time in price, called by serve: price > a",
		},
		{
			"a function with several callers", run.OnCPU,
			onCPU(stack("route;get;hash", "aaa", 0.3), stack("route;put;hash", "aaa", 0.3)), "CPU time in hash",
		},
		{"only a runtime's frames", run.OnCPU, onCPU(stack("PyObject_Free", "r", 0.9), stack("log", "a", 0.1)), ""},
		{
			"the function that allocates", run.InGC,
			onCPU(stack("runtime.gcBgMarkWorker", "r", 0.9), stack("main.copy;runtime.mallocgc", "ar", 0.1)),
			"CPU time for allocation and GC in main.copy: main.copy > runtime.mallocgc",
		},
		{"a mutex", run.OnLocks, goroutines, "waiting for a mutex in main.reserve: main.reserve > sync.(*Mutex).Lock"},
		{"a call", run.OnDownstream, goroutines, "waiting for a reply in main.fetch: main.fetch > http.Get"},
		{"a sleep", run.AsleepInProgram, goroutines, "sleeping in main.retry: main.retry > time.Sleep"},
		{"the holder of the GIL", run.OnLocks, gil, "CPU time in score"},
		{"ten samples", run.OnCPU, onCPU(stack("f", "a", 0.05)), "CPU time in f"},
		{"the same time at the rate of an older run", run.OnCPU, rarelySampled, ""},
	} {
		o := &Observations{nodes: metricsByNode{"n1": {}}}
		tt.sample.T, tt.sample.IntervalNS, tt.sample.Node = 1e9, 1e9, "n1"
		o.addStacks(tt.sample, map[stackKey]codeLocation{})
		sig, _ := o.functionEvidence(cause{tt.state, "n1"}, run.Span{End: 1e9}, nil)
		got := sig.Name + strings.TrimPrefix(sig.Why, "the function with the most stack samples")
		assertEqual(t, tt.name, got, tt.want)
	}
}
