package server

import (
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/kvserver"
)

// usedLock returns 4.2 s of a node whose writes held and awaited the lock for 100 µs at baseline.
func usedLock(locks kvserver.Locks, changes ...func(*lockUsage)) []lockUsage {
	u := lockUsage{
		Name: "n1", Locks: locks, Elapsed: 4200 * ms, Windows: 1,
		Baseline: kvserver.Locks{ApplyHold: metric(10, 100*us), ApplyWait: metric(10, 100*us)},
	}
	for _, change := range changes {
		change(&u)
	}
	return []lockUsage{u}
}

func writesHeld(n int64, added time.Duration) kvserver.Locks {
	return kvserver.Locks{ApplyHold: metric(n, 100*us+added)}
}

func tasksHeld(n int64, each, addedWait time.Duration) kvserver.Locks {
	return kvserver.Locks{TaskHold: metric(n, each), ApplyWait: metric(1, 100*us+addedWait), ApplyHold: metric(1, us)}
}

func elapsed(d time.Duration) func(*lockUsage) { return func(u *lockUsage) { u.Elapsed = d } }
func withOtherFault(u *lockUsage)              { u.HasOtherFault = true }

func TestLockHoldIsVerifiedByTheNodesOwnRequests(t *testing.T) {
	wrong, notCalled := no("writes: mean hold time"), no("no request").because(run.CauseNoAffectedCall)
	readsHeld := kvserver.Locks{ReadHold: metric(5, 10*ms)}

	checkFault(t, hold(10*ms).judgeUsage, nil, []row[[]lockUsage]{
		{"10% short", usedLock(writesHeld(1, 9*ms)), yes("n1: mean lock hold time of writes +9ms")},
		{"over 10% short", usedLock(writesHeld(1, 9*ms-1)), wrong},
		{"25% long", usedLock(writesHeld(1, 12500*us)), yes("")},
		{"over 25% long", usedLock(writesHeld(1, 12500*us+1)), wrong},
		{"only reads", usedLock(readsHeld, elapsed(80*ms)), notCalled},
		{"no time for a write", usedLock(readsHeld, elapsed(79*ms)), unknown(run.CauseTooShort, "0 times")},
	})
	checkFault(t, holdReads.judgeUsage, nil, []row[[]lockUsage]{
		{"a follower", usedLock(writesHeld(9, 0)), notCalled},
		{"a follower and the leader", append(usedLock(writesHeld(9, 0)), usedLock(readsHeld)...), yes("reads +10ms")},
	})
	checkFault(t, holdAFifth.judgeUsage, nil, []row[[]lockUsage]{
		{
			"10% and one hold short", usedLock(writesHeld(20, 1300*us)),
			yes("").with(values{"p50_ns": int64(6500 * us), "hold_ns": int64(1300 * us), "n": 20, "turns": int64(20)}),
		},
		{"even shorter", usedLock(writesHeld(20, 1300*us-1)), wrong},
		{"under four longer holds", usedLock(writesHeld(19, 2*ms)), unknown(run.CauseTooShort, "19 times")},
		{"another node has too few", append(usedLock(writesHeld(20, 2*ms)), usedLock(writesHeld(4, 0))...), yes("")},
	})
}

func TestLockConvoyIsVerifiedByItsTasksAndTheNodesOwnWaits(t *testing.T) {
	asRequested := tasksHeld(40, 50*ms, 25*ms)
	onlyTasks := kvserver.Locks{TaskHold: metric(40, 50*ms)}
	longestWaits := func(u *lockUsage) { u.Locks.ApplyWait.MaxNS, u.Locks.ReadWait.MaxNS = 7, 9 }
	gap := func(d time.Duration) func(*lockUsage) { return func(u *lockUsage) { u.LongestTaskGap = d } }
	idle := func(u *lockUsage) { u.Baseline = kvserver.Locks{} }

	checkFault(t, convoy(100*ms).judgeUsage, nil, []row[[]lockUsage]{
		{
			"as requested", usedLock(asRequested),
			yes("held for 100ms (requested 100ms) in 20 periods").with(values{"wait_ns": int64(1250 * us), "n": 20}),
		},
		{
			"only the first node waited", append(usedLock(asRequested), usedLock(tasksHeld(40, 50*ms, 0))...),
			yes(""),
		},
		{
			"only the last node is idle", append(usedLock(tasksHeld(40, 50*ms, 0)), usedLock(onlyTasks, idle)...),
			no("no request").because(run.CauseNoAffectedCall),
		},
		{
			"the longest waits", usedLock(tasksHeld(40, 55*ms, 25*ms), longestWaits),
			yes("").with(values{
				"asked_ns": int64(100 * ms), "p50_ns": int64(110 * ms), "max_ns": int64(7), "read_max_ns": int64(9),
			}),
		},
		{"the first rounds", usedLock(tasksHeld(4, 50*ms, 25*ms), elapsed(400*ms)), yes("in 2 periods")},
		{"another fault without effect", usedLock(asRequested, withOtherFault), yes("")},
		{"too little wait", usedLock(tasksHeld(40, 50*ms, 25*ms-1)), no("no request").because(run.CauseNoAffectedCall)},
		{"an idle node", usedLock(onlyTasks, idle), yes("total lock wait 0s")},
		{"10% short", usedLock(tasksHeld(40, 45*ms, 25*ms)), yes("")},
		{"over 10% short", usedLock(tasksHeld(40, 45*ms-1, 25*ms)), no("tolerance")},
		{"40% long", usedLock(tasksHeld(40, 70*ms, 25*ms)), yes("")},
		{"over 40% long", usedLock(tasksHeld(40, 70*ms+1, 25*ms)), no("tolerance")},
		{"two convoys", usedLock(tasksHeld(80, 30*ms, 25*ms), withOtherFault), unknown(run.CauseOtherFault, "")},
		{"three quarters of the rounds", usedLock(tasksHeld(30, 50*ms, 25*ms)), yes("")},
		{"fewer rounds", usedLock(tasksHeld(29, 50*ms, 25*ms)), no("only 14 of 20 rounds")},
		{"one of two Raft groups", usedLock(asRequested, func(u *lockUsage) { u.RaftGroups = 2 }), no("only 10 of")},
		{"four shards", usedLock(asRequested, func(u *lockUsage) { u.Locks.Shards = 4 }), yes("held for 25ms")},
		{"a gap of five periods and a second", usedLock(asRequested, gap(2000*ms)), yes("")},
		{"a longer gap", usedLock(asRequested, gap(2001*ms)), no("no round for 2s")},
		{"absent for four periods", usedLock(writesHeld(9, 0), elapsed(800*ms)), no("only 0 of 3")},
		{"absent for less", usedLock(writesHeld(9, 0), elapsed(799*ms)), unknown(run.CauseTooShort, "no round")},
	})
}

func TestLockFaultIsHealedOnceTheNodesOwnRequestsShowIt(t *testing.T) {
	type samples = lockUsageHealSamples
	withWrites := func(u *lockUsage) { u.Writes = metric(3, ms) }
	checkRows(t, judgeLockUsageHeal, []row[samples]{
		{"half of the hold", samples{hold(20 * ms), usedLock(writesHeld(5, 10*ms))}, yes("n=5")},
		{"over half of the hold", samples{hold(20 * ms), usedLock(writesHeld(5, 10*ms+1))}, no("is still 10ms")},
		{"no request", samples{hold(20 * ms), usedLock(kvserver.Locks{})}, no("no request")},
		{
			"no task",
			samples{convoy(ms), usedLock(tasksHeld(0, 0, 0), withWrites)},
			yes("").with(values{"write_p50_ns": int64(ms), "hold_ns": int64(us), "wait_ns": int64(100 * us), "n": 1}),
		},
		{"a task", samples{convoy(ms), usedLock(tasksHeld(1, ms, 0))}, no("tasks still took")},
		{"another convoy's task", samples{convoy(ms), usedLock(tasksHeld(1, ms, 0), withOtherFault)}, yes("")},
	})
}

func TestLockUsageSkipsARestartAndTracksGapsBetweenTasks(t *testing.T) {
	var u lockUsage
	var before kvserver.Metrics
	for _, reading := range []struct{ uptime, tasks int64 }{{10, 2}, {20, 2}, {30, 2}, {5, 0}, {15, 1}} {
		now := kvserver.Metrics{UptimeNS: reading.uptime, Locks: tasksHeld(reading.tasks, ms, 0)}
		u.add(before, now)
		before = now
	}
	if u.Elapsed != 40 || u.Locks.TaskHold != metric(3, ms) || u.LongestTaskGap != 20 {
		t.Errorf("got %+v, want 3 tasks in 40ns with a gap of 20ns", u)
	}
}

func TestLockUsageIsTheGrowthOfEachMetric(t *testing.T) {
	after := func(n int64) kvserver.Metrics {
		return kvserver.Metrics{
			UptimeNS: n, Commit: metric(n, 1), ReadWait: metric(n, 2),
			Locks: kvserver.Locks{
				Shards: 4, ApplyWait: metric(n, 3), ApplyHold: metric(n, 4), ReadWait: metric(n, 5),
				ReadHold: metric(n, 6), TaskHold: kvserver.Latency{Count: n, MaxNS: 7},
			},
		}
	}
	var got lockUsage
	got.add(after(10), after(13))

	growth := after(3)
	want := lockUsage{Elapsed: 3, RaftGroups: 1, Locks: growth.Locks, Writes: growth.Commit, Reads: growth.ReadWait}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
