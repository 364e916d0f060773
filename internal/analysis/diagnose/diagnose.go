// Package diagnose finds the bottleneck of a run and the cause of each slowdown, with the evidence.
//
// The diagnosis does not know which faults were injected. Through [OperatorView] it reads only what an operator could
// see (telemetry, stacks, client latencies, trace records, logs), and never the plan or the scenario.
//
// If the kernel timed the requests, a [callGraphWalk] follows their time from the clients down the call graph.
// Otherwise, and for causes that requests do not show, the diagnosis uses the nodes' metrics: see
// [finding.usesTracedRequests].
//
// Each [stateMeter] derives from telemetry the time that a node spends in one state, such as waiting for the disk. A
// [timeBreakdown] holds all these measurements for one period. It shows where a request's time went, and needs no
// baseline. The bottleneck is the largest part of a breakdown, and a slowdown is explained by the difference between
// two breakdowns. Package causes then decides whether the load or the store's own work caused the slowdown.
package diagnose

import (
	"cmp"
	"io/fs"
	"maps"
	"math"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// Options configure a diagnosis.
type Options struct {
	BlackBox bool // ignore the target's own metrics and traces
}

// Run diagnoses the run in fsys. Missing data are listed in the result; a damaged history is an error.
func Run(fsys fs.FS, opt Options) (run.Diagnosis, error) {
	table, err := history.ReadTable(OperatorView(fsys), run.HistoryFile, run.SpoolFile)
	if err != nil {
		return run.Diagnosis{}, err
	}
	d := RunWithTable(fsys, table, opt)
	return d, table.Close()
}

// RunWithTable is like [Run], for a caller that has already read the measured operations into table.
func RunWithTable(fsys fs.FS, table *history.Table, opt Options) run.Diagnosis {
	fsys = OperatorView(fsys)
	load := run.Span{Start: math.MaxInt64, End: math.MinInt64}
	needsSamples := false
	for op := range table.All() {
		at := opstats.TimeOf(op)
		load = run.Span{Start: min(load.Start, at), End: max(load.End, at)}
		needsSamples = needsSamples || op.Kind == history.IntervalMean || op.DroppedByTool()
	}
	if table.Len() == 0 {
		load = run.Span{}
	}

	var tool *toolLoad
	if needsSamples {
		tool = readToolLoad(fsys, table)
		defer tool.roundTrips.Close()
		table = tool.samples(load)
		defer table.Close()
	}

	if load.Length() > longRunThreshold {
		return diagnoseLongRun(fsys, table, tool, load, opt)
	}
	o := readRun(fsys, table, load)
	o.tool = tool
	return o.Diagnose(opt)
}

// Diagnose returns the bottleneck of a run, its slowdowns and their causes.
func (o *Observations) Diagnose(opt Options) run.Diagnosis {
	o.blackbox = opt.BlackBox
	return o.report(o.findSlowdowns(), o.analyzeWithoutBaseline(run.Span{Start: o.start, End: o.end}))
}

// analyzeWithoutBaseline analyzes all of s as one period, without comparing it with a baseline. It returns nil if s is
// empty.
func (o *Observations) analyzeWithoutBaseline(s run.Span) *finding {
	if s.Length() <= 0 {
		return nil
	}
	return o.analyzePeriod(&slowdownCandidate{Span: s}, nil)
}

// findSlowdowns finds and analyzes the periods in which the clients or a node were slow.
func (o *Observations) findSlowdowns() (out []*finding) {
	severe, moderate := o.slowPeriods()
	// periods in which the store refused operations; they are detected without a baseline
	failing := o.causes.RefusalPeriods()
	severe = unionSpans(slices.Concat(severe, failing))
	episodes := o.findEpisodes(mergeAndDropShort(severe, mergeGap))
	busy := append(mergeAndDropShort(severe, mergeGap), o.idlePeriods()...)
	for _, e := range episodes {
		if e.ns >= significantWait/2 {
			busy = append(busy, e.Span)
		}
	}
	all := run.Span{Start: o.start, End: o.end}
	baselines := subtractSpans(all, slices.Concat(busy, mergeAndDropShort(moderate, mergeGap/2)))
	// If no baseline is long enough, accept a noisy one or the start of the run.
	if len(o.ops) > 0 && len(splitIntoWindows(baselines, minStatsWindow)) == 0 {
		baselines = subtractSpans(run.Span{Start: o.ops[0].due, End: o.end}, busy)
	}
	baselines = slices.DeleteFunc(baselines, func(s run.Span) bool { return o.causes.HasBacklog(s) })
	if len(splitIntoWindows(baselines, minStatsWindow/2)) == 0 &&
		(mostlyFailed(o.opsDue(all)) || o.causes.HasBacklog(all)) {
		f := o.analyzeWithoutBaseline(all)
		f.failing = true
		return []*finding{f}
	}

	// A stall shortly before a slowdown was merged with it above, which may have left no baseline.
	hasBaseline := len(splitIntoWindows(baselines, minStatsWindow/2)) > 0
	if fast, ok := fastPeriodAfterStall(severe); ok && !hasBaseline && !o.causes.HasBacklog(fast) {
		baselines = []run.Span{fast}
		severe = severe[1:]
		moderate = excludeSpan(moderate, run.Span{Start: o.start, End: fast.End})
	}

	found := groupIntoCandidates(episodes, severe, moderate)
	for _, s := range slices.Concat(failing, o.causes.LeaderHandovers()) {
		if i := slices.IndexFunc(found,
			func(candidate *slowdownCandidate) bool { return candidate.Overlap(s) > 0 }); i < 0 && s.Length() > 0 {
			found = append(found, &slowdownCandidate{Span: s, severe: true})
		} else if i >= 0 && found[i].hasWeakEvidence() {
			*found[i] = slowdownCandidate{Span: s, severe: true}
		}
	}
	slices.SortStableFunc(found, func(a, b *slowdownCandidate) int { return cmp.Compare(a.Start, b.Start) })
	for _, candidate := range found {
		f := o.analyzePeriod(candidate, excludeSpan(baselines, candidate.Span))
		if f.usesTracedRequests() && candidate.widen(severe, found) {
			f = o.analyzePeriod(candidate, excludeSpan(baselines, candidate.Span))
		}
		f.failing = mostlyFailed(o.opsDue(candidate.Span)) || slices.ContainsFunc(failing, func(s run.Span) bool {
			return 2*s.Overlap(candidate.Span) > min(candidate.Length(), s.Length())
		})
		if f.failing || f.isReportable() || o.explainedByLoadOrWork(f) {
			out = append(out, f)
		}
	}
	return out
}

// widen extends c to cover each slow period that overlaps c and no other candidate, and reports whether c grew. This is
// needed because c can start out as a wait that is only a side effect of the real cause, and that ends before the
// slowdown does.
func (c *slowdownCandidate) widen(slow []run.Span, all []*slowdownCandidate) bool {
	was := c.Span
	for _, s := range slow {
		if was.Overlap(s) > 0 &&
			!slices.ContainsFunc(all, func(x *slowdownCandidate) bool { return x != c && x.Overlap(s) > 0 }) {
			c.Span = run.Span{Start: min(c.Start, s.Start+scanStep), End: max(c.End, s.End-scanStep)}
		}
	}
	return c.Span != was
}

// explainedByLoadOrWork reports whether a short or mild rise in latency is caused by the store's load or by its own
// work.
func (o *Observations) explainedByLoadOrWork(f *finding) bool {
	if f.before == nil || (!f.severe && f.Length() <= maxNoiseDuration) ||
		(f.impactFactor == 1 && f.latencyRatio() < 3) {
		return false
	}
	f.impactFactor = max(f.impactFactor, f.latencyRatio())
	t := o.explainFinding(f)
	if len(t.Suspects) == 0 {
		return false
	}
	culprit := t.Suspects[0].Culprit
	return !slices.Contains(slices.Collect(maps.Values(rootCauseByState)), culprit) &&
		!slices.ContainsFunc(f.requests.mainDelays(), func(c siteDelay) bool { return rootCauseOf(c.state) == culprit })
}

// report builds the diagnosis from the analyzed slowdowns. whole is the analysis of all observed time, and may be nil.
func (o *Observations) report(slow []*finding, whole *finding) run.Diagnosis {
	d := run.Diagnosis{BlackBox: o.blackbox, Suspects: []run.Suspect{}, Answer: run.AnswerNoSlowdown}
	d.Text = "no operations to diagnose"
	o.addStages(slow, whole)
	o.useToolMetrics(whole)
	var worst *finding
	var worstRank float64
	distortion := ""
	for _, f := range slow {
		o.useToolMetrics(f)
		t := o.explainFinding(f)
		if why := o.externalDistortion(f, t.Suspects); why != "" {
			distortion = why
			continue
		}
		o.missingData = f.statements.addEvidence(t.Suspects, o.missingData)
		d.Slow = append(d.Slow, t)
		d.Suspects = append(d.Suspects, t.Suspects...)
		if rank := f.rank(t.Suspects); worst == nil || rank > worstRank {
			worst = f
			worstRank = rank
			d.Answer = t.Answer
			d.Text = t.Text
			d.Brief = briefSummary(t)
		}
	}
	if whole != nil {
		if why := o.externalDistortion(whole, nil); why != "" {
			distortion = why
			whole = nil
		}
	}
	if distortion != "" && worst == nil {
		d.Answer = run.NotChecked
		d.Text = "not checked: " + distortion
		d.Missing = append(slices.Clone(o.missingData), distortion)
		return d
	}
	if whole != nil && whole.now.latency > 0 && worst == nil {
		d.Text = "no slowdown (" + formatHighestMedian(whole.impact) + ")"
	}
	if f := chooseBottleneckPeriod(worst, whole); f != nil {
		isWhole := whole != nil && f.Span == whole.Span
		d.Bottleneck = o.bottleneck(f, isWhole)
		d.Accounts = o.exportBreakdowns(f, isWhole)
		d.Method = f.method()
		if f.usesTracedRequests() {
			f.requests.replaceEstimatedBreakdowns(d.Accounts, isFromClient)
			d.Graph = f.requests.callGraph(isFromClient)
		} else {
			d.MethodWhy = f.fallbackReason
		}
	}
	d.Missing = o.missingData
	return d
}

// chooseBottleneckPeriod chooses the period for which the bottleneck is reported. It returns the worst slowdown. It
// returns the whole run instead if that slowdown had no client impact, or if it resembles host noise and added little
// to the whole run's latency.
func chooseBottleneckPeriod(worst, whole *finding) *finding {
	if worst == nil || worst.severity() < 0 {
		return whole
	}
	named, _ := worst.mainWaits()
	if whole != nil && !worst.failing && !worst.requestsProveSlowdown() && (len(named) == 0 || named[0].mayBeNoise()) &&
		worst.addedLatency()*float64(worst.Length()) < minMainShare*whole.now.latency*float64(whole.Length()) {
		return whole
	}
	return worst
}

// severity returns a score that ranks slowdowns by their slowdown factor and duration. It is negative if there was no
// client impact.
func (f *finding) severity() float64 {
	if f.impactFactor == 1 && !f.failing {
		return -1 / float64(f.Length()+1)
	}
	factor := 1.0
	if f.before != nil && len(f.impact) > 0 {
		factor = degradationFactor(slices.MaxFunc(f.impact,
			func(a, b run.Felt) int { return cmp.Compare(degradationFactor(a), degradationFactor(b)) }))
	}
	if f.failing {
		factor = max(factor, 100)
	}
	return math.Log(max(factor, 1)) * float64(f.Length())
}
