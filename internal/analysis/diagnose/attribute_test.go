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
		{"no baseline", server{now: workTotals(3)}, "unread blocked/timer", run.AsleepInProgram},
		{"the request was already read", steady, "queued blocked/timer", run.AsleepInProgram},
		{"the worker waits for another client", server{}, "unread blocked/client", run.Queued},
		{"the same after the request was read", server{}, "queued blocked/client", run.Unexplained},
		{"not accepted for an unknown reason", server{}, "unread/accept", run.Queued},
		{"not read for an unknown reason", server{}, "unread", run.Unexplained},
		{"not accepted by an idle event loop", server{}, "unread/accept blocked/timer in=epoll", run.Queued},
		{"not accepted by a sleeping thread", server{}, "unread/accept blocked/timer in=sleep", run.AsleepInProgram},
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
