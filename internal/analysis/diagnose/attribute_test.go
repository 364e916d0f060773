package diagnose

import (
	"testing"

	"brownout/internal/run"
)

// workTotals returns the totals of one request that spends ms milliseconds in each of five kinds of work.
func workTotals(ms float64) requestTotals {
	g := requestsFromCaller(clientEnd, 1, parsePart(ms, "cpu"), parsePart(ms, "disk"), parsePart(ms, "peer"),
		parsePart(ms, "unsent"), parsePart(ms, "blocked"))
	return sumRequests([]run.RequestTotals{g}, anyRequest)
}

func TestBlockedRequestIsBlamedOnWhateverDelaysTheBlockingThread(t *testing.T) {
	for wait, want := range map[string]run.State{
		"cpu":                            run.OnCPU,
		"disk/sync":                      run.InDisk,
		"peer":                           run.OnDownstream,
		"unsent/nagle":                   run.OnLink,
		"runnable":                       run.Runnable,
		"runnable/throttled":             run.Throttled,
		"unread runnable/throttled":      run.Throttled,
		"blocked/memory":                 run.OnMemory,
		"blocked/stopped":                run.NotRunning,
		"blocked/client":                 run.Unexplained,
		"blocked/request":                run.OnLocks,
		"blocked in=lock":                run.OnLocks,
		"blocked/thread in=futex":        run.OnLocks,
		"blocked/thread in=epoll":        run.AsleepInProgram,
		"blocked/timer in=futex":         run.AsleepInProgram,
		"blocked/request blocked/memory": run.OnMemory,
		"unattributed":                   run.Unexplained,
	} {
		assertEqual(t, wait, rootState(parseWait(wait)), want)
	}
}

// The queue itself is blamed only if the work ahead in it did not slow down.
func TestOverloadIsBlamedForQueueingOnlyIfProcessingDidNotSlow(t *testing.T) {
	// 3 ms is within growthThreshold of 2 ms
	steady := server{before: workTotals(2), now: workTotals(3), requestRateRatio: 1}
	slowed := server{before: workTotals(2), now: workTotals(4), requestRateRatio: 1}
	minor := steady // each kind of work was only 15 % of a request
	minor.before.ns = 20e6
	minor.before.parts = workTotals(3).parts
	withLoad := func(s server, ratio float64) server {
		s.requestRateRatio = ratio
		return s
	}
	for _, tt := range []struct {
		name   string
		server server
		wait   string
		want   run.State
	}{
		{"four times the load", withLoad(steady, 4), "unread cpu", run.Queued},
		{"four times the load, queued in the program", withLoad(steady, 4), "queued cpu", run.Queued},
		{"only three times the load", withLoad(steady, 3), "unread cpu", run.OnCPU},
		{"more load and slower work", withLoad(slowed, 4), "unread cpu", run.OnCPU},
		{"more load on the disk", withLoad(steady, 4), "unread disk", run.InDisk},
		{"a request's own CPU time", withLoad(steady, 4), "cpu", run.OnCPU},
		{"workers sleep as long as before", steady, "unread blocked/timer", run.Queued},
		{"workers sleep for longer", slowed, "unread blocked/timer", run.AsleepInProgram},
		{"the sleeps were a minor part", minor, "unread blocked/timer", run.AsleepInProgram},
		{"no baseline", server{now: workTotals(3)}, "unread blocked/timer", run.Queued},
		{"no baseline, and a paused runtime", server{}, "unread blocked/timer in=futex", run.AsleepInProgram},
		{"the request was already read", steady, "queued blocked/timer", run.AsleepInProgram},
		{"the worker waits for another client", server{}, "unread blocked/client", run.Queued},
		{"the same after the request was read", server{}, "queued blocked/client", run.Unexplained},
		{"not accepted for an unknown reason", server{}, "unread/accept", run.Queued},
		{"not read for an unknown reason", server{}, "unread", run.Unexplained},
		{"not accepted by an idle event loop", server{}, "unread/accept blocked/timer in=epoll", run.Queued},
		{"not accepted by a thread that sleeps for longer", slowed, "unread/accept blocked/timer in=sleep", run.AsleepInProgram},
		{"not accepted during a call", server{}, "unread/accept peer in=epoll", run.OnDownstream},
	} {
		assertEqual(t, tt.name, tt.server.stateOf(parseWait(tt.wait)), tt.want)
	}
}

// The lock is blamed unless a resource delays the thread that holds it.
func TestLockIsBlamedUnlessAResourceDelaysItsHolder(t *testing.T) {
	noBaseline := server{now: workTotals(4)}
	slowed := server{before: workTotals(2), now: workTotals(4)}
	steady := server{before: workTotals(4), now: workTotals(4)}
	slowerFsync := server{before: workTotals(4), now: workTotals(4), fsyncSlowed: true}
	collecting := server{gcHeavy: true}
	for _, tt := range []struct {
		server server
		wait   string
		want   run.State
	}{
		{noBaseline, "blocked/timer", run.AsleepInProgram},
		{noBaseline, "blocked/request runnable", run.Runnable},
		{noBaseline, "blocked/request runnable/throttled", run.Throttled},
		{noBaseline, "blocked/request blocked/memory", run.OnMemory},
		{noBaseline, "blocked/request blocked/stopped", run.NotRunning},
		{noBaseline, "blocked/thread cpu in=child", run.OnCPU},
		{noBaseline, "blocked/thread cpu in=pipe", run.OnCPU},
		{noBaseline, "blocked/child cpu", run.OnCPU},
		{slowed, "blocked/thread cpu in=futex", run.OnLocks},

		{noBaseline, "blocked/request cpu in=futex by=ruby", run.OnCPU},
		{noBaseline, "blocked/request cpu in=futex by=python3", run.OnCPU},
		{server{hasGILWaits: true}, "blocked/request cpu in=futex by=python3", run.OnLocks},
		{noBaseline, "blocked/request cpu in=lock by=ruby", run.OnLocks},
		{noBaseline, "blocked/request disk in=futex by=ruby", run.OnLocks},

		{noBaseline, "blocked/request disk", run.OnLocks},
		{noBaseline, "blocked/request disk/sync", run.InDisk},
		{noBaseline, "blocked/thread disk", run.InDisk},
		{slowed, "blocked/request disk", run.InDisk},

		{steady, "blocked/request disk/sync", run.OnLocks},
		{slowerFsync, "blocked/request disk/sync", run.InDisk},

		{noBaseline, "blocked/request cpu in=mutex", run.OnLocks},
		{noBaseline, "blocked/request cpu in=channel", run.OnCPU},
		{noBaseline, "blocked/thread in=gc", run.InGC},

		{noBaseline, "blocked/request unsent", run.OnLocks},
		{slowed, "blocked/request unsent", run.OnLink},

		{noBaseline, "blocked/thread cpu by=ZDriver", run.InGC},
		{collecting, "blocked/thread cpu in=futex", run.InGC},
		{collecting, "blocked/thread runnable in=futex", run.InGC},
		{collecting, "blocked/request cpu in=futex", run.OnLocks},
		{collecting, "blocked/thread disk in=futex", run.InDisk},
		{collecting, "blocked/thread cpu in=lock", run.OnLocks},
	} {
		assertEqual(t, tt.wait, tt.server.stateOf(parseWait(tt.wait)), tt.want)
	}
}

func TestNodeHasGILWaitsOnlyIfTheTracerRecognizedThem(t *testing.T) {
	for queue, want := range map[string]bool{run.QueueGIL: true, run.QueueEventLoop: false, "": false} {
		p := parsePart(1, "blocked/request cpu in=futex")
		p.Queue = queue
		assertEqual(t, queue, nodeLoads(eightRequests(p), nil)["n1"].hasGILWaits, want)
	}
}

func TestFsyncSlowedIfItRoseByOverAHalfFromAKnownBaseline(t *testing.T) {
	withLatency := func(ns float64) *clusterTraffic {
		traffic := eightRequests(parsePart(1, "cpu"))
		traffic.nodes["n1"].profile.fsyncLatency = ns
		return traffic
	}
	for latencies, want := range map[[2]float64]bool{{2e6, 3.1e6}: true, {2e6, 3e6}: false, {0, 3e6}: false} {
		got := nodeLoads(withLatency(latencies[1]), withLatency(latencies[0]))["n1"].fsyncSlowed
		assertEqual(t, formatNS(latencies[0])+" to "+formatNS(latencies[1]), got, want)
	}
}

func TestNodeIsGCHeavyIfThreadsOrSamplesShowOverAThird(t *testing.T) {
	for name, tt := range map[string]struct {
		node nodeTraffic
		want bool
	}{
		"samples":         {nodeTraffic{profile: nodeProfile{cpus: 2, gcCPUs: 0.7}}, true},
		"exactly a third": {nodeTraffic{profile: nodeProfile{cpus: 3, gcCPUs: 1}}, false},
		"threads":         {nodeTraffic{cpuByThread: map[string]float64{"GC Thread#0": 2, "worker": 3}}, true},
	} {
		traffic := &clusterTraffic{nodes: map[string]*nodeTraffic{"n1": &tt.node}}
		assertEqual(t, name, nodeLoads(traffic, nil)["n1"].gcHeavy, tt.want)
	}
}

func TestCallsAreLongerIfTheyRoseByOverAHalf(t *testing.T) {
	noCalls := oneSecondOfTraffic(requestsByNode{"web": {requestsFromClients(10, 1, "cpu")}})
	type byPeer = map[run.Endpoint]bool
	for _, tt := range []struct {
		name   string
		before *clusterTraffic
		want   byPeer
	}{
		{"by a half", directCalls(1, 2), nil},
		{"by more", directCalls(1, 1.9), byPeer{endpoint("db"): true}},
		{"new calls", noCalls, byPeer{endpoint("db"): false}},
		{"no baseline", nil, nil},
	} {
		assertEqual(t, tt.name, nodeLoads(directCalls(1, 3), tt.before)["web"].longerCalls, tt.want)
	}
}

func TestLinkIsSlowerIfItRoseByAHalfAndByANoticeableTime(t *testing.T) {
	before := statsByLink{}
	now := statsByLink{newLinkEnds("n2", "n3"): {baseRTT: 9e6}}
	for peer, rtt := range map[string][2]float64{
		"a half": {2e6, 3e6}, "more": {2e6, 3.1e6}, "tiny": {1e3, 1e3 + minAddedWait}, "noticeable": {1e3, 2e3 + minAddedWait},
	} {
		before[newLinkEnds("n1", peer)] = linkStats{baseRTT: rtt[0]}
		now[newLinkEnds("n1", peer)] = linkStats{baseRTT: rtt[1]}
	}
	assertEqual(t, "links", slowerLinksOf("n1", now, before), map[string]bool{"more": true, "noticeable": true})
}

func TestQueueIsAnEffectOfCallsOnlyIfTheCallsOrTheirLinkChanged(t *testing.T) {
	s := server{
		longerCalls: map[run.Endpoint]bool{endpoint("slower"): true, endpoint("new"): false},
		slowerLinks: map[string]bool{"far": true},
	}
	for wait, want := range map[string]bool{
		"blocked peer peer=slower": true, "unread peer peer=slower": true,
		"blocked peer peer=new": false, "unread peer peer=new": true,
		"blocked peer peer=same": false, "unread peer peer=same": false, "blocked peer peer=far": true,
		"blocked peer/relayed peer=same": true, "unread peer/relayed peer=same": false,
	} {
		assertEqual(t, wait, s.callsCauseQueue(parseWait(wait)), want)
	}
}

func TestHolderAwaitsASlowerLinkOnlyIfItWaitsForItsDistantClient(t *testing.T) {
	s := server{slowerLinks: map[string]bool{"far": true}}
	for wait, want := range map[string]bool{
		"blocked blocked/client peer=far": true, "blocked blocked/client peer=near": false,
		"unread blocked/client peer=far": false, "blocked blocked/timer peer=far": false,
	} {
		assertEqual(t, wait, s.holderAwaitsSlowerLink(parseWait(wait)), want)
	}
}

func TestWaitsOfRuntimesAndForFsyncsAreNotTakenForLocks(t *testing.T) {
	onDisk := func(ms float64) requestTotals {
		return sumRequests([]run.RequestTotals{requestsFromClients(1, ms, "disk")}, anyRequest)
	}
	sameDisk := server{now: onDisk(1), before: onDisk(1)}
	const python = "blocked/request cpu in=futex by=python3"
	for _, tt := range []struct {
		name        string
		server      server
		wait, queue string
		want        run.State
	}{
		{"a goroutine waits for GC", server{}, "blocked/thread in=gc", "", run.InGC},
		{"the GIL", server{}, "blocked/request in=futex", run.QueueGIL, run.OnCPU},
		{"the GIL's holder has no CPU", server{}, "blocked/request runnable in=futex", run.QueueGIL, run.Runnable},
		{"an interpreter", server{}, python, "", run.OnCPU},
		{"a lock beside the GIL", server{hasGILWaits: true}, python, "", run.OnLocks},
		{"an interpreter's file lock", server{}, "blocked/request cpu in=lock by=python3", "", run.OnLocks},
		{"an interpreter's holder sleeps", server{}, "blocked/request blocked/timer in=futex by=python3", "", run.OnLocks},
		{"a compiled program", server{}, "blocked/request cpu in=futex by=server", "", run.OnLocks},
		{"a worker's result", server{}, "blocked/thread cpu in=channel", "", run.OnCPU},
		{"a channel as a semaphore", server{}, "blocked/thread blocked/timer in=channel", "", run.OnLocks},
		{"a holder on the disk", server{}, "blocked/request disk", "", run.OnLocks},
		{"slower fsyncs", server{fsyncSlowed: true}, "blocked/request disk", "", run.InDisk},
		{"slower fsyncs beside the lock", server{fsyncSlowed: true}, "blocked/request cpu", "", run.OnLocks},
		{"a slower disk", server{now: onDisk(2), before: onDisk(1)}, "blocked/request disk", "", run.InDisk},
		{"a helper thread", sameDisk, "blocked/thread disk", "", run.InDisk},
		{"a group commit", server{}, "blocked/request disk/sync", "", run.InDisk},
		{"a new lock around unchanged fsyncs", sameDisk, "blocked/request disk/sync", "", run.OnLocks},
	} {
		w := parseWait(tt.wait)
		w.Queue = tt.queue
		assertEqual(t, tt.name, tt.server.stateOf(w), tt.want)
	}
}
