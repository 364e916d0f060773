package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

// A finding is the analysis of one period: how much the clients were affected, and the table of their added time.
type finding struct {
	run.Span
	table        table
	byCause      []run.Span // the parts of the period that have different main causes
	baselineSpan run.Span
	now, before  *timeBreakdown // before holds the baseline's typical measurements, and is nil without a baseline
	baseline     *finding       // the analysis of the baseline itself; may be nil
	class        int            // the class of requests that lost the most time

	impact                  []run.Felt
	offeredRate, servedRate float64 // scheduled and successful requests per second
	failing                 bool    // whether most requests failed, or queued without bound
	hidden                  *row    // set if clients were not affected: the wait of the node that was slow

	estimated      []*row           // the meters' rows
	requests       *requestAnalysis // the traced requests; nil if they cannot be used
	fallbackReason string           // why the meters explain the period, if they do
	longPolls      []run.Row        // the rows of an inspection's possible long polls
	triggers       []*causes.Trigger

	functions           map[cause]run.Signal // the function to which the stack samples attribute each cause
	linkDelays          map[delaySite]linkDelay
	statements          statementLoads
	programs            map[string]string // the name of each node's busiest process
	outerThrottledShare float64           // fraction of the time in which a CPU quota throttled brownout itself
}

// A cause is a state, such as waiting for the disk, at one node.
type cause struct {
	state run.State
	node  string
}

// analyzePeriod measures the period s, and compares it with baseline unless that is empty.
func (o *Observations) analyzePeriod(s, baseline run.Span) *finding {
	f := &finding{Span: s, baselineSpan: baseline, failing: mostlyFailed(o.opsDue(s))}
	f.outerThrottledShare, _ = o.nodes[hostNode]["host.outer_throttled_ns"].rate(s.Start, s.End)
	f.impact = o.clientImpact(s, baseline)
	f.offeredRate, f.servedRate = o.offeredAndServedRates(s)

	var parts []*timeBreakdown
	f.now, parts = o.measureSlices(s)
	if baseline.Length() > 0 {
		whole, usual := o.measureSlices(baseline)
		f.before = typicalBreakdown(usual, f.now.leader, 0.5)
		f.baseline = &finding{Span: baseline, now: whole, estimated: estimateRows(whole, fitSlices(usual, nil, nil), nil)}
		f.baseline.offeredRate, f.baseline.servedRate = o.offeredAndServedRates(baseline)
		o.explainLinkDelays(f.baseline, f.baseline.estimated...)
	}

	// Writes pass through more states than reads, so they are preferred unless reads lost clearly more time.
	f.class = btoi(f.now.classes[1].count > 0 && 2*f.addedLatency(1) >= f.addedLatency(0))
	fitted := fitSlices(parts, f.before, o.harmlessWaits(f))
	f.estimated = estimateRows(f.now, fitted, f.before)
	f.byCause = splitByCause(fitted, f.usualLatency())
	f.requests, f.fallbackReason = o.analyzeRequests(f)
	f.fillTable()
	o.locateRows(f)
	o.explainLinkDelays(f, f.table.rows...)
	return f
}

func (f *finding) addedLatency(class int) float64 {
	return f.now.classes[class].addedTo(f.before.class(class))
}

// usualLatency returns the time that the mean request would have taken in the baseline, or 0 without one.
func (f *finding) usualLatency() float64 {
	return f.now.meanOverClasses([2]float64{f.before.class(0).latency, f.before.class(1).latency})
}

// fillTable builds f.table from the meters, the stages and the traced requests, and annotates it with f.triggers.
func (f *finding) fillTable() {
	t := &f.table
	*t = table{}
	for _, r := range f.estimated {
		t.rows = append(t.rows, new(*r))
	}

	for class, requests := range f.now.classes {
		f.completeClass(class)
		t.total += f.addedLatency(class) * safeDiv(requests.count, f.now.requestCount())
	}
	for _, r := range t.rows {
		r.ns = f.now.meanOverClasses(r.byClass)
	}

	if f.requests != nil {
		t.addTraced(f.requests)
		for _, r := range t.rows { // the tracer may have found that requests did not wait for what a meter shows
			r.isCause = r.isCause && r.ns >= minMainShare*r.ownNS
		}
	}

	f.annotate(f.triggers)
	if f.before != nil || len(t.causes()) > 0 {
		t.markLargestCause(f.usualLatency())
	}
	t.unmarkSmallCauses()
	if f.before != nil && len(t.causes()) == 0 && 2*t.unattributed() > t.total {
		f.addSaturatedResource()
	}
}

// addSaturatedResource gives the unattributed time to a resource that was saturated in the baseline too. Its queue
// can grow while its meters stay the same.
func (f *finding) addSaturatedResource() {
	for _, r := range f.now.addedWaits(nil) {
		if r.utilization >= saturatedUtilization && r.standsOut && f.now.nodes[r.node].requestShare > 0 {
			r.ns, r.isCause, r.isIndirect = f.table.unattributed(), true, true
			r.addEvidence("%s busy, so requests queued for it", formatPercent(r.utilization))
			f.table.rows = append(f.table.rows, r)
			return
		}
	}
}

// completeClass corrects the meters' estimates for one class of requests with the stages, and adds the wait for a
// free client to the causes that kept the clients busy.
func (f *finding) completeClass(class int) {
	rows := f.table.rows
	for _, r := range rows {
		r.ns = 0
	}
	rest := grant(rows, f.addedLatency(class), func(r *row) float64 { return f.timeByStages(r, class) })

	requests := f.now.classes[class]
	queuedPerServed := safeDiv(requests.latency-requests.serviceTime, requests.serviceTime)
	grant(rows, rest, func(r *row) float64 { return r.ns * queuedPerServed * float64(btoi(r.isCause)) })
	for _, r := range rows {
		r.byClass[class] = r.ns
	}
}

// locateRows looks up the functions, statements and programs in which the rows of f spend their time.
func (o *Observations) locateRows(f *finding) {
	var baselines []run.Span
	if f.baselineSpan.Length() > 0 {
		baselines = []run.Span{f.baselineSpan}
	}
	f.statements = o.measureStatements(f.Span, baselines)

	f.functions = map[cause]run.Signal{}
	for _, r := range slices.Concat(f.table.causes()...) {
		if sig, ok := o.functionEvidence(r.cause(), f.Span, baselines); ok {
			f.functions[r.cause()] = sig
		}
	}

	f.programs = map[string]string{}
	for name, n := range collectTraffic(o.requests, f.Span).nodes {
		f.programs[name], _ = maxEntry(n.cpuByThread)
		if len(n.slowRequests) > 0 {
			f.programs[name] = cmp.Or(n.slowRequests[0].Command, f.programs[name])
		}
	}
}

// method returns the source of most of the time in the first cause.
func (f *finding) method() run.Method {
	if causes := f.table.causes(); f.requests != nil && (len(causes) == 0 || f.isMostlyTraced(causes[0])) {
		return run.MethodRequestTracing
	}
	return run.MethodNodeMetrics
}

// isMostlyTraced reports whether the rows' evidence comes from the tracer: it measured most of their time, or no meter
// shows them.
func (f *finding) isMostlyTraced(rows []*row) bool {
	traced := 0.0
	for _, r := range rows {
		if r.traced != nil {
			traced += r.traced.increase() / f.requests.addedLatency()
		}
	}
	return 2*traced > f.table.share(rows...) || (traced > 0 && !rows[0].hasMeter())
}

// slowTime returns the period of f, and the time that it added to the mean request.
func (f *finding) slowTime() run.SlowTime {
	t := run.SlowTime{Start: f.Start, End: f.End}
	if f.hidden == nil {
		t.Added = math.Round(f.table.total)
	}
	return t
}

// severity ranks slowdowns by what they cost the clients.
func (f *finding) severity() float64 { return f.slowTime().CostDuring(f.Span) }
