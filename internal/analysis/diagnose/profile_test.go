package diagnose

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestCPUTimeOfRequestsIsDividedAsTheStackSamplesDivideIt(t *testing.T) {
	at := func(state run.State) delaySite { return delaySite{state, "n1", ""} }
	for _, tt := range []struct {
		name, wait string
		profile    nodeProfile
		threads    map[string]float64
		want       timeBySite
	}{
		{"no samples", "cpu", nodeProfile{}, nil, timeBySite{at(run.OnCPU): 8e6}},
		{
			"the queue behind the work", "unread cpu",
			nodeProfile{cpus: 0.8, gcCPUs: 0.2, codecCPUs: 0.4},
			nil,
			timeBySite{at(run.InGC): 2e6, at(run.InCodec): 4e6, at(run.OnCPU): 2e6},
		},
		{
			"the run queue behind the node's own threads", "runnable",
			nodeProfile{cpus: 1, codecCPUs: 1, ownRunQueueShare: 0.75},
			nil,
			timeBySite{at(run.InCodec): 6e6, at(run.Runnable): 2e6},
		},
		{
			"no request runs on a GC thread", "cpu",
			nodeProfile{cpus: 1, gcCPUs: 0.5, codecCPUs: 0.25},
			map[string]float64{"GC Thread#0": 1, "worker": 1},
			timeBySite{at(run.InCodec): 4e6, at(run.OnCPU): 4e6},
		},
	} {
		traffic := eightRequests(parsePart(8, tt.wait))
		traffic.nodes["n1"].profile = tt.profile
		traffic.nodes["n1"].cpuByThread = tt.threads
		assertEqual(t, tt.name, timeBySiteOf(analysisOf(nil, traffic).now), tt.want)
	}
}

func TestProfileIgnoresStackSamplesAtTheEdgesAndTooFewSamples(t *testing.T) {
	bySecond := func(values ...float64) *series {
		s := &series{}
		for i, v := range values {
			s.add(int64(i)*1e9+4e8, v)
		}
		return s
	}
	read := func(cpus float64) nodeProfile {
		o := &Observations{nodes: metricsByNode{"n1": {
			"on.all": bySecond(0, cpus, cpus), "on.gc": bySecond(0, cpus, 0), "goroutines.pool": bySecond(0, 3, 5),
		}}}
		return nodePeriod{&period{observed: o, Span: run.Span{End: 3e9}}, "n1"}.readProfile()
	}
	parked := map[run.GoroutineWait]float64{run.WaitPool: 4}
	assertEqual(t, "enough samples", read(0.5), nodeProfile{cpus: 0.5, gcCPUs: 0.25, parked: parked})
	assertEqual(t, "too few samples", read(0.05), nodeProfile{parked: parked})
}

func TestSamplesOfGoroutinesReplaceGuessedWaits(t *testing.T) {
	at := func(state run.State) delaySite { return delaySite{state, "web", ""} }
	disk := delaySite{run.InDisk, "db", ""}
	type waits = map[run.GoroutineWait]float64
	// Ten requests arrive in a second, so 0.1 waiting goroutines are 10 ms for each request. The call takes 6 ms.
	for _, tt := range []struct {
		name, guess    string
		parked         waits
		baselineCallMS float64
		underMutex     bool
		want           timeBySite
	}{
		{"a mutex", "queued peer peer=db", waits{run.WaitMutex: 0.2}, 6, true, timeBySite{at(run.OnLocks): 20e6}},
		{"a mutex around a slower call", "queued peer peer=db", waits{run.WaitMutex: 0.2}, 1, true, timeBySite{disk: 20e6}},
		{
			"a mutex beside a slower call", "queued peer peer=db",
			waits{run.WaitMutex: 0.2},
			1, false,
			timeBySite{at(run.OnLocks): 20e6},
		},
		{"a pool of slower calls", "queued peer peer=db", waits{run.WaitPool: 0.2}, 1, false, timeBySite{disk: 20e6}},
		{"a channel as a pool", "queued peer peer=db", waits{run.WaitChannel: 0.2}, 6, false, timeBySite{at(run.OnLocks): 20e6}},
		{
			"a channel that delivers a replica's acknowledgement", "queued peer/relayed peer=n2",
			waits{run.WaitChannel: 0.2},
			6, false,
			timeBySite{{run.OnDownstream, "web", "n2"}: 20e6},
		},
		{
			"a mutex around CPU work", "queued cpu",
			waits{run.WaitMutex: 0.15},
			6, false,
			timeBySite{at(run.OnLocks): 15e6, at(run.OnCPU): 5e6},
		},
		{"slightly too few samples", "unattributed", waits{run.WaitPool: 0.15}, 6, false, timeBySite{at(run.OnLocks): 20e6}},
		{
			"far too few samples", "unattributed",
			waits{run.WaitPool: 0.1},
			6, false,
			timeBySite{at(run.OnLocks): 15e6, at(run.Unexplained): 5e6},
		},
		{
			"samples never add time", "unattributed",
			waits{run.WaitSleep: 3, run.WaitGC: 1},
			6, false,
			timeBySite{at(run.AsleepInProgram): 15e6, at(run.InGC): 5e6},
		},
	} {
		now := callingTraffic(1, 6, parsePart(6, "peer peer=db"), parsePart(20, tt.guess))
		now.nodes["web"].profile = nodeProfile{parked: tt.parked, callsUnderMutex: tt.underMutex}
		tt.want[disk] += 6e6
		assertEqual(t, tt.name, timeBySiteOf(analysisOf(directCalls(1, tt.baselineCallMS), now).now), tt.want)
	}
}

func TestCallIsUnderAMutexOnlyInTheFunctionThatLocksIt(t *testing.T) {
	stack := func(wait run.GoroutineWait, frames string) run.GoroutineStack {
		return run.GoroutineStack{Stack: run.Stack{Frames: frames}, Wait: wait}
	}
	waiter := stack(run.WaitMutex, "main.handle;main.reserve;sync.(*Mutex).Lock;runtime.gopark")
	for frames, want := range map[string]bool{
		"main.handle;main.reserve;net/http.Get": true, "main.handle;main.reserveLater;net/http.Get": false,
	} {
		assertEqual(t, frames, makesCallsUnderMutex([]run.GoroutineStack{waiter, stack(run.WaitNetwork, frames)}), want)
	}
}

func TestOnlyTheKnownLeaderOfAReplicatedStoreIsToldToMove(t *testing.T) {
	elected := &Observations{leaders: run.Leadership{{}}}
	alone := clusterBreakdown(1, nil)
	alone.nodeNames = slices.Clip(alone.nodeNames[:1])
	for _, tt := range []struct {
		name, role string
		observed   *Observations
		cluster    *timeBreakdown
		want       bool
	}{
		{"an elected leader", roleLeader, elected, clusterBreakdown(1, nil), true},
		{"a follower", roleFollower, elected, clusterBreakdown(1, nil), false},
		{"a leader guessed from its traffic", roleLeader, &Observations{}, clusterBreakdown(1, nil), false},
		{"a single server", roleLeader, elected, alone, false},
	} {
		s := run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Role: tt.role}.WithRemedy()
		assertEqual(t, tt.name, strings.Contains(tt.observed.withLeaderRemedy(s, tt.cluster).Remedy, "leader"), tt.want)
	}
}

func TestProfileReadsEachMetricOfTheNode(t *testing.T) {
	sampled := func(values ...float64) *series { return gaugeFrom(1e9, values...) }
	type metrics = map[string]*series
	for _, tt := range []struct {
		name    string
		metrics metrics
		want    nodeProfile
	}{
		{"no metrics", nil, nodeProfile{}},
		{"just enough CPU time", metrics{"on.all": sampled(0.15)}, nodeProfile{cpus: 0.15}},
		{"only a sample at the edge", metrics{"on.all": gaugeFrom(0, 1)}, nodeProfile{cpus: 1}},
		{"a sample at the end", metrics{"on.all": gaugeFrom(2.4e9, 1, 9)}, nodeProfile{cpus: 1}},
		{"GC pauses", metrics{"gc.longest_pause_ns": sampled(1e6, 3e6, 2e6)}, nodeProfile{longestGCPause: 3e6}},
		{"calls under a mutex", metrics{callsUnderMutexSeries: sampled(0, 1)}, nodeProfile{callsUnderMutex: true}},
		{"no goroutine waits", metrics{"goroutines.mutex": sampled(0, 0)}, nodeProfile{}},
		{
			"the run queue",
			metrics{"kernel.behind_own_ns": constantRateCounter(1e8), "kernel.runnable_ns": constantRateCounter(4e8)},
			nodeProfile{ownRunQueueShare: 0.25},
		},
		{
			"fsyncs",
			metrics{"kernel.fsync_ns": constantRateCounter(2e7), "kernel.fsync_count": constantRateCounter(10)},
			nodeProfile{fsyncLatency: 2e6, fsyncsPerNS: 1e-8},
		},
		{
			"the device's fsyncs are preferred",
			metrics{
				"kernel.fsync_ns": constantRateCounter(2e7), "kernel.fsync_count": constantRateCounter(10),
				"device.fsync_ns": constantRateCounter(2e7), "device.fsync_count": constantRateCounter(20),
			},
			nodeProfile{fsyncLatency: 1e6, fsyncsPerNS: 2e-8},
		},
	} {
		o := &Observations{nodes: metricsByNode{"n1": tt.metrics}}
		assertEqual(t, tt.name, nodePeriod{&period{observed: o, Span: run.Span{End: 3e9}}, "n1"}.readProfile(), tt.want)
	}
}

func TestCallUnderAMutexNeedsAMutexWaiterAndANetworkWait(t *testing.T) {
	stacks := func(waiter, holder run.GoroutineWait) []run.GoroutineStack {
		return []run.GoroutineStack{
			{Stack: run.Stack{Frames: "main.reserve"}, Wait: holder},
			{Stack: run.Stack{Frames: "main.reserve;sync.(*Mutex).Lock"}, Wait: waiter},
		}
	}
	assertEqual(t, "both", makesCallsUnderMutex(stacks(run.WaitMutex, run.WaitNetwork)), true)
	assertEqual(t, "a pool", makesCallsUnderMutex(stacks(run.WaitPool, run.WaitNetwork)), false)
	assertEqual(t, "a sleep", makesCallsUnderMutex(stacks(run.WaitMutex, run.WaitSleep)), false)
}

func TestEvidenceNamesTheGILTheEventLoopAndGCPauses(t *testing.T) {
	behind := func(queue, wait string) *clusterTraffic {
		p := parsePart(20, wait)
		p.Queue = queue
		return eightRequests(p)
	}
	paused := eightRequests(parsePart(20, "blocked/thread cpu by=ZDriver"))
	paused.nodes["n1"].gcPauses = run.Pauses{Count: 4, NS: 400e6, Max: 150e6}
	for _, tt := range []struct {
		traffic                   *clusterTraffic
		culprit, evidence, remedy string
	}{
		{behind(run.QueueGIL, "blocked/request cpu in=futex"), run.CulpritCPU, "GIL", "more processes"},
		{behind(run.QueueEventLoop, "unread cpu"), run.CulpritCPU, "event loop", "off the event loop"},
		{behind(run.QueueEventLoop, "unread peer peer=db"), run.CulpritOverload, "event loop", "block an event loop"},
		{paused, run.CulpritGC, "GC pause of 150ms", "allocate less"},
	} {
		s := topSuspect(analysisOf(nil, tt.traffic))
		if s.Culprit != tt.culprit || !strings.Contains(s.Evidence[0], tt.evidence) || !strings.Contains(s.Remedy, tt.remedy) {
			t.Errorf("got %+v, want %s with %q and %q", s, tt.culprit, tt.evidence, tt.remedy)
		}
	}
}

func TestContendedLockRanksBeforeTheWorkOfItsHolder(t *testing.T) {
	for _, tt := range []struct {
		name, work, holder string
		lockMS             float64
		want               run.State
	}{
		{"the holder computes", "cpu", "cpu", 4, run.OnLocks},
		{"the holder sleeps", "blocked/timer", "blocked/timer", 4, run.OnLocks},
		{"the holder does something else", "cpu", "blocked/timer", 4, run.OnCPU},
		{"little contention", "cpu", "cpu", 2, run.OnCPU},
		{"the holder waits for the disk", "disk", "disk", 4, run.InDisk},
	} {
		r := analysisOf(eightRequests(), eightRequests(parsePart(6, tt.work), parsePart(tt.lockMS, "blocked/request "+tt.holder)))
		assertEqual(t, tt.name, findingOfRequests(r).table.groups()[0][0].state, tt.want)
	}
}
