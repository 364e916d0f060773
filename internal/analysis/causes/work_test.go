package causes

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// newStalledWindow returns a window in which 100 writes are due per second, and none succeeds during s.
func newStalledWindow(s run.Span, changes ...windowChange) *windowAnalysis {
	return newAnalysis(writesWithStalls(10, s), changes...)
}

// stalled returns a window with a stall from 4.5 s to 5.5 s.
func stalled(changes ...windowChange) *windowAnalysis {
	return newStalledWindow(msSpan(4500, 5500), changes...)
}

func withLogLine(name, node string, ms int64) windowChange {
	return withLoggedWork(activity(name, node, ms, ms))
}

// activity returns work of the named kind whose end was logged. The times are in ms. If they are equal, the length of
// the work is unknown.
func activity(name, node string, from, to int64) storeActivity {
	a := storeActivity{
		Span: msSpan(from, to), node: node, evidenceText: "a log line", ended: true,
	}
	for _, kinds := range [][]workKind{workKinds, failureKinds} {
		if i := slices.IndexFunc(kinds, func(k workKind) bool { return k.name == name }); i >= 0 {
			a.workKind = &kinds[i]
		}
	}
	return a
}

func withLoggedWork(activities ...storeActivity) windowChange {
	return func(q *windowAnalysis) {
		all := slices.Concat(q.loggedActivities(), activities)
		q.loggedActivities = func() []storeActivity { return all }
	}
}

func withLoggedSnapshot(from, to int64) windowChange {
	return withLoggedWork(activity("snapshot", "n1", from, to))
}

func withElections(node string, timesMS ...int64) windowChange {
	return func(q *windowAnalysis) {
		for _, at := range timesMS {
			q.events().leaderChanges = append(q.events().leaderChanges, storeActivity{Span: msSpan(at, at), node: node})
		}
	}
}

func withLogReplay(from, to int64) windowChange {
	return withLoggedWork(activity("recovery", "n1", from, to))
}

func withNodeStart(ms int64) windowChange {
	return func(q *windowAnalysis) { q.events().starts["n1"] = append(q.events().starts["n1"], ms*millisecond) }
}

func TestElectionSeenInBothNodeLogAndRunEventsCountsOnce(t *testing.T) {
	lost := activity("election", "n3", 4100, 4100)
	lost.ended = false
	q := newAnalysis(nil, withLoggedWork(lost, activity("election", "n2", 4500, 4600)),
		withElections("n2", 3999, 5599, 5600), withElections("n3", 4400))
	want := []run.Span{msSpan(4400, 4400), msSpan(4500, 4600), msSpan(5600, 5600)}
	if got := spansOf(q.elections(slowWindow)); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestBackgroundWorkIsATriggerIfItCoincidesWithSlowRequests(t *testing.T) {
	snapshot, routine, always := withLoggedSnapshot(4500, 5500), withLoggedSnapshot(1000, 1100), withLoggedSnapshot(4000, 6000)
	replica := withLoggedWork(activity("snapshot", "n2", 4400, 5600))
	sampled := func(q *windowAnalysis) {
		q.stackActivities = func() []storeActivity {
			return []storeActivity{activity("vacuum", "n1", 2500, 3900), activity("vacuum", "n1", 4500, 5500)}
		}
	}
	lines := slices.Repeat([]windowChange{withLogLine("snapshot", "n1", 5500)}, 11)
	const likely, possible = "background n1 likely", "background n1 possible"
	checkTriggers(t, []triggerCase{
		{
			"on two nodes", stalled(replica, snapshot), likely,
			"snapshot for 1s from 4.5s; a log line; 10 states, coverage 1, work true",
		},
		{"on a replica", stalled(replica), "background n2 likely", ""},
		{"after the stall", stalled(withLoggedSnapshot(5500, 5900)), "", ""},
		{"a third near the window", stalled(withLoggedSnapshot(4500, 12_000)), likely, ""},
		{"mostly outside the window", stalled(withLoggedSnapshot(4500, 12_010)), "", ""},
		{
			"routine work", stalled(snapshot, snapshot, snapshot, routine, func(q *windowAnalysis) { q.End = 9e9 }), possible,
			"",
		},
		{"routine work fills the window twice", stalled(always, always, routine), possible, ""},
		{"and three times", stalled(always, always, always, routine), "", ""},
		{
			"other routine work", stalled(snapshot, withLogLine("snapshot", "n2", 9), withLogLine("vacuum", "n1", 9)), likely,
			"",
		},
		{"stack samples", stalled(sampled), possible, "vacuum for 1s from 4.5s"},
		{"only ends are logged", stalled(lines[:10]...), possible, "snapshot for 1s from 4.5s"},
		{"too many ends", stalled(lines...), "", ""},
		{"a routine end", stalled(lines[0], routine), "", ""},
		{"a replica's end", stalled(withLogLine("snapshot", "n2", 5500)), "", ""},
	}, run.CulpritBackground)
}

func TestOOMKillNearTheWindowIsATrigger(t *testing.T) {
	killed := func(ms int64) windowChange {
		return func(q *windowAnalysis) {
			q.events().oomKills = []run.Event{{Node: "n3"}, {T: ms * millisecond, Node: "n2", Text: "killed"}}
		}
	}
	const memory = "memory n2 likely"
	checkTriggers(t, []triggerCase{
		{"too early", stalled(killed(2999)), "", ""},
		{"a second before", stalled(killed(3000)), memory, ""},
		{"in the first second", stalled(killed(4999)), memory, "n2: killed; 3 states"},
		{"later", stalled(killed(5000)), memory, "2 states"},
		{"an empty window", stalled(killed(4000), func(q *windowAnalysis) { q.End = q.Start }), "", ""},
	}, run.CulpritMemory)
}

func TestIOErrorAtTheOnsetIsATrigger(t *testing.T) {
	const ioError = "I/O error"
	checkTriggers(t, []triggerCase{
		{
			"a second before", stalled(withLogLine(ioError, "n1", 3000)), "disk n1 possible",
			"at 3s; a log line; 2 states",
		},
		{"earlier", stalled(withLogLine(ioError, "n1", 2999)), "", ""},
		{"after the onset", stalled(withLogLine(ioError, "n1", 5001)), "", ""},
		{"on a follower", stalled(withLogLine(ioError, "n2", 4500)), "disk n2 possible", "; 1 states"},
		{"no baseline", stalled(withLogLine(ioError, "n1", 4500), withoutBaseline), "", ""},
	}, run.CulpritDisk)
}

func TestLogReplayAfterOneRestartCoversItsPartOfTheOutage(t *testing.T) {
	start, replay := withNodeStart(4250), withLogReplay(4750, 5500)
	unfinished := activity("recovery", "n1", 4700, 4700)
	unfinished.ended = false
	const likely = "recovery n1 likely"
	checkTriggers(t, []triggerCase{
		{
			"a restart", stalled(start, replay), likely,
			"750ms of an outage of 1s; a log line; 11 states, coverage 0.75, work true",
		},
		{"300 ms", stalled(start, withLogReplay(5200, 5500)), likely, ""},
		{"less", stalled(start, withLogReplay(5201, 5500)), "", ""},
		{"overlapping steps", stalled(start, withLogReplay(4700, 5300), replay), likely, "800ms"},
		{
			"another node's step", stalled(start, withLoggedWork(activity("recovery", "n2", 4500, 4600)), replay), likely,
			"750ms",
		},
		{"longer than the outage", stalled(start, withLogReplay(3500, 6500)), likely, "took 1s"},
		{"an earlier start", stalled(withNodeStart(4249), replay), "", ""},
		{"a crash loop", stalled(start, withNodeStart(4700), replay), "", ""},
		{"a failover", stalled(start, replay, withElections("n2", 5500)), "", ""},
		{"the same leader", stalled(start, replay, withElections("n1", 5500)), likely, ""},
		{
			"unfinished at the end", newStalledWindow(msSpan(4500, 6000), start, withLoggedWork(unfinished)), likely,
			"1.3s",
		},
		{"unfinished, but the outage ends", stalled(start, withLoggedWork(unfinished)), "", ""},
	}, run.CulpritRecovery)
}

func TestElectionIsNamedAfterWhatHappenedToTheOldLeader(t *testing.T) {
	elected := withElections("n2", 5500)
	exited := func(ms int64) windowChange {
		return func(q *windowAnalysis) { q.events().exits["n1"] = []int64{ms * millisecond} }
	}
	failed := func(times int) windowChange {
		lost := activity("election", "n3", 5000, 5000)
		lost.ended = false
		return withLoggedWork(slices.Repeat([]storeActivity{lost}, times)...)
	}
	restarted := func(q *windowAnalysis) { q.events().starts["n1"] = []int64{4800 * millisecond} }
	const election = "election n1 possible"
	checkTriggers(t, []triggerCase{
		{
			"one", stalled(elected), election,
			"n2 won the election at 5.5s; no write succeeded for 1s; 1 states, coverage 1, work true",
		},
		{"two", stalled(elected, withElections("n3", 5000)), election, "2 elections in all"},
		{
			"an unknown old leader", stalled(elected, func(q *windowAnalysis) { q.Leader = "" }), "election n2 possible",
			"",
		},
		{"no client waited", stalled(withElections("n2", 6249)), election, "; 0 states"},
		{"after the window", stalled(withElections("n2", 6250)), "", ""},
		{
			"a lost quorum", stalled(elected, withLogLine("lost quorum", "n1", 4250)), "network n1 possible",
			"lost quorum, and n2",
		},
		{"an earlier one", stalled(elected, withLogLine("lost quorum", "n1", 4249)), election, ""},
		{"a follower's", stalled(elected, withLogLine("lost quorum", "n3", 4600)), election, ""},
		{"a shutdown", stalled(elected, exited(7499)), "down n1 possible", "n1 exited, and n2"},
		{"a split vote after a restart", stalled(elected, exited(4500), restarted, failed(2)), "down n1 possible", ""},
		{"failing elections after a restart", stalled(elected, exited(4500), restarted, failed(3)), election, ""},
		{"failing elections without a restart", stalled(elected, exited(4500), failed(3)), "down n1 possible", ""},
		{"a later exit", stalled(elected, exited(7500)), election, ""},
	}, run.CulpritElection, run.CulpritNetwork, run.CulpritDown)
}

func TestRecoveriesLeaveOutTheWaitForAnotherLeader(t *testing.T) {
	for winner, want := range map[string]int{"n1": 1, "n2": 0} {
		logs := withLoggedWork(activity("recovery", "n1", 4500, 5500), activity("recovery", "n3", 4500, 5500))
		q := newAnalysis(nil, logs, withElections(winner, 5000))
		if got := q.Recoveries("n1", slowWindow); len(got) != want {
			t.Errorf("%s was elected: got %v, want %d spans", winner, got, want)
		}
	}
}
