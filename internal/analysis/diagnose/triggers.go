package diagnose

import (
	"slices"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

// findTriggers returns the changes in the load and the store's own work that coincide with f.
func (o *Observations) findTriggers(f *finding) []*causes.Trigger {
	w := causes.Window{
		Span: f.Span, Leader: f.now.leader, CPUsAreBusy: f.now.host.areCPUsBusy(), StoredRate: f.now.host.storedRate,
	}
	if f.before != nil {
		w.Baseline = f.baselineSpan
		w.BaselineStoredRate = f.before.host.storedRate
	}
	return o.causes.Triggers(w)
}

// annotate names each row after the first trigger that accounts for it. The row keeps its state, node and time.
func (f *finding) annotate(triggers []*causes.Trigger) {
	t := &f.table
	for _, trigger := range triggers {
		if f.addFailoverToItsCause(trigger) {
			continue
		}

		rows := rowsWhere(t.rows, func(r *row) bool { return r.trigger == nil && f.isDueTo(r, trigger) })
		others := rowsWhere(t.rows, func(r *row) bool {
			return r.isCause && !r.isIndirect && r.trigger == nil && !slices.Contains(rows, r)
		})

		// A measured cause is the better explanation of the time that was not measured.
		explainsRest := slices.Contains(trigger.States, run.Unexplained) && t.share(others...) < minShare
		if explainsRest || trigger.FailsRequests {
			rest := &row{delaySite: delaySite{state: run.Unexplained, node: trigger.Node}, ns: t.unattributed()}
			rest.isCause = trigger.FailsRequests || t.share(rest) >= minMainShare
			t.rows = append(t.rows, rest)
			rows = rowsWhere(t.rows, func(r *row) bool { return r.trigger == nil && !slices.Contains(others, r) })
		}

		for _, r := range rows {
			if trigger.Coverage < 1 && r.state == run.Exited {
				uncovered := new(*r)
				uncovered.ns *= 1 - trigger.Coverage
				r.ns -= uncovered.ns
				t.rows = append(t.rows, uncovered)
			}
			r.trigger = trigger
		}
	}
}

// addFailoverToItsCause gives the time of a failover to the row of what stopped the old leader, and reports whether it
// did. The election is only how that outage ended. Clients wait for it even if the old leader is back before it ends.
func (f *finding) addFailoverToItsCause(trigger *causes.Trigger) bool {
	t := &f.table
	stops := rowsWhere(t.rows, func(r *row) bool {
		hasExited := trigger.Culprit == run.CulpritDown && r.state == run.Exited
		wasStalled := trigger.Culprit == run.CulpritElection && r.isLongGCPause()
		return (hasExited || wasStalled) && r.node == trigger.Node && r.trigger == nil && r.isCause
	})
	if len(stops) == 0 || !slices.Contains(trigger.States, run.Unexplained) {
		return false
	}

	stops[0].ns += t.unattributed()
	return true
}

// isLongGCPause reports whether the collector stopped a node for most of the time in which its row stood out. If short
// pauses lead to an election, the election timeout is at fault.
func (r *row) isLongGCPause() bool {
	const minPauseShare = 0.5
	isLong := func(s run.Signal) bool { return s.Name == gcPauseName && s.Now >= minPauseShare }
	return slices.ContainsFunc(r.signals, isLong)
}

// slowDeviceLatency is the latency of an fsync, in ns, that no load explains.
const slowDeviceLatency = 10e6

// isDueTo reports whether a trigger accounts for a row. A row's time is a count times a cost. A trigger raises the
// count of requests or bytes, so it does not account for a cost that rose on its own.
func (f *finding) isDueTo(r *row, trigger *causes.Trigger) bool {
	switch {
	case !slices.Contains(trigger.States, r.state):
		return false
	case r.state == run.Exited, r.state == run.OnMemory:
		return r.node == trigger.Node
	case r.isExact, trigger.MaxWait > 0 && r.ownNS > trigger.MaxWait:
		return false
	case r.state == run.InDisk && len(r.signals) > 0:
		return f.isDiskCostDueTo(r.signals[0], trigger)
	case r.state == run.InGC && trigger.Culprit == run.CulpritLargeValues && f.now.nodes[r.node].isGCHeavy():
		return false // with enough headroom, the collector's work grows only as much as the program's
	case trigger.AddsWork:
		return r.node == trigger.Node || !r.isAtCallee
	case f.before == nil:
		return r.state != run.InCodec || !r.isCause
	case slices.Contains(cpuWork, r.state):
		return f.now.cpuPerRequest() <= growthThreshold*f.before.cpuPerRequest()
	}

	// More requests explain a measured wait for a lock or a peer only if the store no longer keeps up with them.
	keepsUp := f.now.latency < growthThreshold*f.now.serviceTime
	hasOwnCause := r.isCause && !r.isIndirect && r.state != run.Queued && r.state != run.Runnable
	return trigger.Culprit != run.CulpritOverload || !keepsUp || !hasOwnCause
}

func (f *finding) isDiskCostDueTo(cost run.Signal, trigger *causes.Trigger) bool {
	isSlowAtAnyLoad := cost.Unit == "ns" && cost.Now >= slowDeviceLatency
	switch {
	case f.before == nil:
		return trigger.AddsWork || !isSlowAtAnyLoad
	case trigger.AddsWork:
		return f.now.wroteMoreThan(f.before)
	case isSlowAtAnyLoad && !f.now.host.areCPUsBusy():
		return false
	}
	return cost.Now*f.before.host.writeRate < cost.Before*f.now.host.writeRate
}

func (a *timeBreakdown) cpuPerRequest() float64 { return a.host.nodeCPUs / a.requestRate }
