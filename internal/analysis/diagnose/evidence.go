package diagnose

import (
	"fmt"
	"maps"
	"slices"

	"brownout/internal/run"
)

// explainFinding returns the report of one slowdown: its table, the causes in it, and a summary.
func (o *Observations) explainFinding(f *finding) run.SlowTime {
	t := f.slowTime()
	t.Felt, t.Method = f.impact, run.MethodNodeMetrics
	if f.hidden != nil {
		s := o.describeCause(f, []*row{f.hidden})
		s.Confidence = confidenceLikely
		t.Suspects = []run.Suspect{s}
		t.Answer = run.AnswerNoClientImpact
	} else {
		t.Suspects = o.suspects(f)
		t.Table = o.exportTable(f)
		t.Method = f.method()
		answers := []run.Answer{run.AnswerUnexplained, run.AnswerSingleCause, run.AnswerSeveralCauses}
		t.Answer = answers[min(len(t.Suspects), 2)]
	}

	t.RuledOut = f.ruledOutCauses(t.Suspects)
	t.Text = f.summaryText(t)
	return t
}

// suspects returns the causes in f's table, the largest first.
func (o *Observations) suspects(f *finding) []run.Suspect {
	suspects := []run.Suspect{}
	for _, rows := range f.table.causes() {
		s := o.describeCause(f, rows)
		s.Confidence = f.confidenceIn(rows)
		if share := f.table.share(rows...); share > 0 {
			s.Share = &share
		}
		suspects = append(suspects, s)
	}

	for _, trigger := range f.triggers {
		isNamed := slices.ContainsFunc(suspects, func(s run.Suspect) bool { return s.Culprit == trigger.Culprit })
		if len(suspects) > 0 && !isNamed {
			suspects[0].Evidence = append(suspects[0].Evidence, "meanwhile: "+trigger.Evidence[0])
		}
	}
	o.missingData = f.statements.addEvidence(suspects, o.missingData)
	return suspects
}

// describeCause returns the suspect for the rows of one cause, with its evidence and remedy.
func (o *Observations) describeCause(f *finding, rows []*row) run.Suspect {
	r := rows[0]
	s := run.Suspect{Culprit: r.culprit(), Node: r.node, Peer: r.peer, Shared: r.isShared, Onset: f.Start, End: f.End}
	s.Nodes = r.followers
	if r.active.Length() > 0 {
		s.Onset, s.End = r.active.Start, r.active.End
	}
	if r.state == run.OnLink {
		s.Peer = f.farEndOf(rows)
	}
	// Requests queue behind any slow resource, so that is left to the table.
	if r.state == run.OnLocks || r.state == run.Queued || f.lacksBandwidth(r) {
		s.Queueing = f.queueingOf(r)
	}
	f.addEvidence(&s, rows)

	switch {
	case r.trigger != nil:
		measured := s
		s = r.trigger.Suspect
		s.Evidence = slices.Concat(s.Evidence, measured.Evidence)
		s.Signals = slices.Concat(s.Signals, measured.Signals)
		if s.Culprit == run.CulpritOverload && r.isAtCallee {
			s.Node = r.node
		}
	case s.Shared:
		f.describeHost(&s)
	case r.state == run.OnLink && !r.isLinkDelay() && f.now.isAtPartition(s):
		s = f.now.withPartitionEvidence(s)
	default:
		f.chooseRemedy(&s, r)
	}

	if n := f.now.nodes[s.Node]; n != nil {
		s.Role = n.role
	}
	return o.withLeaderRemedy(s, f.now)
}

// farEndOf returns the other end of the slow link in the given rows, or "" if several links of their node are slow.
func (f *finding) farEndOf(rows []*row) string {
	r := rows[0]
	ends := map[string]bool{}
	if f.before != nil {
		ends = slowerLinksOf(r.node, f.now.links, f.before.links)
	}
	for _, other := range rows {
		if other.node == r.node && other.peer != "" && other.ns >= minShare*r.ns {
			ends[other.peer] = true
		}
	}
	if len(ends) != 1 {
		return ""
	}
	return slices.Collect(maps.Keys(ends))[0]
}

// addEvidence adds what each source measured for the largest of a cause's rows, and the function that takes the time.
func (f *finding) addEvidence(s *run.Suspect, rows []*row) {
	addSignals := func(signals ...run.Signal) {
		for _, sig := range signals {
			s.Signals = append(s.Signals, sig)
			s.Evidence = append(s.Evidence, fmt.Sprintf("%s: %s; %s", sig.Node, formatMetric(sig, f.before), sig.Why))
		}
	}

	r := rows[0]
	if r.traced != nil && f.isMostlyTraced(rows) {
		f.requests.describe(s, *r.traced)
	}
	addSignals(r.signals...)
	if f.lacksBandwidth(r) {
		s.Evidence = append(s.Evidence, f.linkDelays[r.delaySite].evidence)
	}
	s.Evidence = slices.Concat(s.Evidence, r.notes, f.stageEvidence(r))

	// The usual work of a process is not why other programs take its CPU.
	for _, other := range rows {
		if sig, ok := f.functions[other.cause()]; ok && (other == r || other.standsOut) {
			addSignals(sig)
			break
		}
	}
}

// evidenceMetrics returns the measurements that are evidence for a cause, with the largest increase over base first.
// A latency is the median over the time slices in seenIn, so that the fast calls at other times do not dilute it.
func (a *timeBreakdown) evidenceMetrics(c cause, seenIn []*timeBreakdown, base *timeBreakdown) (out []run.Signal) {
	if len(seenIn) == 0 {
		seenIn = []*timeBreakdown{a}
	}
	rises := map[int]float64{}
	for i := range stateMeters {
		for _, slice := range seenIn {
			if m := &stateMeters[i]; m.state == c.state {
				rises[i] += m.waitIncrease(slice.measurementAt(c.node, i), base.measurementAt(c.node, i))
			}
		}
	}

	_, largest := maxEntry(rises)
	for i, rise := maxEntry(rises); rise > minShare*largest; i, rise = maxEntry(rises) {
		delete(rises, i)
		m, now, before := &stateMeters[i], a.measurementAt(c.node, i), base.measurementAt(c.node, i)
		var values, lengths []float64
		for _, slice := range seenIn {
			values = append(values, slice.measurementAt(c.node, i).value)
			lengths = append(lengths, slice.measurementAt(c.node, i).length)
		}

		signal := run.Signal{Name: m.name, Node: c.node, Unit: m.unit, Why: m.explanation, Before: before.value, Now: now.value}
		if m.unit == "ns" || !now.known {
			signal.Now = median(values)
		}
		if m.unit == "ns" && median(lengths) > tailFactor*signal.Now {
			signal.Name = "tail of " + m.name
			signal.Why = "a few slow calls made other requests queue; each call is weighted by its duration"
			signal.Before, signal.Now = before.length, median(lengths)
		}
		if out == nil || signal.Now > signal.Before {
			out = append(out, signal)
		}
	}
	return out
}

// ruledOutCauses lists the causes that the measurements exclude: those whose metrics did not rise on any node or,
// without a baseline, are too small to matter. Sampled metrics, and others that can miss a cause, are not enough to
// exclude it.
func (f *finding) ruledOutCauses(suspects []run.Suspect) (out []run.RuledOut) {
	for _, culprit := range run.Culprits {
		var highest run.Signal
		maxWait := -1.0
		isNamed := slices.ContainsFunc(suspects, func(s run.Suspect) bool { return s.Culprit == culprit })
		unchanged := !isNamed && f.tableExcludes(culprit)
		for i, m := range stateMeters {
			for _, node := range f.now.nodeNames {
				now := f.now.measurementAt(node, i)
				before := f.before.measurementAt(node, i)
				if culprits[m.state] != culprit || !now.known {
					continue
				}
				unchanged = unchanged && now.utilization < saturatedUtilization &&
					m.waitIncrease(now, before) <= max(minAddedWait, minImpact*before.wait)
				if !m.mayMissState && !now.sampled && now.wait > maxWait {
					maxWait = now.wait
					highest = run.Signal{Name: m.name, Node: node, Unit: m.unit, Before: before.value, Now: now.value}
				}
			}
		}
		if unchanged && maxWait >= 0 {
			because := formatMetric(highest, f.before) + " at most, on " + highest.Node
			out = append(out, run.RuledOut{Culprit: culprit, Because: because})
		}
	}
	return out
}

// tableExcludes reports whether the table has hardly any time for a culprit. Probe packets bypass the store's sockets,
// so the network is excluded only if traced requests account for nearly all the time.
func (f *finding) tableExcludes(culprit string) bool {
	const small = 0.05
	t := &f.table
	measured := rowsWhere(t.rows, func(r *row) bool { return r.traced != nil && !r.isIndirect })
	if culprit == run.CulpritNetwork && t.share(measured...) < 1-2*small {
		return false
	}
	return t.share(rowsWhere(t.rows, func(r *row) bool { return culprits[r.state] == culprit })...) < small
}
