package causes

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// oneStall is a stall of one second in the middle of slowWindow.
var oneStall = msSpan(4500, 5500)

// stalledWritesEvidence is the line of evidence about the writes that are due during oneStall or within 200 ms of it.
const stalledWritesEvidence = "140 requests that were due meanwhile took 356ms on average"

// newStalledWindow returns a window in which 100 writes are due per second, and none succeeds during s.
func newStalledWindow(s run.Span, changes ...windowChange) *windowAnalysis {
	return newAnalysis(writesWithStalls(10, s), changes...)
}

// newWindowWithTwoStalls returns a window of 6 s that has oneStall and a second stall from 7 s to endMS.
func newWindowWithTwoStalls(endMS int64, changes ...windowChange) *windowAnalysis {
	q := newAnalysis(writesWithStalls(10, oneStall, msSpan(7000, endMS)))
	q.End = 10 * second
	return applyChanges(q.analyzeWindow(q.Window), changes...)
}

// activity returns work of the named kind whose end was logged. The times are in ms. If they are equal, the length of
// the work is unknown.
func activity(name, node string, from, to int64) storeActivity {
	a := storeActivity{
		Span: msSpan(from, to), node: node, evidenceText: "a log line", ended: true, lengthUnknown: from == to,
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

func withNodeStall(from, to int64) windowChange {
	return func(q *windowAnalysis) { q.events().stalls = append(q.events().stalls, msSpan(from, to)) }
}

// The work is the cause only if requests at other times were not slow.
func TestLoggedBackgroundWorkIsBlamedForSlowdown(t *testing.T) {
	detect := (*windowAnalysis).detectBackgroundWork
	snapshot := withLoggedSnapshot(4500, 5500)
	replica := withLoggedWork(activity("snapshot", "n2", 4500, 5500))
	checkSuspects(t, "a snapshot on two nodes", detect(newStalledWindow(oneStall, replica, snapshot)), &run.Suspect{
		Culprit: run.CulpritBackground, Node: "n1", Confidence: confidenceLikely, Onset: 45e8, End: 6e9,
		Share:    new(1.0),
		Evidence: []string{"snapshot for 1s from 4.5s", "a log line", stalledWritesEvidence},
	})
	unrelated := withLoggedWork(activity("snapshot", "n2", 1000, 1100), activity("vacuum", "n1", 1000, 1100))
	const likely, possible = "background n1 likely", "background n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"on a replica", newStalledWindow(oneStall, replica), "background n2 likely", ""},
		{
			"two tasks", newStalledWindow(oneStall, snapshot, withLoggedSnapshot(5800, 5900)), likely,
			"n1 ran 2 background tasks in this period",
		},
		{"after the stall", newStalledWindow(oneStall, withLoggedSnapshot(5500, 5900)), "", ""},
		{"a third within a second of the window", newStalledWindow(oneStall, withLoggedSnapshot(4500, 12_000)), likely, ""},
		{"mostly outside the window", newStalledWindow(oneStall, withLoggedSnapshot(4500, 12_010)), "", ""},
		{"it began in the baseline", newStalledWindow(oneStall, withLoggedSnapshot(3900, 5500)), likely, ""},
		{"it also ran in the baseline", newStalledWindow(oneStall, snapshot, withLoggedSnapshot(1000, 1100)), possible, ""},
		{"other work ran in the baseline", newStalledWindow(oneStall, snapshot, unrelated), likely, ""},
		{"some throttling", newStalledWindow(oneStall, snapshot, withSuspect(run.CulpritThrottling, 0.49)), likely, ""},
		{"mostly throttling", newStalledWindow(oneStall, snapshot, withSuspect(run.CulpritThrottling, 0.5)), possible, ""},
	})
	checkPrecedence(t, detect, newStalledWindow(oneStall, snapshot),
		overridingCauses{0.3: {outageCauses, {run.CulpritDownstream}}})
	if got := detect(newStalledWindow(oneStall, withLoggedSnapshot(3900, 5500))).Onset; got != slowWindow.Start {
		t.Errorf("work that began before the window has its onset at %d", got)
	}
}

func TestImpreciselyTimedBackgroundWorkGetsLowerConfidence(t *testing.T) {
	detect := (*windowAnalysis).detectBackgroundWork
	sampled := func(q *windowAnalysis) {
		q.stackActivities = func() []storeActivity {
			return []storeActivity{activity("vacuum", "n1", 3500, 3900), activity("vacuum", "n1", 4500, 5500)}
		}
	}
	checkSuspects(t, "stack samples", detect(newStalledWindow(oneStall, sampled)), &run.Suspect{
		Culprit: run.CulpritBackground, Node: "n1", Confidence: confidencePossible, Onset: 45e8, End: 6e9,
		Share:    new(1.0),
		Evidence: []string{"vacuum for 1s from 4.5s", "a log line", stalledWritesEvidence},
	})
	lines := func(n int) windowChange {
		return withLoggedWork(slices.Repeat([]storeActivity{activity("snapshot", "n1", 5500, 5500)}, n)...)
	}
	const possible = "background n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"one log line", newStalledWindow(oneStall, lines(1)), possible, "snapshot for 1s from 4.5s"},
		{"ten log lines", newStalledWindow(oneStall, lines(10), withLoggedSnapshot(5800, 5900)), possible, ""},
		{"eleven log lines", newStalledWindow(oneStall, lines(11)), "", ""},
		{"the same line in the baseline", newStalledWindow(oneStall, lines(1), withLoggedSnapshot(1000, 1000)), "", ""},
	})
	checkPrecedence(t, detect, newStalledWindow(oneStall, sampled),
		overridingCauses{0.3: {outageCauses, externalCauses, internalCauses, {run.CulpritNetwork}}})
}

// A slow resource can prolong routine work until that work covers the whole slowdown.
func TestSlowResourceRatherThanRoutineSnapshotsIsBlamedForSlowdown(t *testing.T) {
	detect := (*windowAnalysis).detectBackgroundWork
	once := withLoggedSnapshot(1000, 1100)
	again := withLoggedSnapshot(2000, 2100)
	// Work also affects the writes shortly after its end. If the second task ends at 5.45 s, it affects writes until
	// 5.6 s, so the tasks cover 80 % of the window.
	threeTasks := func(secondEnd int64) windowChange {
		return withLoggedWork(activity("snapshot", "n1", 4000, 4700), activity("snapshot", "n1", 4700, secondEnd),
			activity("snapshot", "n1", 5460, 5500))
	}
	disk := withSuspect(run.CulpritDisk, 1)
	const possible = "background n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"80 % of the window", newStalledWindow(oneStall, once, again, threeTasks(5450), disk), possible, ""},
		{"one run in the baseline", newStalledWindow(oneStall, once, threeTasks(5460), disk), possible, ""},
		{
			"two tasks",
			newStalledWindow(oneStall, once, again, withLoggedSnapshot(4000, 5000), withLoggedSnapshot(5000, 6000),
				disk), possible,
			"",
		},
	})
	checkPrecedence(t, detect, newStalledWindow(oneStall, once, again, threeTasks(5460)), overridingCauses{
		0.3: {outageCauses, {run.CulpritDownstream}},
		0.5: {deviceCauses, externalCauses, internalCauses},
	})
}

// Work on the node that serves the clients weighs three times as much as work on another node.
func TestBackgroundWorkIsBlamedMoreReadilyOnTheNodeThatServesClients(t *testing.T) {
	work := []storeActivity{activity("snapshot", "n1", 4500, 4510), activity("snapshot", "n2", 5500, 5510)}
	for latency, want := range map[int64]string{29: "n1", 31: "n2"} {
		q := newStalledWindow(oneStall)
		q.impact = impactOfLatencies(map[int64]int64{4500: 10, 5500: latency})
		if got := q.mostHarmfulActivity(work).node; got != want {
			t.Errorf("10 ms on n1 and %d ms on n2: %s, want %s", latency, got, want)
		}
	}
}

// The leader or a crashed node must have logged the error near the start of the slowdown.
func TestLoggedIOErrorIsReportedAsDiskFault(t *testing.T) {
	detect := (*windowAnalysis).detectDiskError
	ioError := func(node string, at int64) windowChange { return withLoggedWork(activity("I/O error", node, at, at)) }
	n2Crashed := func(q *windowAnalysis) {
		q.Suspects = []run.Suspect{{Culprit: run.CulpritDown, Node: "n2", Share: new(0.0)}}
	}
	checkSuspects(t, "a crash", detect(newStalledWindow(oneStall, ioError("n2", 4500), n2Crashed)), &run.Suspect{
		Culprit: run.CulpritDisk, Node: "n2", Confidence: confidencePossible, Onset: 4e9, End: 6e9, Share: new(1.0),
		Evidence: []string{"I/O error at 4.5s", "a log line"},
		Remedy:   "free space on the data directory's disk, or replace the disk",
		Command:  "df -h DATA_DIR; journalctl -k --grep 'I/O error'",
	})
	checkDetections(t, detect, []detectionCase{
		{"a second before the window", newStalledWindow(oneStall, ioError("n1", 3000)), "disk n1 possible", ""},
		{"earlier", newStalledWindow(oneStall, ioError("n1", 2999)), "", ""},
		{"after the onset", newStalledWindow(oneStall, ioError("n1", 5001)), "", ""},
		{"on a follower", newStalledWindow(oneStall, ioError("n2", 4500)), "", ""},
		{"another node crashed", newStalledWindow(oneStall, ioError("n1", 4500), n2Crashed), "", ""},
		{"no baseline", newStalledWindow(oneStall, ioError("n1", 4500), withoutBaseline), "", ""},
	})
	notDown := slices.DeleteFunc(slices.Clone(run.Culprits), func(c string) bool { return c == run.CulpritDown })
	checkPrecedence(t, detect, newStalledWindow(oneStall, ioError("n1", 4500)), overridingCauses{0.3: {notDown}})
}

func withLogReplay(from, to int64) windowChange {
	return withLoggedWork(activity("recovery", "n1", from, to))
}

func withNodeStart(ms int64) windowChange {
	return func(q *windowAnalysis) { q.events().starts["n1"] = append(q.events().starts["n1"], ms*millisecond) }
}

// The replay must take up much of the outage, and the node must not have restarted more than once.
func TestSlowLogReplayIsBlamedForOutage(t *testing.T) {
	detect := (*windowAnalysis).detectRecovery
	replay := withLogReplay(4750, 5500)
	want := &run.Suspect{
		Culprit: run.CulpritRecovery, Node: "n1", Confidence: confidenceLikely, Onset: 475e7, End: 6e9,
		Share:    new(0.75),
		Evidence: []string{"log replay and loading took 750ms of an outage of 1s", "a log line", stalledWritesEvidence},
	}
	checkSuspects(t, "no downtime", detect(newStalledWindow(oneStall, replay)), want)
	want.Evidence = append(want.Evidence, "n1 had been down for 200ms")
	restarted := newStalledWindow(oneStall, replay, withNodeStall(4400, 4700), withNodeStall(4700, 4700))
	checkSuspects(t, "a restart", detect(restarted), want)

	unfinished := activity("recovery", "n1", 4700, 4700)
	unfinished.ended = false
	down := withSuspect(run.CulpritDown, 1)
	const likely, took = "recovery n1 likely", "log replay and loading took "
	checkDetections(t, detect, []detectionCase{
		{"two fifths of the outage", newStalledWindow(oneStall, withLogReplay(5100, 5500)), likely, ""},
		{"less of the outage", newStalledWindow(oneStall, withLogReplay(5101, 5500)), "", ""},
		{"300 ms", newStalledWindow(msSpan(5000, 5500), withLogReplay(5200, 5500)), likely, ""},
		{"under 300 ms", newStalledWindow(msSpan(5000, 5500), withLogReplay(5201, 5500)), "", ""},
		{"as long as the downtime", newStalledWindow(oneStall, replay, withNodeStall(4500, 5250)), likely, ""},
		{"shorter than the downtime", newStalledWindow(oneStall, replay, withNodeStall(4500, 5251)), "", ""},
		{
			"overlapping steps",
			newStalledWindow(oneStall, withLogReplay(4700, 5300), withLogReplay(4800, 4900), withLogReplay(5000, 5500)),
			likely, took + "800ms of an outage of 1s",
		},
		{
			"another node's shorter recovery",
			newStalledWindow(oneStall, withLoggedWork(activity("recovery", "n2", 4500, 4600)), replay),
			likely, took + "750ms of an outage of 1s",
		},
		{
			"it began long before the outage", newStalledWindow(oneStall, withLogReplay(3500, 5500)), likely,
			took + "1s of an outage of 1s",
		},
		{
			"it ended long after the outage", newStalledWindow(oneStall, withLogReplay(4500, 6500)), likely,
			took + "1s of an outage of 1s",
		},
		{"a start 250 ms before the outage", newStalledWindow(oneStall, replay, withNodeStart(4250), down), likely, ""},
		{"an earlier start", newStalledWindow(oneStall, replay, withNodeStart(4249), down), "", ""},
		{"a crash loop", newStalledWindow(oneStall, replay, withNodeStart(4600), withNodeStart(4700)), "", ""},
		{"half of the added latency", newWindowWithTwoStalls(8000, replay), likely, ""},
		{"less of the added latency", newWindowWithTwoStalls(8010, replay), "", ""},
		{
			"unfinished when the window ends", newStalledWindow(msSpan(4500, 6000), withLogReplay(4500, 4600),
				withLoggedWork(unfinished)),
			likely, took + "1.4s of an outage of 1.5s",
		},
		{"unfinished, but the outage ends", newStalledWindow(msSpan(4500, 5990), withLoggedWork(unfinished)), "", ""},
		{"unfinished because of a restart", newStalledWindow(msSpan(4500, 6000), withLoggedWork(unfinished), withNodeStart(5000)), "", ""},
		{"finished, but the outage lasts", newStalledWindow(msSpan(4500, 6000), withLogReplay(4600, 4700)), "", ""},
	})
}

func TestLogReplayIsNotBlamedForAnOutageEndedByFailover(t *testing.T) {
	// From the end of the stall, the given node replies. From 5.75 s, n1 replies again.
	servedBy := func(node string, changes ...windowChange) *windowAnalysis {
		ops := writesWithStalls(10, oneStall)
		for i, op := range ops {
			if msSpan(5500, 5750).Contains(op.Return) {
				ops[i].Node = node
			}
		}
		return newAnalysis(ops, changes...)
	}
	replay := withLogReplay(4750, 5500)
	const likely = "recovery n1 likely"
	checkDetections(t, (*windowAnalysis).detectRecovery, []detectionCase{
		{"n2 serves once n1 has recovered", servedBy("n2", replay), likely, ""},
		{"the same, with a later recovery", servedBy("n2", replay, withLogReplay(5800, 5900)), likely, ""},
		{"n2 serves while n1 recovers", servedBy("n2", withLogReplay(4750, 5501)), "", ""},
		{"n2 is elected", servedBy("n2", replay, withElections("n2", 5749)), "", ""},
		{"n2 is elected later", servedBy("n2", replay, withElections("n2", 5750)), likely, ""},
		{"n1 is elected", servedBy("n2", replay, withElections("n1", 5500)), likely, ""},
		{"n2 is elected, but n1 serves", servedBy("n1", replay, withElections("n2", 5500)), likely, ""},
		{"n2 is elected, but no node is known to serve", servedBy("", replay, withElections("n2", 5500)), likely, ""},
	})
}

// The election is the cause only if no node failed.
func TestElectionIsBlamedForStalledWrites(t *testing.T) {
	detect := (*windowAnalysis).detectElection
	elected := withElections("n2", 5500)
	const waited = "n2 became leader at 5.5s; no write succeeded for 1s"
	const noneDown = "no node was down or stopped at that time"
	want := &run.Suspect{
		Culprit: run.CulpritElection, Node: "n1", Confidence: confidencePossible, Onset: 45e8, End: 6e9,
		Share:    new(1.0),
		Evidence: []string{waited, noneDown},
	}
	checkSuspects(t, "reported", detect(newStalledWindow(oneStall, elected)), want)
	want.Evidence = []string{waited, noneDown, "a log line"}
	checkSuspects(t, "logged",
		detect(newStalledWindow(oneStall, withLoggedWork(activity("election", "n2", 5000, 5500)))), want)
	lostQuorum := func(node string, at int64) windowChange { return withLoggedWork(activity("lost quorum", node, at, at)) }
	want.Culprit = run.CulpritNetwork
	want.Evidence = []string{"lost quorum, and then an election", "a log line", waited}
	cutOff := newStalledWindow(oneStall, elected, lostQuorum("n1", 4250), lostQuorum("n1", 4600))
	checkSuspects(t, "a lost quorum", detect(cutOff), want)

	handover := msSpan(5100, 5500)
	exited := func(at int64) windowChange {
		return func(q *windowAnalysis) { q.events().exits["n1"] = []int64{at * millisecond} }
	}
	disk := withSuspect(run.CulpritDisk, 1)
	twice := func(q *windowAnalysis) { applyChanges(q, withElections("n3", 5000), elected) }
	const election = "election n1 possible"
	checkDetections(t, detect, []detectionCase{
		{"no election", newStalledWindow(oneStall), "", ""},
		{
			"an unknown old leader", newStalledWindow(oneStall, elected, func(q *windowAnalysis) { q.Leader = "" }),
			"election n2 possible", "",
		},
		{"just after the window", newStalledWindow(msSpan(5000, 6200), withElections("n2", 6249)), election, ""},
		{"250 ms after the window", newStalledWindow(msSpan(5000, 6200), withElections("n2", 6250)), "", ""},
		{"a node stalled 250 ms earlier", newStalledWindow(oneStall, elected, withNodeStall(4000, 4250)), "", ""},
		{"a node stalled before that", newStalledWindow(oneStall, elected, withNodeStall(4000, 4249)), election, ""},
		{"another stall is longer", newWindowWithTwoStalls(9000, elected), "", ""},
		{
			"two stalls", newWindowWithTwoStalls(7500, withElections("n2", 5500, 7500)), election,
			"2 elections from 5.5s on; no write succeeded for 1.5s",
		},
		{"two in one stall", newStalledWindow(oneStall, twice), election, "2 elections from 5s on; no write succeeded for 1s"},
		{"a slow disk, and over 400 ms", newStalledWindow(msSpan(5090, 5500), elected, disk), "", ""},
		{"a slow disk, and a short second stall", newWindowWithTwoStalls(7100, withElections("n2", 5500, 7100), disk), "", ""},
		{
			"three elections without a baseline",
			newStalledWindow(oneStall, twice, withElections("n4", 5200), withoutBaseline, disk), election, "",
		},
		{"two elections without a baseline", newStalledWindow(oneStall, twice, withoutBaseline, disk), "", ""},
		{"three elections after a baseline", newStalledWindow(oneStall, twice, withElections("n4", 5200), disk), "", ""},
		{"a quorum was lost earlier", newStalledWindow(oneStall, elected, lostQuorum("n1", 4249)), election, ""},
		{"a follower lost its quorum", newStalledWindow(oneStall, elected, lostQuorum("n3", 4600)), election, ""},
		{"a lost quorum during a handover", newStalledWindow(handover, elected, lostQuorum("n1", 5200)), election, ""},
		{
			"an exit after a handover", newStalledWindow(handover, elected, exited(7499)), "down n1 possible",
			"n1 handed over, and exited at 7.499s",
		},
		{"an exit 2 s after a handover", newStalledWindow(handover, elected, exited(7500)), election, ""},
		{"an exit after a long election", newStalledWindow(oneStall, elected, exited(6000)), election, ""},
	})
	if got := detect(newStalledWindow(msSpan(3500, 5500), elected)).Onset; got != slowWindow.Start {
		t.Errorf("an election that began before the window has its onset at %d", got)
	}
}

// This does not apply if the old leader handed over its leadership.
func TestSlowDeviceRatherThanElectionIsBlamedForStalledWrites(t *testing.T) {
	detect := (*windowAnalysis).detectElection
	elected := withElections("n2", 5500)
	overrides := overridingCauses{0: {outageCauses}, 0.3: {externalCauses, internalCauses}}
	checkPrecedence(t, detect, newStalledWindow(msSpan(5100, 5500), elected), overrides)
	overrides[0.1] = [][]string{deviceCauses, {run.CulpritCPU}}
	checkPrecedence(t, detect, newStalledWindow(oneStall, elected), overrides)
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

func TestDiagnosisOfNodeOutageMentionsTheElectionOfANewLeader(t *testing.T) {
	down := withSuspect(run.CulpritDown, 0)
	stalled := withNodeStall(4500, 5000)
	for _, tt := range []struct {
		name string
		q    *windowAnalysis
		want []string
	}{
		{
			"a failover", newStalledWindow(oneStall, down, stalled, withElections("n2", 5500)),
			[]string{"n2 won the election at 5.5s; no write succeeded for 1s"},
		},
		{"the same node wins", newStalledWindow(oneStall, down, stalled, withElections("n1", 5500)), nil},
		{"no node stalled", newStalledWindow(oneStall, down, withElections("n2", 5500)), nil},
		{"a slow disk", newStalledWindow(oneStall, withSuspect(run.CulpritDisk, 1), stalled, withElections("n2", 5500)), nil},
	} {
		got := tt.q.suspectsWithFailoverEvidence()[0].Evidence
		if !slices.Equal(got, tt.want) || tt.q.Suspects[0].Evidence != nil {
			t.Errorf("%s: %q, want %q and the caller's suspects unchanged", tt.name, got, tt.want)
		}
	}
}

// A handover is a short period in which several writes wait for a new leader.
func TestOnlyABriefWriteStallAtALeaderChangeCountsAsAHandover(t *testing.T) {
	// oneWriteWaits returns writes that pause for 300 ms. During the pause, a single write fails after the given
	// latency.
	oneWriteWaits := func(latency int64) []history.Op {
		inPause := func(op history.Op) bool { return msSpan(5001, 5300).Contains(op.Return) }
		ops := slices.DeleteFunc(writesWithStalls(10), inPause)
		return append(ops, opAt(history.Put, 5010, 5010, 5010+latency, failedWith("no"))...)
	}
	for _, tt := range []struct {
		name  string
		ops   []history.Op
		stall run.Span
		found bool
	}{
		{"40 ms", writesWithStalls(2, msSpan(5000, 5040)), msSpan(5000, 5040), false},
		{"42 ms", writesWithStalls(2, msSpan(5000, 5042)), msSpan(5000, 5042), true},
		{"800 ms", writesWithStalls(10, msSpan(5000, 5800)), msSpan(5000, 5800), true},
		{"810 ms", writesWithStalls(10, msSpan(5000, 5810)), msSpan(5000, 5810), false},
		{"four writes", writesWithStalls(50, msSpan(5000, 5200)), msSpan(5000, 5200), false},
		{"five writes", writesWithStalls(50, msSpan(5000, 5250)), msSpan(5000, 5250), true},
		{"in the first second", writesWithStalls(10, msSpan(700, 990)), msSpan(700, 990), false},
		{"a write is delayed by a third of the gap", oneWriteWaits(102), msSpan(5000, 5300), false},
		{"a write is delayed by more", oneWriteWaits(103), msSpan(5000, 5300), true},
	} {
		var want []run.Span
		if tt.found {
			want = []run.Span{tt.stall}
		}
		end := tt.stall.End / millisecond
		got := newAnalysis(tt.ops, withElections("n2", end-2), withElections("n3", end)).LeaderHandovers()
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", tt.name, got, want)
		}
	}
}
