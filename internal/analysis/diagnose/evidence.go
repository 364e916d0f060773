package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/causes"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// rootCauseByState maps each state to the name of the cause that a diagnosis reports for it.
var rootCauseByState = map[run.State]string{
	run.OnCPU: run.CulpritCPU, run.Runnable: run.CulpritCPU, run.Throttled: run.CulpritThrottling,
	run.InDisk: run.CulpritDisk, run.InGC: run.CulpritGC, run.InCodec: run.CulpritSerialization,
	run.OnLocks: run.CulpritLocks, run.OnMemory: run.CulpritMemory, run.NotRunning: run.CulpritPause,
	run.Exited: run.CulpritDown, run.OnLink: run.CulpritNetwork, run.OnDownstream: run.CulpritDownstream,
}

// explainFinding returns the report of one slowdown: the suspected causes, the causes that are ruled out, and a
// summary.
func (o *Observations) explainFinding(f *finding) run.SlowTime {
	t := run.SlowTime{
		Start: f.Start, End: f.End, Felt: f.impact, Suspects: []run.Suspect{},
		Method: run.MethodNodeMetrics,
	}
	named, total := f.mainWaits()
	if f.severity() < 0 {
		t.Answer = run.AnswerNoClientImpact
		named = []stateWait{*f.followerWait}
	}
	for _, w := range named {
		t.Suspects = append(t.Suspects, f.buildSuspect(w, f.before, total, t.Answer == run.AnswerNoClientImpact))
	}
	if t.Answer != run.AnswerNoClientImpact {
		t.Method = f.method()
		if f.usesTracedRequests() {
			t.Suspects = f.suspectsFromRequests()
		}
		t.Suspects = o.withStoreCauses(f, t.Suspects)
		t.Answer = []run.Answer{run.AnswerUnexplained, run.AnswerSingleCause, run.AnswerSeveralCauses}[min(len(t.Suspects), 2)]
	} else {
		t.Suspects = f.now.describePartitions(t.Suspects)
	}
	t.RuledOut = f.requests.filterRuledOut(f.ruledOutCauses(t.Suspects), t.Suspects)
	t.Text = f.summaryText(t)
	return t
}

// withStoreCauses asks package causes whether the load or the store's own work explains the suspected causes. It
// returns the suspects, with the explained ones replaced.
func (o *Observations) withStoreCauses(f *finding, suspects []run.Suspect) []run.Suspect {
	w := causes.Window{Span: f.Span, Leader: f.now.leader, Suspects: suspects, Method: f.method()}
	if waits, _, total := f.divideAddedLatency(); !f.usesTracedRequests() && len(waits) > 0 &&
		waits[0].ns >= minShare*total {
		all := 0.0
		for _, x := range waits {
			all += x.ns
		}
		w.TopSuspectWaitShare = waits[0].ns / all
	}
	if f.before != nil {
		w.Baseline = slices.Clone(f.baselines)
	}
	out := []run.Suspect{}
	for _, s := range o.causes.Explain(w) {
		if n := f.now.nodes[s.Node]; n != nil {
			s.Role = n.role
		}
		out = append(out, o.withLeaderRemedy(s.WithRemedy(), f.now))
	}
	return f.attributeToHost(f.now.describePartitions(out))
}

// buildSuspect returns the suspected cause to report for the wait w, which explains a part of total ns of latency. base
// is the baseline to compare with, and may be nil. hidden is true if the wait had no client impact.
func (f *finding) buildSuspect(w stateWait, base *timeBreakdown, total float64, hidden bool) run.Suspect {
	s := run.Suspect{
		Culprit: rootCauseByState[w.state], Node: w.node, Role: f.now.nodes[w.node].role, Peer: w.peer,
		Shared: w.causedByHost && w.state != run.OnCPU, Confidence: confidenceLikely, Onset: f.Start, End: f.End,
		Evidence: []string{},
	}
	if i := slices.IndexFunc(f.episodes, func(e waitEpisode) bool { return e.cause == w.episodeCause() }); i >= 0 {
		s.Onset = max(f.episodes[i].Start, f.Start)
		s.End = min(f.episodes[i].End, f.End)
	}
	if !hidden {
		s.Share = new(min(w.reportedNS/max(total, 1), 1))
		s.Confidence = confidenceOf(*s.Share)
		if w.onAllNodes || w.state == run.OnCPU || (w.state == run.OnLocks && w.mayBeSideEffect()) ||
			f.requestsDisagreeWith(w) || f.now.mayBeRetransmissions(w) {
			s.Confidence = min(s.Confidence, confidencePossible)
		}
	}
	s.Signals = f.now.evidenceMetrics(w.cause(), base)
	if len(s.Signals) == 1 && s.Signals[0].Name == clientRTTName {
		s.Peer = clientEnd
	}
	if sig, ok := f.functionEvidence[w.cause()]; ok && base != nil {
		s.Signals = append(s.Signals, sig)
	}
	for _, sig := range s.Signals {
		s.Evidence = append(s.Evidence, fmt.Sprintf("%s: %s; %s", sig.Node, formatMetric(sig, base), sig.Why))
	}
	if w.state == run.Runnable && w.node == f.now.cpuLimitedNode(base) {
		cpus := f.now.nodes[w.node].allowedCPUs
		s.Evidence = append(s.Evidence, fmt.Sprintf("%s: confined to %.0f of the host's CPUs", w.node, cpus))
	}
	if w.onAllNodes && w.state == run.InDisk {
		s.Evidence = append(s.Evidence, f.now.sharedDiskEvidence(base))
	}
	s.Evidence = append(s.Evidence, f.now.stageEvidence(w, base)...)
	if w.state == run.OnCPU {
		s.Remedy = remedyComputeLess
		s.Command = run.RemedyFor(s.Culprit).Command
	}
	return s.WithRemedy()
}

// evidenceMetrics returns the measurements that are evidence for a cause, with the largest increase over base first.
func (a *timeBreakdown) evidenceMetrics(c cause, base *timeBreakdown) (out []run.Signal) {
	var found []int
	rise := func(i int) float64 {
		return stateMeters[i].waitIncrease(a.measurementAt(c.node, i), base.measurementAt(c.node, i))
	}
	for i, m := range stateMeters {
		if m.state == c.state && a.measurementAt(c.node, i).known && (base != nil || !m.needsBaseline) {
			found = append(found, i)
		}
	}
	slices.SortStableFunc(found, func(i, j int) int { return cmp.Compare(rise(j), rise(i)) })
	for _, i := range found {
		if m := &stateMeters[i]; i == found[0] || rise(i) > minShare*rise(found[0]) {
			out = append(out, run.Signal{
				Name: m.name, Node: c.node, Unit: m.unit, Why: m.explanation,
				Before: base.measurementAt(c.node, i).value, Now: a.measurementAt(c.node, i).value,
			})
		}
	}
	return out
}

// sharedDiskEvidence returns a sentence that compares the nodes' disks with the host's own fsync probe.
func (a *timeBreakdown) sharedDiskEvidence(base *timeBreakdown) string {
	const all = "all nodes waited for their disks alike"
	if a.hostFsyncLatency == 0 {
		return all
	}
	probe := run.Signal{Name: "fsync latency", Unit: "ns", Now: a.hostFsyncLatency}
	if base != nil {
		probe.Before = base.hostFsyncLatency
	}
	return all + "; a probe beside them on the host's disk had " + formatMetric(probe, base)
}

// formatMetric formats a metric's name and value, preceded by its baseline value if base is not nil.
func formatMetric(s run.Signal, base *timeBreakdown) string {
	now := formatValue(s.Now, s.Unit)
	if s.Place != nil && s.Unit == "count" { // the mean number of threads or goroutines that wait there
		now += " waiters"
	}

	if base == nil {
		return s.Name + " " + now
	}
	return fmt.Sprintf("%s %s → %s", s.Name, formatValue(s.Before, s.Unit), now)
}

func formatValue(v float64, unit string) string {
	switch unit {
	case "ns":
		return quantity.Time(int64(v))
	case "share":
		return fmt.Sprintf("%.3g %%", 100*v)
	case "bytes_per_s":
		return quantity.ThreeDigits(v/1e6) + " MB/s"
	case "per_s":
		return quantity.ThreeDigits(v) + "/s"
	}
	return fmt.Sprintf("%.3g", v)
}

// summaryText summarizes a slowdown in one sentence, with the strongest evidence and the strongest client impact.
func (f *finding) summaryText(t run.SlowTime) string {
	impact := formatStrongestImpact(t.Felt)
	if f.before == nil {
		impact = formatHighestMedian(t.Felt) + ", no baseline"
	}
	if len(t.Suspects) == 0 {
		return "unknown: clients were slowed down (" + impact + "), and no measurement explains it"
	}
	if t.Answer == run.AnswerNoClientImpact {
		return joinSuspects(t.Suspects) + ", with no client impact: " + firstEvidence(t.Suspects[0])
	}
	return briefSummary(t) + "; " + impact
}

// briefSummary returns the causes of a slowdown with the strongest evidence. It returns "" if the slowdown has no known
// cause or no client impact.
func briefSummary(t run.SlowTime) string {
	if len(t.Suspects) == 0 || t.Answer == run.AnswerNoClientImpact {
		return ""
	}
	return joinSuspects(t.Suspects) + ": " + firstEvidence(t.Suspects[0])
}

func joinSuspects(suspects []run.Suspect) string {
	var names []string
	for _, s := range suspects {
		names = append(names, describeSuspect(s))
	}
	return strings.Join(names, " and ")
}

// firstEvidence returns a suspect's first line of evidence without the node prefix and the explanation.
func firstEvidence(s run.Suspect) string {
	if len(s.Evidence) == 0 {
		return ""
	}
	text := strings.TrimPrefix(s.Evidence[0], s.Node+": ")
	for _, sig := range s.Signals {
		text = strings.TrimSuffix(text, "; "+sig.Why)
	}
	return text
}

// describeSuspect formats a suspect, as in "disk on n1 (leader)".
func describeSuspect(s run.Suspect) string {
	if s.Shared {
		return s.Culprit + " on the host"
	}
	text := s.Culprit
	if s.Node != "" {
		text += " on " + s.Node
	}
	if s.Role != "" && s.Role != s.Node {
		text += " (" + s.Role + ")"
	}
	switch {
	case s.Peer != "" && s.Culprit == run.CulpritDownstream:
		text += ", calling " + s.Peer
	case s.Peer != "":
		text += ", on its link to " + s.Peer
	}
	if function := s.Function(); function != "" {
		text += " in " + function
	}
	return text
}

// degradationFactor returns the factor by which a client metric got worse.
func degradationFactor(f run.Felt) float64 {
	if f.Unit == "per_s" {
		return f.Before / max(f.Now, 1e-9)
	}
	return f.Now / max(f.Before, 1e-9)
}

// formatStrongestImpact formats the client metric that got worse by the largest factor.
func formatStrongestImpact(all []run.Felt) string {
	if len(all) == 0 {
		return "too few operations"
	}
	f := slices.MaxFunc(all, func(a, b run.Felt) int { return cmp.Compare(degradationFactor(a), degradationFactor(b)) })
	return fmt.Sprintf("%s %s → %s", f.What, formatValue(f.Before, f.Unit), formatValue(f.Now, f.Unit))
}

// formatHighestMedian formats the highest median latency among the client metrics.
func formatHighestMedian(all []run.Felt) string {
	text := "too few operations"
	highest := 0.0
	for _, f := range all {
		if f.Unit == "ns" && !strings.HasPrefix(f.What, "p99") && f.Now > highest {
			text = f.What + " " + formatValue(f.Now, f.Unit)
			highest = f.Now
		}
	}
	return text
}

// ruledOutCauses lists the causes that the measurements exclude: those whose metrics did not rise on any node or,
// without a baseline, are too small to matter. Sampled metrics, and others that can miss a cause, are not enough to
// exclude it.
func (f *finding) ruledOutCauses(suspects []run.Suspect) (out []run.RuledOut) {
	for _, culprit := range run.Culprits {
		var highest run.Signal
		maxWait := -1.0
		unchanged := !slices.ContainsFunc(suspects, func(s run.Suspect) bool { return s.Culprit == culprit })
		for i, m := range stateMeters {
			for _, node := range f.now.nodeNames {
				now := f.now.measurementAt(node, i)
				before := f.before.measurementAt(node, i)
				if rootCauseByState[m.state] != culprit || !now.known {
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
