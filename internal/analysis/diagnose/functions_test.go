package diagnose

import (
	"fmt"
	"maps"
	"slices"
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

func TestEachStateIsLocatedOnlyByItsOwnKindsOfStack(t *testing.T) {
	const cpu, gc, disk = "CPU time", "CPU time for allocation and GC", "waiting for the disk"
	onCPU := map[string]string{
		"on.other": cpu, "on.lock": cpu, "on.memory": cpu, "on.file": cpu, kindAllocation: cpu, "on.serialization": cpu,
	}
	queued := map[string]string{
		"off.lock": "waiting for a lock", "goroutines.mutex": "waiting for a mutex", kindRequestWait: "waiting",
		"goroutines.pool": "waiting for a pool", "goroutines.channel": "waiting for a channel",
	}
	onLocks := maps.Clone(queued)
	maps.Copy(onLocks, onCPU)
	kinds := slices.AppendSeq([]string{
		"on.gc", "on.network", "off.fsync", "off.file", "goroutines.sleep", "goroutines.network", kindSleep,
		kindReplyWait, kindRuntimeWait,
	}, maps.Keys(onLocks))
	for state, want := range map[run.State]map[string]string{
		run.OnCPU: onCPU, run.Queued: queued, run.OnLocks: onLocks, run.OnLink: nil,
		run.InGC:         {"on.gc": gc, kindAllocation: gc},
		run.InCodec:      {"on.serialization": cpu},
		run.InDisk:       {"off.fsync": disk, "off.file": disk},
		run.OnDownstream: {"goroutines.network": "waiting for a reply", kindReplyWait: "waiting for a reply"},
		run.AsleepInProgram: {
			"goroutines.sleep": "sleeping", kindSleep: "sleeping", kindRequestWait: "waiting",
			"goroutines.channel": "waiting for a channel",
		},
	} {
		got := map[string]string{}
		for _, kind := range kinds {
			o := stackSeries(map[codeLocation]*series{{"n1", kind, "f", ""}: gaugeFrom(0, 4)})
			if signal, ok := o.functionEvidence(cause{state, "n1"}, run.Span{End: 0.1e9}, nil); ok {
				got[kind] = strings.TrimSuffix(signal.Name, " in f")
			}
		}
		assertEqual(t, fmt.Sprint(state), got, want)
	}
}

func TestFunctionOfThePreferredActivityIsNamedUnlessCPUTimeDominates(t *testing.T) {
	const lock, mutex, channel = "off.lock", "goroutines.mutex", "goroutines.channel"
	type threadsByKind = map[string]float64
	for _, tt := range []struct {
		name    string
		state   run.State
		threads threadsByKind
		want    string
	}{
		{"the second of a group is larger", run.OnLocks, threadsByKind{lock: 2, mutex: 3}, mutex},
		{"the first of a group is larger", run.OnLocks, threadsByKind{lock: 3, mutex: 2}, lock},
		{"a tie in a group", run.OnLocks, threadsByKind{lock: 2, mutex: 2}, lock},
		{"a much larger wait of a later group", run.OnLocks, threadsByKind{lock: 1, channel: 9}, lock},
		{"four times as much CPU time", run.OnLocks, threadsByKind{lock: 1, "on.other": 4}, lock},
		{"more CPU time than that", run.OnLocks, threadsByKind{lock: 1, "on.other": 4.5}, "on.other"},
		{"a channel before CPU time", run.OnLocks, threadsByKind{channel: 1, "on.other": 2}, channel},
		{"other work before a codec", run.OnCPU, threadsByKind{"on.other": 1, "on.serialization": 2}, "on.other"},
		{"a sleep before a channel", run.AsleepInProgram, threadsByKind{kindSleep: 1, channel: 9}, kindSleep},
	} {
		locations := map[codeLocation]*series{}
		for kind, threads := range tt.threads {
			locations[codeLocation{node: "n1", kind: kind, functions: kind}] = gaugeFrom(0, threads)
		}
		signal, _ := stackSeries(locations).functionEvidence(cause{tt.state, "n1"}, run.Span{End: 0.1e9}, nil)
		assertEqual(t, tt.name, signal.Place, &run.Place{Function: tt.want})
	}
}

// threadsByStack holds a number of threads for each list of names, which are separated by ";".
type threadsByStack map[string]float64

// callIncreases returns one increase for each stack. The names are both its functions and its callees.
func (threads threadsByStack) callIncreases() (calls []callIncrease) {
	for _, stack := range slices.Sorted(maps.Keys(threads)) {
		names := strings.FieldsFunc(stack, func(r rune) bool { return r == ';' })
		calls = append(calls, callIncrease{increase{before: 1, now: 1 + threads[stack]}, names, names})
	}
	return calls
}

func TestHotFunctionNeedsAQuarterOfItsActivityAndItsCallerMoreThanHalfOfIt(t *testing.T) {
	for _, tt := range []struct {
		name                     string
		activity                 activity
		threads                  threadsByStack
		wantFunction, wantCaller string
		wantThreads              float64
	}{
		{"no stacks", computing, nil, "", "", 0},
		{"a quarter", computing, threadsByStack{"f": 2, "": 6}, "f", "", 2},
		{"less than a quarter", computing, threadsByStack{"f": 2, "": 6.5}, "", "", 0},
		{"the GC's own threads do not count", allocating, threadsByStack{"f": 2, "": 60}, "f", "", 2},
		{"five functions allocate", allocating, threadsByStack{"a": 1, "b": 1, "c": 1, "d": 1, "e": 1}, "", "", 0},
		{"a caller with half", computing, threadsByStack{"a;f": 2, "f": 2}, "f", "", 4},
		{"a caller with more than half", computing, threadsByStack{"a;f": 3, "f": 2}, "f", "a", 5},
		{"a caller in two stacks", computing, threadsByStack{"x;g;f": 2, "y;g;f": 2, "h;f": 3}, "f", "g", 7},
	} {
		locations := map[codeLocation]*series{}
		for stack, threads := range tt.threads {
			locations[codeLocation{node: "n1", kind: kindAllocation, functions: stack}] = gaugeFrom(0, threads)
		}
		got, ok := stackSeries(locations).findHotFunction("n1", tt.activity, run.Span{End: 0.1e9}, nil)
		assertEqual(t, tt.name+": found", ok, tt.wantFunction != "")
		assertEqual(t, tt.name+": function", got.place.Function, tt.wantFunction)
		assertEqual(t, tt.name+": caller", got.caller, tt.wantCaller)
		assertEqual(t, tt.name+": threads", got.now, tt.wantThreads)
	}
	_, ok := stackSeries(nil).findHotFunction("n1", computing, secs(1, 2), nil)
	assertEqual(t, "found without samples", ok, false)
}

func TestCallIncreasesAreSortedMeansOverAllStackSamples(t *testing.T) {
	o := &Observations{
		nodes: metricsByNode{"n1": {"on.gc": gaugeFrom(0, 0, 0, 0, 0), "stacks.hz": gaugeFrom(0, 199)}},
		locations: map[codeLocation]*series{
			{"n1", "off.fsync", "a;b", "x;y"}: gaugeFrom(0, 1, 2, 3, 4),
			{"n1", "off.file", "a;b", "z"}:    gaugeFrom(0.2e9, 2),
			{"n1", "off.fsync", "a;b", "z"}:   gaugeFrom(0.3e9, 4),
			{"n1", "off.file", "c", ""}:       gaugeFrom(0, 6),
			{"n1", "off.lock", "d", ""}:       gaugeFrom(0, 9),
			{"n2", "off.file", "e", ""}:       gaugeFrom(0, 9),
		},
	}
	period := run.Span{Start: 0.2e9, End: 0.4e9}
	baselines := []run.Span{{End: 0.1e9}, {Start: 0.1e9, End: 0.2e9}}
	// Repeat, so that a result that depends on the order of the map is noticed.
	for i := 0; i < 20 && !t.Failed(); i++ {
		calls, samples := o.callIncreases("n1", awaitingDisk, period, baselines)
		assertEqual(t, "calls", calls, []callIncrease{
			{increase{1.5, 3.5}, []string{"a", "b"}, []string{"x", "y"}},
			{increase{0, 1}, []string{"a", "b"}, []string{"z"}},
			{increase{0, 2}, []string{"a", "b"}, []string{"z"}},
			{increase{3, 0}, []string{"c"}, nil},
		})
		assertEqual(t, "samples of a waiting thread", samples, 2*threadPollsPerSecond)
	}
	_, samples := o.callIncreases("n1", computing, period, baselines)
	assertEqual(t, "samples of a running thread", samples, 2*199)
	calls, _ := o.callIncreases("n1", awaitingDisk, secs(1, 2), baselines)
	assertEqual(t, "no samples in the period", calls, nil)
	calls, _ = o.callIncreases("n1", awaitingDisk, period, []run.Span{secs(1, 2)})
	assertEqual(t, "no samples in the baseline", calls, nil)
}

func TestInnermostFunctionWithMostOfTheIncreaseIsChosen(t *testing.T) {
	for _, tt := range []struct {
		name    string
		threads threadsByStack
		want    string
	}{
		{"no calls", nil, ""},
		{"nothing has risen", threadsByStack{"a": 0, "b": -1}, ""},
		{"a small function beside a runtime's frames", threadsByStack{"": 9, "a": 1}, "a"},
		{"over 60 %", threadsByStack{"a": 39, "a;b": 61}, "b"},
		{"under 60 %", threadsByStack{"a": 41, "a;b": 59}, "a"},
		{"nearly as much as the largest", threadsByStack{"": 900, "a": 4, "a;b": 96}, "b"},
		{"clearly less than the largest", threadsByStack{"": 900, "a": 6, "a;b": 94}, "a"},
		{"calls outside the function", threadsByStack{"a;b": 2, "x": 1.5, "y": 1.5, "z": 1.5, "": 9}, "b"},
		{"a long chain", threadsByStack{"a;b;c;d": 1}, "d"},
	} {
		assertEqual(t, tt.name, chooseFunction(tt.threads.callIncreases()), tt.want)
	}
}

func TestCallPathFollowsTheLargestIncrease(t *testing.T) {
	for _, tt := range []struct {
		name    string
		threads threadsByStack
		want    string
	}{
		{"no callee", threadsByStack{"f": 1}, ""},
		{"a callee with a tenth", threadsByStack{"f": 9, "f;g": 1}, "f g"},
		{"a callee with less", threadsByStack{"f": 10, "f;g": 1}, ""},
		{"a small callee further down", threadsByStack{"f;g": 99, "f;g;h": 1}, "f g h"},
		{"a callee that has fallen", threadsByStack{"f;g": 2, "f;g;h": -1}, "f g"},
		{"two branches", threadsByStack{"f;b": 2, "f;b;x": 2, "f;a;y": 3}, "f b x"},
		{"four names", threadsByStack{"f;a;b;c": 1}, "f a b c"},
		{"five names", threadsByStack{"f;a;b;c;d": 1}, "f a … d"},
	} {
		assertEqual(t, tt.name, choosePath(tt.threads.callIncreases()), strings.Fields(tt.want))
	}
}

func TestCPUTimeDeepInADataStructureBelongsToTheOperation(t *testing.T) {
	const scan = "serve;scan;db.(*treeIndex).visit;btree.(*node).iterate;SkipList::Next"
	for _, tt := range []struct{ kind, functions, want string }{
		{"on.other", scan, "scan"},
		{"off.lock", scan, "SkipList::Next"},
		{"on.other", scan + ";render", "render"},
		{"on.other", "serve;Index.search;Index.rank", "Index.rank"},
		{"on.other", "Tree.a;Tree.b;Tree.c;Tree.d", "Tree.a"},
	} {
		o := stackSeries(map[codeLocation]*series{{"n1", tt.kind, tt.functions, ""}: gaugeFrom(0, 9, 9)})
		signal, _ := o.functionEvidence(cause{run.OnLocks, "n1"}, secs(0, 1), nil)
		assertEqual(t, tt.functions, signal.Place.Function, tt.want)
	}
}
