package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// divideMeanLatency divides the mean latency of a request among the measured waits. If the clients' latency is unknown
// because there is no history, total is the sum of the waits.
func (a *timeBreakdown) divideMeanLatency() (waits []stateWait, unexplained, total float64) {
	waits = a.addedWaits(nil)
	total = a.latency
	if total == 0 {
		for _, w := range waits {
			total += w.ns
		}
	}
	waits, unexplained = a.divideLatency(waits, total, nil)
	return waits, unexplained, total
}

// forDisplay returns a copy of the breakdown for the report. The copy undoes any swap of leaders, and uses the mean
// latency over all requests. reference, which may be nil, is the baseline to compare with; none of its times appears in
// the result.
func (a *timeBreakdown) forDisplay(reference *timeBreakdown) *timeBreakdown {
	own := *cmp.Or(a.beforeLeaderSwap, a)
	own.stages = a.stages
	own.latency = a.meanLatency
	own.serviceTime = a.meanServiceTime
	own.isForDisplay = true
	if reference != a {
		own.reference = reference
	}
	return &own
}

// rankBottlenecks orders the possible bottlenecks by their total wait, which is the wait in the baseline plus its
// increase. The times are estimates for ranking only, and are not reported.
func (f *finding) rankBottlenecks() (waits []stateWait, unexplained, total float64) {
	if f.before == nil || f.addedLatency() == 0 {
		return f.now.divideMeanLatency()
	}
	waits, unexplained, total = f.divideAddedLatency()
	usual, rest, latency := f.before.divideMeanLatency()
	for _, w := range usual {
		if i := slices.IndexFunc(waits, func(x stateWait) bool { return x.cause() == w.cause() }); i >= 0 {
			waits[i].ns += w.ns
			waits[i].reportedNS += w.reportedNS
		} else {
			waits = append(waits, w)
		}
	}
	slices.SortStableFunc(waits, func(a, b stateWait) int { return cmp.Compare(b.ns, a.ns) })
	return waits, unexplained + rest, total + latency
}

// bottleneck returns the largest part of a request's time in the period that f covers. isWholeRun is true if that
// period is the whole run.
func (o *Observations) bottleneck(f *finding, isWholeRun bool) *run.Bottleneck {
	waits, unexplained, total := f.rankBottlenecks()
	risen, _ := f.mainWaits()
	var suspects []run.Suspect
	for i, w := range waits {
		base := f.before
		if !slices.ContainsFunc(risen, func(x stateWait) bool { return x.cause() == w.cause() }) {
			base = nil
		}
		if (i == 0 && (base != nil || w.ns >= minShare*total)) ||
			(len(suspects) > 0 && w.ns >= minShare*total) {
			suspects = append(suspects, f.buildSuspect(w, base, total, false))
		}
	}
	if f.usesTracedRequests() {
		suspects = f.suspectsFromRequests()
	}
	b := &run.Bottleneck{Window: run.SlowdownWindow, Start: f.Start, End: f.End, NoBaseline: f.before == nil}
	when := fmt.Sprintf("in the slowdown from %s to %s", quantity.TimeOffset(f.Start), quantity.TimeOffset(f.End))
	if isWholeRun {
		b.Window = run.WholeRun
		when = "over " + quantity.Time(f.Length())
	}
	if b.NoBaseline {
		when += " (no faster period to compare)"
	}
	suspects = o.withStoreCauses(f, suspects)
	if len(suspects) == 0 {
		b.Culprit = run.CulpritUnknown
		b.Share = unexplained / max(total, 1)
		b.Evidence = []string{}
		for _, w := range waits[:min(len(waits), 3)] {
			part := fmt.Sprintf("%s: %s explains only %s", w.node, w.state, formatPercent(w.reportedNS/total))
			b.Evidence = append(b.Evidence, part)
		}
		b.Text = fmt.Sprintf("unknown: no measured cause explains %s of a request's time %s",
			formatPercent(minShare), when)
		return b
	}
	s := suspects[0]
	b.Culprit = s.Culprit
	b.Node = s.Node
	b.Role = s.Role
	b.Peer = s.Peer
	b.Shared = s.Shared
	b.Evidence = s.Evidence
	b.Remedy = s.Remedy
	b.Command = s.Command
	if s.Share != nil {
		b.Share = *s.Share
	}
	of := "a request's estimated time"
	parts, _, mean := f.now.forDisplay(f.before).divideMeanLatency()
	if r := f.requests; f.usesTracedRequests() && s.Culprit == rootCauseOf(f.rankedDelays()[0].state) {
		b.Share = f.rankedDelays()[0].ns / r.latency[0]
		of = fmt.Sprintf("the %s that a round trip took", formatNS(r.latency[0]))
		if f.rankedDelays()[0].includesQueue() {
			of += ", with the queue behind it,"
		}
	} else if len(waits) > 0 && s.Culprit == rootCauseByState[waits[0].state] && f.now.latency > 0 {
		if i := slices.IndexFunc(parts, func(w stateWait) bool { return w.state == waits[0].state }); i >= 0 {
			b.Share = parts[i].reportedNS / mean
			of = fmt.Sprintf("the %s that %s took", quantity.Time(int64(mean)), o.className(f.now.requestClass))
		}
	}
	b.Text = fmt.Sprintf("%s: %s; %s of %s %s", describeSuspect(s), firstEvidence(s), formatPercent(b.Share), of, when)
	return b
}

func formatPercent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

// exportBreakdowns returns, in the report's format, the time breakdown of f's period, followed by the breakdown of its
// baseline if it has one.
func (o *Observations) exportBreakdowns(f *finding, isWholeRun bool) (out []run.Account) {
	for i, a := range []*timeBreakdown{f.now, f.before} {
		if a == nil {
			break
		}
		a = a.forDisplay(f.before)
		x := a.export()
		x.Window = []run.Window{run.SlowdownWindow, run.BaselineWindow}[i]
		if isWholeRun {
			x.Window = run.WholeRun
		}
		if a.latency > 0 {
			x.Of = o.className(a.requestClass)
			x.Latency = a.latency
			x.Offered = f.offeredRate[i]
			x.Served = f.servedRate[i]
		}
		x.Source = run.FromKernel
		x.Parts = a.exportParts(a.divideMeanLatency())
		if a.stages != nil {
			x.Source = run.FromTraceRecords
		}
		out = append(out, x)
	}
	return out
}

// exportParts converts a breakdown into the parts of a report, largest first. It splits the unexplained time into
// client queueing and the rest.
func (a *timeBreakdown) exportParts(waits []stateWait, unexplained, total float64) (out []run.Part) {
	queued := 0.0 // time spent waiting for a free client
	if a.latency > 0 {
		queued = unexplained * (1 - a.serviceTime/a.latency)
	}
	waits = append(waits, stateWait{state: run.Queued, reportedNS: queued},
		stateWait{state: run.Unexplained, reportedNS: unexplained - queued})
	waits = slices.DeleteFunc(waits, func(w stateWait) bool { return w.reportedNS <= total/1e4 })
	slices.SortStableFunc(waits, func(a, b stateWait) int { return cmp.Compare(b.reportedNS, a.reportedNS) })
	for _, w := range waits {
		out = append(out, run.Part{
			State: w.state, Node: w.node, Peer: w.peer, NS: w.reportedNS,
			Share: w.reportedNS / total,
		})
	}
	return out
}

// saturatedUtilization is the utilization at or above which a resource counts as saturated.
const saturatedUtilization = 0.8

// export converts the breakdown's nodes and links into the report's format.
func (a *timeBreakdown) export() run.Account {
	out := run.Account{Start: a.Start, End: a.End, Nodes: []run.NodeAccount{}}
	for _, name := range a.nodeNames {
		n := a.nodes[name]
		x := run.NodeAccount{Node: name, Role: n.role, Time: map[run.State]float64{}}
		for i, r := range n.measurements {
			m := &stateMeters[i]
			if !r.known || m.needsBaseline {
				continue
			}
			if m.state != run.OnLink && m.state != run.OnDownstream {
				x.Time[m.state] += r.threadTime
			}
			// GC and serialization are not resources that can be saturated: their utilization is that of the CPUs.
			ownLimit := m.state != run.InGC && m.state != run.InCodec
			if c := rootCauseByState[m.state]; r.utilization >= saturatedUtilization && ownLimit &&
				!slices.Contains(x.Saturated, c) {
				x.Saturated = append(x.Saturated, c)
			}
		}
		if _, ok := x.Time[run.Runnable]; ok {
			x.Time[run.Runnable] = n.runQueueWait
		}
		out.Nodes = append(out.Nodes, x)
	}
	for _, k := range slices.SortedFunc(maps.Keys(a.links),
		func(x, y linkEnds) int { return slices.Compare(x[:], y[:]) }) {
		l := a.links[k]
		if a.nodes[k[0]] == nil {
			k = linkEnds{k[1], k[0]}
		}
		out.Links = append(out.Links, run.LinkAccount{
			Node: k[0], Peer: k[1], Delay: l.baseRTT, Queue: l.queueDelay, Loss: l.probesLost / max(l.probesSent, 1),
		})
	}
	return out
}
