package causes

import (
	"cmp"
	"fmt"
	"math"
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

func spansOf(all []storeActivity) (spans []run.Span) {
	for _, a := range all {
		spans = append(spans, a.Span)
	}
	return spans
}

// detectBackgroundWork finds background work, such as a snapshot, that caused the slowdown. The work must have begun
// before the slow requests were due, and requests at other times in the window must not have been slow. Work that only
// coincides with a slowdown fails one of these tests.
func (w *windowAnalysis) detectBackgroundWork() *run.Suspect {
	if w.topSuspectIsIn(0.3, outageCauses, []string{run.CulpritDownstream}) {
		return nil
	}
	// Work that ran mostly outside the window, such as a checkpoint that is spread over a long time, is not the cause.
	outsideWindow := func(a storeActivity) bool { return !a.Touches(w.Span) || a.Overlap(w.Widen(second)) < a.Length()/3 }
	work := slices.DeleteFunc(w.activities(run.CulpritBackground, w.Span), outsideWindow)
	timed := slices.DeleteFunc(slices.Clone(work), func(a storeActivity) bool { return a.lengthUnknown })
	confidence := confidenceLikely
	if !w.isSlowdownConfinedTo(w.impact.affectedBy(spansOf(timed))) {
		// Fall back to less precise evidence. Stack samples give the time of the work only to the second. For work with
		// a single log line, the stall around that line is taken as its duration.
		if w.topSuspectIsIn(0.3, externalCauses, internalCauses, []string{run.CulpritNetwork}) {
			return nil
		}
		if len(work)-len(timed) <= minSampleOps {
			for _, a := range work {
				if a.lengthUnknown && w.countInBaseline(a) == 0 && !w.topSuspectIsOnOtherNode(a.node) {
					a.Span = w.clientOutageAround(a.Start)
					timed = append(timed, a)
				}
			}
		}
		timed = append(timed, slices.DeleteFunc(slices.Clone(w.stackActivities()), outsideWindow)...)
		confidence = confidencePossible
	}
	affected := w.impact.affectedBy(spansOf(timed))
	if !w.isSlowdownConfinedTo(affected) {
		return nil
	}
	main := w.mostHarmfulActivity(timed)
	if baselineRuns := w.countInBaseline(main); baselineRuns > 0 || w.topSuspectIsIn(0.5, externalCauses) {
		// A slow resource can prolong routine work until it covers the whole window. The resource is then the cause.
		covers := affected.ops > 0.8*w.impact.total.ops
		if covers && baselineRuns > 1 && len(timed) > 2 &&
			w.topSuspectIsIn(0.5, deviceCauses, externalCauses, internalCauses) {
			return nil
		}
		confidence = confidencePossible
	}
	s := w.newActivitySuspect(main, confidence, affected)
	s.Evidence[0] = main.name + " " + s.Evidence[0]
	if n := len(slices.DeleteFunc(timed, func(a storeActivity) bool { return a.node != main.node })); n > 1 {
		s.Evidence = append(s.Evidence, fmt.Sprintf("%s ran %d background tasks in this period", main.node, n))
	}
	return s
}

// countInBaseline returns how often the same kind of work ran on the same node in the baseline.
func (w *windowAnalysis) countInBaseline(a storeActivity) (n int) {
	for _, b := range w.Baseline {
		for _, other := range w.activities(a.rootCause, b) {
			if other.workKind == a.workKind && other.node == a.node && !other.Touches(w.Span) {
				n++
			}
		}
	}
	return n
}

// mostHarmfulActivity returns the activity that added the most latency. Replicas often do the same work at the same
// time, so it favors the node that serves the clients.
func (w *windowAnalysis) mostHarmfulActivity(all []storeActivity) storeActivity {
	serving, _ := w.load.nodes.mostFrequent()
	harm := func(a storeActivity) float64 {
		excess := w.impact.affectedBy([]run.Span{a.Span}).excessLatency
		if a.node == serving {
			return 3 * excess
		}
		return excess
	}
	return slices.MaxFunc(all, func(a, b storeActivity) int { return cmp.Compare(harm(a), harm(b)) })
}

// newActivitySuspect returns the suspect for an activity. The first line of its evidence gives the activity's duration
// and start.
func (w *windowAnalysis) newActivitySuspect(a storeActivity, confidence float64, affected impactSum) *run.Suspect {
	s := w.newSuspect(a.rootCause, confidence, w.latencyShareOf(affected),
		fmt.Sprintf("for %s from %s", quantity.Time(a.Length()), quantity.TimeOffset(a.Start)),
		a.evidenceText,
		fmt.Sprintf("%.0f requests that were due meanwhile took %s on average",
			affected.ops, quantity.Time(int64(affected.latency/max(affected.ops, 1)))))
	s.Node = a.node
	s.Onset = min(max(a.Start, w.Start), w.End)
	return s
}

// detectDiskError finds an I/O error that a node logged at the start of a slowdown. No metric counts failed file
// operations, so the resource diagnosis sees only the crash or the election that follows.
func (w *windowAnalysis) detectDiskError() *run.Suspect {
	crashed := w.topSuspectIsIn(0, []string{run.CulpritDown})
	if w.baselineLoad == nil || (!crashed && w.topSuspectIsIn(0.3, run.Culprits)) {
		return nil
	}
	for _, a := range w.activities(run.CulpritDisk, run.Span{Start: w.Start - second, End: w.onsetPeriod().End}) {
		if (crashed && a.node == w.Suspects[0].Node) || (!crashed && a.node == w.Leader) {
			s := w.newSuspect(a.rootCause, confidencePossible, w.latencyShareOfLoad(),
				a.name+" at "+quantity.TimeOffset(a.Start), a.evidenceText)
			s.Node = a.node
			s.Remedy = "free space on the data directory's disk, or replace the disk"
			s.Command = "df -h DATA_DIR; journalctl -k --grep 'I/O error'"
			return s
		}
	}
	return nil
}

// minRecoveryTime is the duration below which a recovery counts as a normal part of a restart.
const minRecoveryTime = 300 * millisecond

// detectRecovery finds a node that kept clients waiting while it replayed its log or loaded a snapshot, for longer than
// the node had been down.
func (w *windowAnalysis) detectRecovery() *run.Suspect {
	all := w.activities(run.CulpritRecovery, w.Span)
	if len(all) == 0 {
		return nil
	}
	if last := &all[len(all)-1]; !last.ended {
		if outage := w.clientOutageAround(last.Start); outage.End >= w.End &&
			w.countNodeStarts(last.node, run.Span{Start: last.Start, End: outage.End}) == 0 {
			last.End = outage.End // the node was still recovering when the load ended
		}
	}
	main := slices.MaxFunc(all, func(a, b storeActivity) int { return cmp.Compare(a.Length(), b.Length()) })
	outage := w.clientOutageAround(main.Start + main.Length()/2)
	all = slices.DeleteFunc(all, func(a storeActivity) bool { return a.node != main.node || !a.Touches(outage) })
	var replay, down, until int64
	for _, a := range all {
		replay += run.Span{Start: max(a.Start, until), End: a.End}.Overlap(outage)
		until = max(until, a.End)
	}
	for _, s := range w.events().stalls {
		down = max(down, s.Overlap(outage))
	}
	// If the node did not restart, it is a new leader that applies its log, and a slow disk or link is the better
	// explanation. If it restarted several times, it is in a crash loop, which counts as downtime.
	starts := w.countNodeStarts(main.node, outage.Widen(second/4))
	if replay < max(minRecoveryTime, down, outage.Length()*2/5) || starts > 1 || (starts == 0 && len(w.Suspects) > 0) {
		return nil
	}
	// If another node ended the outage, clients waited for a failover.
	failover := func(a storeActivity) bool { return a.node != main.node && outage.Widen(second/4).Contains(a.End) }
	if next, _ := w.measureLoad(run.Span{
		Start: outage.End,
		End:   outage.End + second/4,
	}).nodes.mostFrequent(); next != "" &&
		next != main.node &&
		(outage.End < until || slices.ContainsFunc(w.events().leaderChanges, failover)) {
		return nil
	}
	affected := w.impact.affectedBy([]run.Span{outage})
	if w.latencyShareOf(affected) < 0.5 {
		return nil
	}
	s := w.newActivitySuspect(main, confidenceLikely, affected)
	*s.Share *= float64(replay) / float64(outage.Length())
	s.Evidence[0] = fmt.Sprintf("log replay and loading took %s of an outage of %s",
		quantity.Time(replay), quantity.Time(outage.Length()))
	if down > 0 {
		s.Evidence = append(s.Evidence, fmt.Sprintf("%s had been down for %s", main.node, quantity.Time(down)))
	}
	return s
}

// countNodeStarts counts the starts of a node's process in a period.
func (e *Evidence) countNodeStarts(node string, s run.Span) (n int) {
	for _, t := range e.events().starts[node] {
		if s.Contains(t) {
			n++
		}
	}
	return n
}

// maxHandoverTime is the longest time without a leader that counts as a voluntary transfer of leadership. Typical
// failure detectors need longer than this to notice a failed leader.
const maxHandoverTime = 400 * millisecond

// maxShutdownTime is how long a leader may take to exit after handing over its leadership.
const maxShutdownTime = 2 * second

// detectElection finds leader changes that clients waited for. An election that follows the leader's crash, stall or
// slow resource is attributed to that cause. If the leader logged a lost quorum first, the network is blamed.
func (w *windowAnalysis) detectElection() *run.Suspect {
	won := w.elections(run.Span{Start: w.Start, End: w.End + second/4})
	if len(won) == 0 || w.topSuspectIsIn(0, outageCauses) ||
		w.topSuspectIsIn(0.3, externalCauses, internalCauses) {
		return nil
	}
	var waits []run.Span
	var leaderless, longest int64
	for _, a := range won[:min(len(won), maxElections)] {
		wait := w.clientOutageAround(a.End)
		if w.anyNodeStalled(wait) {
			return nil
		}
		if !slices.Contains(waits, wait) {
			waits, leaderless, longest = append(waits, wait), leaderless+wait.Length(), max(longest, wait.Length())
		}
	}
	// unstable is true if the election timeouts appear to be too short for the cluster's normal delays.
	unstable := w.baselineLoad == nil && len(won) >= 3
	// failed is true if the old leader failed instead of handing over its leadership.
	failed := longest > maxHandoverTime && !unstable
	if failed && w.topSuspectIsIn(0.1, deviceCauses, []string{run.CulpritCPU}) {
		return nil
	}
	affected := w.impact.affectedBy(waits)
	if !w.isSlowdownConfinedTo(affected) {
		return nil
	}
	first := won[0]
	text := fmt.Sprintf("%s became leader at %s", first.node, quantity.TimeOffset(first.End))
	if len(won) > 1 {
		text = fmt.Sprintf("%d elections from %s on", len(won), quantity.TimeOffset(first.End))
	}
	s := w.newSuspect(run.CulpritElection, confidencePossible, w.latencyShareOf(affected),
		text+"; no write succeeded for "+quantity.Time(leaderless), "no node was down or stopped at that time")
	s.Node = cmp.Or(w.Leader, first.node)
	s.Onset = max(waits[0].Start, w.Start)
	if first.evidenceText != "" {
		s.Evidence = append(s.Evidence, first.evidenceText)
	}
	for _, a := range w.activities(run.CulpritNetwork, waits[0].Widen(second/4)) {
		if failed && a.node == s.Node {
			s.Culprit = a.rootCause
			s.Evidence = []string{a.name + ", and then an election", a.evidenceText, s.Evidence[0]}
			break
		}
	}
	for _, exit := range w.events().exits[s.Node] {
		if !failed && (run.Span{Start: first.End, End: first.End + maxShutdownTime}).Contains(exit) {
			s.Culprit = run.CulpritDown
			s.Evidence[1] = fmt.Sprintf("%s handed over, and exited at %s", s.Node, quantity.TimeOffset(exit))
		}
	}
	return s
}

// suspectsWithFailoverEvidence returns the window's suspects. If the strongest suspect is a node's outage, it adds the
// election that followed to that suspect's evidence.
func (w *windowAnalysis) suspectsWithFailoverEvidence() []run.Suspect {
	if !w.topSuspectIsIn(0, outageCauses) {
		return w.Suspects
	}
	for _, a := range w.elections(w.Span) {
		if wait := w.clientOutageAround(a.End); a.node != w.Suspects[0].Node && w.anyNodeStalled(wait) {
			out := slices.Clone(w.Suspects)
			out[0].Evidence = append(slices.Clip(out[0].Evidence), fmt.Sprintf(
				"%s won the election at %s; no write succeeded for %s",
				a.node, quantity.TimeOffset(a.End), quantity.Time(wait.Length())))
			return out
		}
	}
	return w.Suspects
}

// maxElections bounds the number of elections that one call examines.
const maxElections = 100

// anyNodeStalled reports whether a node was down, stopped or unreachable during s or within 250 ms of it.
func (e *Evidence) anyNodeStalled(s run.Span) bool {
	return slices.ContainsFunc(e.events().stalls, s.Widen(second/4).Touches)
}

// LeaderHandovers returns the short periods in which writes waited for a new leader although no node was down. Such
// periods are too short to show in a latency percentile over a longer time.
func (e *Evidence) LeaderHandovers() (spans []run.Span) {
	if e == nil {
		return nil
	}
	won := e.elections(run.Span{Start: second, End: math.MaxInt64})
	for _, a := range won[:min(len(won), maxElections)] {
		wait := e.outageAround(a.End, 1)
		before := e.measureLoad(run.Span{Start: wait.Start - second, End: wait.Start - second/4})
		during := e.measureLoad(wait)
		impact := before.rate(before.writes)*wait.Seconds() > 4 && wait.Length() > 40*millisecond &&
			during.latency[1].Max() > before.latency[1].Quantile(0.9)+wait.Length()/3
		if impact && wait.Length() <= 2*maxHandoverTime && !e.anyNodeStalled(wait) {
			spans = append(spans, wait)
		}
	}
	return slices.Compact(spans)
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
