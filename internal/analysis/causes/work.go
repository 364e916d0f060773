package causes

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// activities returns the activities in the nodes' logs that overlap s and belong to the given root cause.
func (e *Evidence) activities(culprit string, s run.Span) (out []storeActivity) {
	for _, a := range e.loggedActivities() {
		if a.rootCause == culprit && a.Touches(s) {
			out = append(out, a)
		}
	}
	return out
}

// Recoveries returns the spans near s in which a node logged that it replayed its log or loaded its data. It leaves out
// a step during which another node was elected: a store logs that it is ready only after the wait for a leader.
func (e *Evidence) Recoveries(node string, s run.Span) []run.Span {
	if e == nil {
		return nil
	}
	isElsewhere := func(a storeActivity) bool { return a.node != node }
	return spansOf(slices.DeleteFunc(e.activities(run.CulpritRecovery, s), func(step storeActivity) bool {
		return isElsewhere(step) || slices.ContainsFunc(e.elections(step.Span), isElsewhere)
	}))
}

func spansOf(all []storeActivity) (spans []run.Span) {
	for _, a := range all {
		spans = append(spans, a.Span)
	}
	return spans
}

// findBackgroundWork finds work, such as a snapshot, during which requests were slow while they were fast at other
// times.
func (w *windowAnalysis) findBackgroundWork() *Trigger {
	// Work that ran mostly outside the window, such as a checkpoint that is spread over a long time, is not the cause.
	isOutside := func(a storeActivity) bool { return !a.Touches(w.Span) || a.Overlap(w.Widen(second)) < a.Length()/3 }
	work := slices.DeleteFunc(w.activities(run.CulpritBackground, w.Span), isOutside)
	confidence := confidenceLikely
	if confined, _ := w.isSlowdownConfinedTo(spansOf(work)); !confined {
		w.extendToOutages(work)
		work = append(work, slices.DeleteFunc(slices.Clone(w.stackActivities()), isOutside)...)
		confidence = confidencePossible // these times are not exact
	}
	confined, coversWindow := w.isSlowdownConfinedTo(spansOf(work))
	if !confined {
		return nil
	}

	// Replicas often do the same work at the same time, so prefer the node that serves the clients.
	t := w.newTrigger(run.CulpritBackground, busyStates)
	weight := func(a storeActivity) int64 {
		if a.node == t.Node {
			return 3 * a.Length()
		}
		return a.Length()
	}
	main := slices.MaxFunc(work, func(a, b storeActivity) int { return cmp.Compare(weight(a), weight(b)) })

	if w.isRoutine(main) {
		if coversWindow && len(work) > 2 {
			return nil // a slow resource has prolonged routine work
		}
		confidence = confidencePossible
	}

	t.Node = main.node
	t.Confidence = confidence
	t.AddsWork = true
	t.Evidence = []string{
		fmt.Sprintf("%s for %s from %s", main.name, quantity.Time(main.Length()), quantity.TimeOffset(main.Start)),
		main.evidenceText,
	}
	return t
}

// isRoutine reports whether a node logged the same kind of work in the baseline.
func (w *windowAnalysis) isRoutine(work storeActivity) bool {
	return slices.ContainsFunc(w.activities(run.CulpritBackground, w.Baseline), func(a storeActivity) bool {
		return a.workKind == work.workKind && a.node == work.node
	})
}

// extendToOutages gives rare work that the serving node logged in only one line, as Redis does for SAVE, the length of
// the outage around that line.
func (w *windowAnalysis) extendToOutages(work []storeActivity) {
	const maxRareWork = 10
	serving, _ := w.load.nodes.mostFrequent()
	for i, a := range work {
		if len(work) <= maxRareWork && a.Length() == 0 && a.node == cmp.Or(serving, w.Leader) && !w.isRoutine(a) {
			work[i].Span = w.clientOutageAround(a.End)
		}
	}
}

// findOOMKill finds a process that the kernel killed for lack of memory.
func (w *windowAnalysis) findOOMKill() *Trigger {
	for _, kill := range w.events().oomKills {
		if !w.Widen(second).Contains(kill.T) {
			continue
		}
		t := w.newTrigger(run.CulpritMemory, []run.State{run.Exited, run.OnMemory}, kill.Node+": "+kill.Text)
		t.Node = kill.Node
		if kill.T < w.Start+second {
			t.States = append(t.States, run.Unexplained)
		}
		return t
	}
	return nil
}

// findDiskError finds an I/O error that a node logged at the start of a slowdown. No metric counts failed file
// operations.
func (w *windowAnalysis) findDiskError() *Trigger {
	logged := w.activities(run.CulpritDisk, run.Span{Start: w.Start - second, End: w.onsetPeriod().End})
	if w.baselineLoad == nil || len(logged) == 0 {
		return nil
	}

	a := logged[0]
	states := []run.State{run.Exited}
	if w.Leader == "" || w.Leader == a.node { // requests do not wait for one follower
		states = append(states, run.Unexplained)
	}
	t := w.newTrigger(run.CulpritDisk, states, a.name+" at "+quantity.TimeOffset(a.Start), a.evidenceText)
	t.Node = a.node
	t.Confidence = confidencePossible
	t.Remedy = "free space on the data directory's disk, or replace the disk"
	t.Command = "df -h DATA_DIR; journalctl -k --grep 'I/O error'"
	return t
}

// minRecoveryTime is the duration below which a recovery counts as a normal part of a restart.
const minRecoveryTime = 300 * millisecond

// findRecovery finds a restarted node that replayed its log or loaded a snapshot while no request succeeded.
func (w *windowAnalysis) findRecovery() *Trigger {
	steps := w.activities(run.CulpritRecovery, w.Span)
	if len(steps) == 0 {
		return nil
	}
	main := slices.MaxFunc(steps, func(a, b storeActivity) int { return cmp.Compare(a.Length(), b.Length()) })
	outage := w.clientOutageAround(main.Start + main.Length()/2)

	var replay, until int64
	for _, a := range steps {
		if !a.ended && outage.End >= w.End {
			a.End = outage.End // the node was still recovering when the load ended
		}
		if a.node == main.node {
			replay += run.Span{Start: max(a.Start, until), End: a.End}.Overlap(outage)
			until = max(until, a.End)
		}
	}

	// Several restarts are a crash loop. If another node became the leader, clients waited for the failover.
	near := outage.Widen(second / 4)
	restarts := slices.DeleteFunc(slices.Clone(w.events().starts[main.node]), func(t int64) bool { return !near.Contains(t) })
	failedOver := slices.ContainsFunc(w.elections(near), func(a storeActivity) bool { return a.node != main.node })
	if replay < minRecoveryTime || len(restarts) != 1 || failedOver {
		return nil
	}

	text := fmt.Sprintf("log replay and loading took %s of an outage of %s",
		quantity.Time(replay), quantity.Time(outage.Length()))
	t := w.newTrigger(run.CulpritRecovery, append([]run.State{run.Exited}, busyStates...), text, main.evidenceText)
	t.Node = main.node
	t.Coverage = float64(replay) / float64(outage.Length())
	t.AddsWork = true
	return t
}

const (
	maxElections    = 100        // bounds the number of elections that are examined in one window
	maxShutdownTime = 2 * second // how long a leader may take to exit after handing over its leadership
)

// findElection finds leader changes that clients waited for. If the old leader lost its quorum or was shut down, the
// trigger is named after that, unless the elections kept failing after its restart.
func (w *windowAnalysis) findElection() *Trigger {
	won := w.elections(run.Span{Start: w.Start, End: w.End + second/4})
	if len(won) == 0 {
		return nil
	}
	var waits []run.Span
	for _, a := range won[:min(len(won), maxElections)] {
		waits = append(waits, w.clientOutageAround(a.End))
	}

	first := won[0]
	t := w.newTrigger(run.CulpritElection, nil, fmt.Sprintf("%s won the election at %s; no write succeeded for %s",
		first.node, quantity.TimeOffset(first.End), quantity.Time(waits[0].Length())))
	t.Node = cmp.Or(w.Leader, first.node)
	t.Confidence = confidencePossible
	t.AddsWork = true
	if len(won) > 1 {
		t.Evidence = append(t.Evidence, fmt.Sprintf("there were %d elections in all", len(won)))
	}
	if confined, _ := w.isSlowdownConfinedTo(waits); confined {
		t.States = []run.State{run.Unexplained}
	}

	isOnLeader := func(a storeActivity) bool { return a.node == t.Node }
	if slices.ContainsFunc(w.activities(run.CulpritNetwork, waits[0].Widen(second/4)), isOnLeader) {
		t.Culprit = run.CulpritNetwork
		t.Evidence[0] = t.Node + " logged a lost quorum, and " + t.Evidence[0]
	}
	shutdown := run.Span{Start: waits[0].Start, End: first.End + maxShutdownTime}
	exited := slices.ContainsFunc(w.events().exits[t.Node], shutdown.Contains)
	if exited && !w.isStuckAfterRestart(t.Node, run.Span{Start: waits[0].Start, End: first.End}) {
		t.Culprit = run.CulpritDown
		t.Evidence[0] = t.Node + " exited, and " + t.Evidence[0]
	}
	return t
}

// Limits of an ordinary failover, which may include a rejected candidate and a split vote.
const (
	maxFailedElections = 2 // of one node
	maxFailoverTime    = 10 * second
)

// isStuckAfterRestart reports whether the cluster stayed without a leader for longer than a failover explains, although
// the old leader was running again.
func (e *Evidence) isStuckAfterRestart(oldLeader string, leaderless run.Span) bool {
	restarts := slices.DeleteFunc(slices.Clone(e.events().starts[oldLeader]), func(t int64) bool {
		return !leaderless.Contains(t)
	})
	if len(restarts) == 0 {
		return false
	}

	sinceRestart := run.Span{Start: slices.Max(restarts), End: leaderless.End}
	failed := map[string]int{}
	mostFailed := 0
	for _, a := range e.activities(run.CulpritElection, sinceRestart) {
		if !a.ended {
			failed[a.node]++
			mostFailed = max(mostFailed, failed[a.node])
		}
	}
	return mostFailed > maxFailedElections || sinceRestart.Length() > maxFailoverTime
}

// elections returns the elections that ended in a period, from the logs and from the roles that the nodes reported.
func (e *Evidence) elections(near run.Span) []storeActivity {
	won := slices.DeleteFunc(e.activities(run.CulpritElection, near), func(a storeActivity) bool { return !a.ended })
	for _, reported := range e.events().leaderChanges {
		if near.Contains(reported.End) && !slices.ContainsFunc(won, func(a storeActivity) bool {
			return a.node == reported.node && a.Widen(second).Contains(reported.End)
		}) {
			won = append(won, reported)
		}
	}
	slices.SortFunc(won, func(a, b storeActivity) int { return cmp.Compare(a.End, b.End) })
	return won
}
