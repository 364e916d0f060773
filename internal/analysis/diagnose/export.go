package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
)

// bottleneck returns the first of the suspects of f's period as its bottleneck.
func (f *finding) bottleneck(suspects []run.Suspect, window run.Window) *run.Bottleneck {
	b := &run.Bottleneck{Window: window, Start: f.Start, End: f.End, NoBaseline: f.before == nil}
	if len(suspects) == 0 {
		b.Culprit = run.CulpritUnknown
		b.Evidence = []string{}
		b.Share = safeDiv(f.table.unattributed(), f.table.total)
		b.Text = "no measured resource is slow or saturated"
		return b
	}

	s := suspects[0]
	b.Culprit, b.Node, b.Role, b.Peer, b.Shared = s.Culprit, s.Node, s.Role, s.Peer, s.Shared
	b.Nodes = s.Nodes
	b.Evidence, b.Remedy, b.Command = s.Evidence, s.Remedy, s.Command
	b.Text = s.Describe() + ": " + firstEvidence(s)
	if s.Share != nil {
		b.Share = *s.Share * f.table.total / (f.table.total + f.usualLatency())
		b.Text += "; " + formatPercent(b.Share) + " of a request's time"
	}
	if b.NoBaseline {
		b.Text += " (no faster period to compare)"
	}
	return b
}

// timeOfClass returns the time that a row added to a read (0) or a write (1), in ns. Failed requests weigh more in the
// table than the time that they took, and the result is without that weight.
func (f *finding) timeOfClass(r *row, class int) float64 {
	fraction := f.table.share(r)
	if estimate := f.now.meanOverClasses(r.byClass); estimate > 0 {
		fraction = safeDiv(r.byClass[class]*r.ns/estimate, f.addedLatency(class))
	}
	return fraction * max(f.now.classes[class].latency-f.before.class(class).latency, 0)
}

// exportTable returns the table of f in the report's format. Traced requests are not known to be reads or writes, so
// their table has only one kind of request.
func (o *Observations) exportTable(f *finding) (out []run.Row) {
	const minListedShare = 0.005
	causes := slices.Concat(f.table.causes()...)
	others := rowsWhere(f.table.rows, func(r *row) bool { return !slices.Contains(causes, r) })
	rest := &row{delaySite: delaySite{state: run.Unexplained}, ns: f.table.unattributed()}

	for _, r := range slices.Concat(causes, others, []*row{rest}) {
		x := run.Row{Part: run.Part{State: r.cause().state, Node: r.node, Peer: r.peer}, InTail: r.isInTail()}
		if slices.Contains(causes, r) {
			x.Culprit = r.culprit()
		}
		x.Queueing = f.queueingOf(r)
		times := [2]float64{f.timeOfClass(r, 0), f.timeOfClass(r, 1)}
		x.Of, x.NS, x.Share = "requests", f.now.meanOverClasses(times), f.table.share(r)
		if f.now.requestCount() == 0 { // an inspection has only traced requests
			x.NS = r.ns
		}

		switch {
		case x.Share < minListedShare && !r.isCause:
			continue
		case f.requests != nil || r.state == run.Unexplained || x.NS == 0:
			out = append(out, x)
			continue
		}
		for _, class := range []int{f.class, 1 - f.class} {
			fraction := times[class] * f.now.classes[class].count / (x.NS * f.now.requestCount())
			part := x
			part.Of, part.NS, part.Share = o.className(class), times[class], fraction*x.Share
			if fraction >= minListedShare {
				out = append(out, part)
			}
		}
	}
	return out
}

// exportAccounts returns how all of a request's time divides in f's period, and then in its baseline if it has one.
// The parts of the period are those of the baseline plus the rows of the table.
func (o *Observations) exportAccounts(f *finding, window run.Window) (out []run.Account) {
	var parts []run.Part
	for _, period := range []*finding{f.baseline, f} {
		if period == nil {
			continue
		}
		a := period.now.export()
		a.Window, a.Source = window, run.FromKernel
		if period != f {
			a.Window = run.BaselineWindow
			period.fillTable()
		} else if f.stageIncreases(run.InDisk, f.class) != nil {
			a.Source = run.FromTraceRecords
		}

		for _, r := range rowsWhere(period.table.rows, func(r *row) bool { return r.state != run.Unexplained }) {
			part := run.Part{State: r.cause().state, Node: r.node, Peer: r.peer, NS: period.timeOfClass(r, f.class)}
			if i := slices.IndexFunc(parts, func(p run.Part) bool { return p.State == r.state && p.Node == r.node }); i >= 0 {
				part.NS += parts[i].NS
				parts = slices.Delete(parts, i, i+1)
			}
			parts = append(parts, part)
		}

		a.Of, a.Latency = o.className(f.class), period.now.classes[f.class].latency
		a.Offered, a.Served = period.offeredRate, period.servedRate
		a.Parts = completeParts(parts, a.Latency)
		out = slices.Insert(out, 0, a)
	}
	return out
}

// completeParts returns parts that add up to the latency, the largest first. What they leave is unexplained.
func completeParts(parts []run.Part, latency float64) []run.Part {
	sum := 0.0
	for _, p := range parts {
		sum += p.NS
	}
	parts = append(slices.Clone(parts), run.Part{State: run.Unexplained, NS: max(latency-sum, 0)})
	for i := range parts {
		parts[i].Share = safeDiv(parts[i].NS, max(sum, latency))
		parts[i].NS = parts[i].Share * latency
	}
	slices.SortStableFunc(parts, func(a, b run.Part) int { return cmp.Compare(b.NS, a.NS) })
	return slices.DeleteFunc(parts, func(p run.Part) bool { return p.Share <= 1e-4 })
}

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
			if c := culprits[m.state]; r.utilization >= saturatedUtilization && ownLimit &&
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
