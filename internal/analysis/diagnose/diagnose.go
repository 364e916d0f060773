// Package diagnose finds the bottleneck of a run and the cause of each slowdown, with the evidence.
//
// The diagnosis does not know which faults were injected. Through [OperatorView] it reads only what an operator could
// see (telemetry, stacks, client latencies, trace records, logs), and never the plan or the scenario.
//
// The clients' latencies decide whether there was a slowdown: see [Observations.slowPeriods]. Each slowdown gets one
// [table] of the time that it added to a request. Meters ([stateMeter]), the store's stages and traced requests
// ([callGraphWalk]) only fill the table's rows, and package causes only annotates them. The answer is the rows that
// alone would be a slowdown. Without a baseline, as for an [Inspection], it is the rows that exceed a fixed limit.
//
// usual.go finds the usual latency, and slowdowns.go the slow periods. meter_rows.go and traced_rows.go fill the table
// of table.go, and effects.go says which row can account for which. To change a rule, score recorded runs with
// make blindtest AGAIN="DIR…".
package diagnose

import (
	"cmp"
	"io/fs"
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
	return o.analyzePeriod(s, run.Span{})
}

// findSlowdowns finds and analyzes the periods in which the clients or a node were slow.
func (o *Observations) findSlowdowns() (out []*finding) {
	all := o.recent()
	if len(o.opsDue(all)) == 0 {
		return nil
	}
	slow, blips := o.slowPeriods()
	unusable := slices.Concat(slow, subtractSpans(run.Span{Start: o.start, End: o.end}, o.keptSpans()))
	episodes := o.findEpisodes(unusable)
	baselines := o.findBaselines(unusable, episodes)
	slow, blips = spansFrom(all.Start, slow), spansFrom(all.Start, blips)

	neverKeptUp := len(baselines) == 0 && mostlyFailed(o.opsDue(all))
	if neverKeptUp || (len(slow) == 0 && o.causes.RefusesRequests(all)) {
		f := o.analyzeWithoutBaseline(all)
		f.failing = true
		return []*finding{f}
	}
	for _, s := range slow {
		out = append(out, o.analyzeSlowdown(s, nearestBaseline(baselines, s))...)
	}

	// A search through all of a run has to ignore mild and short rises, because a host produces many. It is different
	// if a node's meters or its log point to the period.
	for _, e := range episodes {
		if slices.ContainsFunc(out, func(f *finding) bool { return f.Touches(e.active) && f.names(e.state) }) {
			continue
		}
		for _, s := range spansFrom(all.Start, subtractSpans(e.active, slow)) {
			if s != e.active && s.Length() < minSlowdownLength {
				continue
			}
			if f := o.analyzeEpisode(e, s, excludeSpan(baselines, s)); f != nil {
				out, slow = append(out, f), append(slow, s)
			}
		}
	}
	for _, s := range blips {
		baseline := nearestBaseline(excludeSpan(baselines, s), s)
		if baseline.Length() == 0 || slices.ContainsFunc(slow, s.Touches) {
			continue
		}
		f := o.analyzePeriod(s, baseline)
		o.completeTable(f)
		certain := rowsWhere(f.table.rows, func(r *row) bool {
			return r.isCause && (r.trigger != nil || r.isExact || !slices.Contains(hostStates, r.state))
		})
		if 2*f.table.share(certain...) > 1 {
			out = append(out, f)
		}
	}

	slices.SortStableFunc(out, func(a, b *finding) int { return cmp.Compare(a.Start, b.Start) })
	return out
}

// analyzeSlowdown analyzes a slow period, in parts if its main cause changes.
func (o *Observations) analyzeSlowdown(s, baseline run.Span) (parts []*finding) {
	whole := o.analyzePeriod(s, baseline)
	if len(whole.byCause) == 1 {
		return []*finding{o.withoutLeadIn(whole)}
	}

	for _, part := range whole.byCause {
		parts = append(parts, o.analyzePeriod(part, baseline))
	}
	return parts
}

// withoutLeadIn leaves out a beginning that precedes all causes and is too short to be a slowdown of its own, as when
// the host stalled shortly before a fault.
func (o *Observations) withoutLeadIn(f *finding) *finding {
	s, baseline := f.Span, f.baselineSpan
	onset := s.End
	for _, rows := range f.table.causes() {
		onset = min(onset, rows[0].active.Start)
	}
	for _, r := range rowsWhere(f.estimated, func(r *row) bool { return r.isCause }) { // too small to be named
		onset = min(onset, r.active.Start)
	}

	lead := run.Span{Start: s.Start, End: max(onset, s.Start)}
	isMinor := o.clientStatsIn(lead).mean.value < o.clientStatsIn(s).mean.value
	if lead.Length() > minStatsWindow && lead.Length() < mergeGap+scanWindow && isMinor {
		return o.analyzePeriod(run.Span{Start: onset, End: s.End}, baseline)
	}
	return f
}

// names reports whether one of f's causes has time in a state.
func (f *finding) names(state run.State) bool {
	return slices.ContainsFunc(slices.Concat(f.table.causes()...), func(r *row) bool { return r.state == state })
}

// completeTable fills f's table again, with the sources that are read only once for a whole run.
func (o *Observations) completeTable(f *finding) {
	isHealthy := f.before == nil && f.table.total < slowWaitLimit
	if !isHealthy {
		f.triggers = o.findTriggers(f)
	}
	f.fillTable()
}

// report builds the diagnosis from the analyzed slowdowns. whole is the analysis of all observed time, and may be nil.
func (o *Observations) report(slow []*finding, whole *finding) run.Diagnosis {
	d := run.Diagnosis{BlackBox: o.blackbox, Suspects: []run.Suspect{}, Answer: run.AnswerNoSlowdown}
	o.addStages(slow, whole)
	o.useToolMetrics(whole)

	var worst *finding
	distortion := ""
	for _, f := range slow {
		o.useToolMetrics(f)
		o.completeTable(f)
		t := o.explainFinding(f)
		if why := o.externalDistortion(f, t.Suspects); why != "" {
			distortion = why
			continue
		}
		d.Slow = append(d.Slow, t)
		d.Suspects = append(d.Suspects, t.Suspects...)
		if worst == nil || f.severity() > worst.severity() {
			worst = f
			d.Answer, d.Text, d.Brief = t.Answer, t.Text, briefSummary(t, f.dividedTime())
		}
	}
	if whole != nil && worst == nil {
		distortion = cmp.Or(o.externalDistortion(whole, nil), distortion)
		d.Text = "no slowdown (" + formatHighestMedian(whole.impact) + ")"
		if len(o.ops) < minQuantileOps {
			distortion = "there were too few requests to tell whether some were slow"
		}
	}

	switch {
	case worst == nil && distortion != "":
		d.Answer = run.NotChecked
		d.Text = "not checked: " + distortion
		o.missingData = append(o.missingData, distortion)
	case worst != nil && worst.hidden == nil && (whole == nil || worst.Span != whole.Span):
		o.addBottleneck(&d, worst, run.SlowdownWindow)
	case whole != nil:
		o.completeTable(whole)
		o.addBottleneck(&d, whole, run.WholeRun)
	default:
		d.Text = cmp.Or(d.Text, "no operations to diagnose")
	}
	d.Missing = o.missingData
	return d
}

// addBottleneck adds the bottleneck, the accounts and the call graph of f's period to d.
func (o *Observations) addBottleneck(d *run.Diagnosis, f *finding, window run.Window) {
	d.Bottleneck = f.bottleneck(o.suspects(f), window)
	d.Accounts = o.exportAccounts(f, window)
	d.Method = f.method()
	if d.Method == run.MethodNodeMetrics {
		d.MethodWhy = f.fallbackReason
		return
	}
	f.requests.replaceEstimatedBreakdowns(d.Accounts)
	d.Graph = f.requests.callGraph()
}
