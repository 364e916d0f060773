package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// breakdown divides the mean latency of a request among the measured waits. If the clients' latency is unknown because
// there is no history, total is the sum of the waits.
func (a *timeAccount) breakdown() (waits []wait, unexplained, total float64) {
	waits = a.waitsOver(nil)
	total = a.latency
	if total == 0 {
		for _, w := range waits {
			total += w.ns
		}
	}
	waits, unexplained = a.allocate(waits, total, nil)
	return waits, unexplained, total
}

// forDisplay returns a copy of the account for the report, which uses the mean latency of the account's own requests
// and the account's own readings. reference, which may be nil, is only compared against: none of its times appears in
// the result.
func (a *timeAccount) asMeasured(reference *timeAccount) *timeAccount {
	own := *cmp.Or(a.unswapped, a)
	own.stages = a.stages
	own.latency = a.meanLatency
	own.service = a.meanService
	own.reported = true
	if reference != a {
		own.reference = reference
	}
	return &own
}

// rankBottlenecks orders the candidates for the bottleneck by their wait in the baseline plus their increase. The times
// are estimates for ranking only, and are not reported.
func (f *finding) rankBottlenecks() (waits []wait, unexplained, total float64) {
	if f.before == nil || f.addedLatency() == 0 {
		return f.now.breakdown()
	}
	waits, unexplained, total = f.divideAddedLatency()
	usual, rest, latency := f.before.breakdown()
	for _, w := range usual {
		if i := slices.IndexFunc(waits, func(x wait) bool { return x.cause() == w.cause() }); i >= 0 {
			waits[i].ns += w.ns
			waits[i].part += w.part
		} else {
			waits = append(waits, w)
		}
	}
	slices.SortStableFunc(waits, func(a, b wait) int { return cmp.Compare(b.ns, a.ns) })
	return waits, unexplained + rest, total + latency
}

// bottleneck returns the largest part of a request's time in the period that f covers. isWholeRun is true if that
// period is the whole run.
func (o *Observed) bottleneck(f *finding, whole bool) *run.Bottleneck {
	waits, unexplained, total := f.rankBottlenecks()
	risen, _ := f.mainWaits()
	var suspects []run.Suspect
	for i, w := range waits {
		base := f.before
		if !slices.ContainsFunc(risen, func(x wait) bool { return x.cause() == w.cause() }) {
			base = nil
		}
		if (i == 0 && (base != nil || w.ns >= minShare*total)) ||
			(len(suspects) > 0 && w.ns >= minShare*total) {
			suspects = append(suspects, f.suspect(w, base, total, false))
		}
	}
	if f.byRequests() {
		suspects = f.suspectsFromRequests()
	}
	b := &run.Bottleneck{Window: run.SlowdownWindow, Start: f.from, End: f.to, NoBaseline: f.before == nil}
	when := fmt.Sprintf("in the slowdown from %s to %s", quantity.At(f.from), quantity.At(f.to))
	if whole {
		b.Window = run.WholeRun
		when = "over " + quantity.Time(f.length())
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
			part := fmt.Sprintf("%s: %s explains only %s", w.node, w.state, percent(w.part/total))
			b.Evidence = append(b.Evidence, part)
		}
		b.Text = fmt.Sprintf("unknown: no measured cause explains %s of a request's time %s", percent(minShare), when)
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
	parts, _, mean := f.now.asMeasured(f.before).breakdown()
	if r := f.requests; f.byRequests() && s.Culprit == culpritOf(r.mainCosts()[0].state) {
		b.Share = r.mainCosts()[0].ns / r.latency[0]
		of = fmt.Sprintf("the %s that a round trip took", formatNS(r.latency[0]))
	} else if len(waits) > 0 && s.Culprit == culpritByState[waits[0].state] && f.now.latency > 0 {
		if i := slices.IndexFunc(parts, func(w wait) bool { return w.state == waits[0].state }); i >= 0 {
			b.Share = parts[i].part / mean
			of = fmt.Sprintf("the %s that %s took", quantity.Time(int64(mean)), o.className(f.now.class))
		}
	}
	b.Text = fmt.Sprintf("%s: %s; %s of %s %s", describeSuspect(s), headline(s), percent(b.Share), of, when)
	return b
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

// exportAccounts returns, in the report's format, the time breakdown of f's period, followed by the breakdown of its
// baseline if it has one.
func (o *Observed) exportAccounts(f *finding, whole bool) (out []run.Account) {
	for i, a := range []*timeAccount{f.now, f.before} {
		if a == nil {
			break
		}
		a = a.asMeasured(f.before)
		x := a.export()
		x.Window = []run.Window{run.SlowdownWindow, run.BaselineWindow}[i]
		if whole {
			x.Window = run.WholeRun
		}
		if a.latency > 0 {
			x.Of = o.className(a.class)
			x.Latency = a.latency
			x.Offered = f.offered[i]
			x.Served = f.served[i]
		}
		x.Source = run.FromKernel
		x.Parts = a.exportParts(a.breakdown())
		if a.stages != nil {
			x.Source = run.FromStages
		}
		out = append(out, x)
	}
	return out
}

// exportParts converts a breakdown into the parts of a report, largest first. It splits the unexplained time into
// client queueing and the rest.
func (a *timeAccount) exportParts(waits []wait, unexplained, total float64) (out []run.Part) {
	queued := 0.0 // time spent waiting for a free client
	if a.latency > 0 {
		queued = unexplained * (1 - a.service/a.latency)
	}
	waits = append(waits, wait{state: run.Queued, part: queued},
		wait{state: run.Unexplained, part: unexplained - queued})
	waits = slices.DeleteFunc(waits, func(w wait) bool { return w.part <= total/1e4 })
	slices.SortStableFunc(waits, func(a, b wait) int { return cmp.Compare(b.part, a.part) })
	for _, w := range waits {
		out = append(out, run.Part{State: w.state, Node: w.node, Peer: w.peer, NS: w.part, Share: w.part / total})
	}
	return out
}

// saturatedUtilization is the utilization at or above which a resource counts as saturated.
const saturatedUtilization = 0.8

// export converts the account's nodes and links into a [run.Account].
func (a *timeAccount) export() run.Account {
	out := run.Account{Start: a.from, End: a.to, Nodes: []run.NodeAccount{}}
	for _, name := range a.names {
		n := a.nodes[name]
		x := run.NodeAccount{Node: name, Role: n.role, Time: map[run.State]float64{}}
		for i, r := range n.readings {
			m := &meters[i]
			if !r.known || m.relative {
				continue
			}
			if m.state != run.OnLink && m.state != run.OnDependent {
				x.Time[m.state] += r.busy
			}
			// GC and serialization are not resources that can be saturated: their utilization is that of the CPUs.
			ownLimit := m.state != run.InGC && m.state != run.InCodec
			if c := culpritByState[m.state]; r.load >= saturatedUtilization && ownLimit &&
				!slices.Contains(x.Saturated, c) {
				x.Saturated = append(x.Saturated, c)
			}
		}
		if _, ok := x.Time[run.Runnable]; ok {
			x.Time[run.Runnable] = n.runnable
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
			Node: k[0], Peer: k[1], Delay: l.delay, Queue: l.queue, Loss: l.lost / max(l.sent, 1),
		})
	}
	return out
}
