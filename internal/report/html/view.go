package html

import (
	"fmt"
	"html/template"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/analysis/diagnose"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A pageView is the data that the page template renders.
type pageView struct {
	// Policy is the page's Content Security Policy.
	Policy string
	// Style and Program are the page's inline style and script elements.
	Style, Program template.HTML
	// Data is the chart data in the encoding of [encodeCharts].
	Data string
	// Directory is the name of the run's directory, by which the page recognizes that its files are beside it.
	Directory string
	// Gaps lists the content that is missing from the page because a file could not be read.
	Gaps []MissingContent

	run.Result
	Manifest run.Manifest
	Started  string
	Headline string
	Notes    []string
	// Ranking is the result of a whatif experiment, or nil for any other run.
	Ranking *ranking
	// Next is advice on what to do after a run that did not pass.
	Next string
	// The first screen lists the checks, and has a table of the faults.
	CheckList  checkList
	FaultTable faultTableView
	// ReplicaCheck covers both the data and the positions of the replicas.
	ReplicaCheck struct{ Verdict, Why string }

	Charted        bool // whether the history has operations to draw
	Measured       bool // whether the result has statistics of operations
	HasLimits      bool // whether the latency chart draws the limit of an expectation
	HasBands       bool // whether the charts shade a fault, a load change or an action
	HasMedianChart bool // whether there is a chart of each operation's median latency
	// Bottleneck is nil if the bottleneck only repeats a cause of a slowdown.
	Bottleneck *run.Bottleneck
	Conflicts  []ViolationDiagram
	Outages    []Outage
	Summarized bool     // whether only mean latencies are known
	Spreads    []string // the ids of the latency distribution charts
	// Rows holds a row of charts for each node health metric.
	Rows []MetricRow
	// Quiet holds the titles of the node health metrics that stayed negligible on all nodes.
	Quiet []string
	// Unknown holds the titles of the node health metrics that were not measured for this target.
	Unknown []string
	// Stages holds the ids of the request stage charts.
	Stages []string
	Legend []stageCategory
	// Journeys holds the waterfall of a typical request for each period, such as the baseline or a fault.
	Journeys []Waterfall
	// Requests holds the diagnosis's breakdowns of the mean request latency.
	Requests  []latencyBreakdown
	Calls     *callDiagram
	Waterfall *Waterfall
	Threads   []ChartCell // placeholders for the nodes' thread-time charts
	Flames    *flameGraphs
	// Trust holds the facts that show how reliable the measurements are.
	Trust []ListItem
	// Limits holds caveats on what the run cannot show.
	Limits    []string
	File      string   // text of the scenario file
	Recovered []string // lines that describe how the store recovered

	About    scenarioInfo
	Diagrams []topologyDiagram
	Medians  [][]string // a table of the median latency by fault and operation, with a header row
	Errors   bool       // whether any operation failed, was late or has an unknown outcome
	Events   []eventRow
	Logs     *logView
	Omitted  struct{ Diagrams, Medians, Journeys, Events, Outages int }
	logs     *nodeLogs
}

// A section is an entry of the page's navigation.
type section struct{ ID, Title string }

// Sections returns the sections that have something to show, in page order.
func (v *pageView) Sections() (out []section) {
	add := func(id, title string, shown bool) {
		if shown {
			out = append(out, section{id, title})
		}
	}
	add("conflicts", v.conflictsTitle(), len(v.Conflicts) > 0)
	add("ranking", "Ranking", v.Ranking != nil)
	add("first", "Overview", v.Charted || len(v.CheckList.Shown)+len(v.FaultTable.Rows) > 0)
	add("diagnosis", "Evidence", v.FaultTable.HasEvidence() || v.Bottleneck != nil)
	add("topology", "Topology", len(v.Diagrams) > 0)
	add("calls", "Call graph", v.Calls != nil)
	add("account", "Time account", len(v.Threads)+len(v.Requests) > 0)
	add("stages", "Requests", len(v.Stages)+len(v.Medians) > 0)
	add("flames", "Flame graphs", v.Flames != nil)
	add("times", "Distribution", v.HasMedianChart || len(v.Spreads) > 0 || v.Measured)
	add("outages", "Availability", v.Errors || len(v.Outages)+len(v.ClientErrors) > 0)
	add("nodes", "Node metrics", len(v.Rows) > 0)
	add("events", "Events", len(v.Events) > 0)
	add("logs", "Logs", v.Logs != nil)
	add("answers", "Correctness", true)
	add("trust", "Validity", true)
	return out
}

func (v *pageView) conflictsTitle() string {
	if v.Story != nil {
		return "Story"
	}
	return "Violation"
}

// MarksLeader reports whether a topology diagram marks a node as a leader.
func (v *pageView) MarksLeader() bool {
	return slices.ContainsFunc(v.Diagrams, func(d topologyDiagram) bool { return d.HasLeader })
}

// Has reports whether the page has a section.
func (v *pageView) Has(id string) bool {
	return slices.ContainsFunc(v.Sections(), func(s section) bool { return s.ID == id })
}

// HasFinding reports whether a violation's diagram or a failed node precedes the overview.
func (v *pageView) HasFinding() bool { return len(v.Conflicts)+len(v.FailedNodes) > 0 }

// ShowsReason reports whether the header quotes the verdict's reason, because the headline gives only its kind and no
// conflict has its details.
func (v *pageView) ShowsReason() bool {
	return v.Verdict == run.Inconclusive || (v.Story != nil && len(text.AllViolations(v.Result)) == 0)
}

// StayedDegraded reports whether the store did not return to normal by itself, which the header then says.
func (v *pageView) StayedDegraded() bool { return text.StayedDegraded(v.Recovery) }

// templateFuncs are the functions that the page template can call.
var templateFuncs = template.FuncMap{
	"mark":         verdictMark,
	"word":         text.VerdictLabel,
	"stores":       text.StoreSentences,
	"time":         quantity.Time,
	"opsRate":      text.FormatRate,
	"clientErrors": text.DescribeClientErrors,
	"opsCount":     text.FormatIfMeasured,
	"percentile":   text.FormatPercentile,
	"downtime":     text.DescribeDowntime,
	"toolNotes":    text.LatencyTableNotes,
	"at":           text.FormatRunTime,
	"rounded":      text.RoundMeasurements,
	"lost":         text.DescribeLostWriteCount,
	"losses":       text.DescribeLostWriteGroups,
	"example":      text.DescribeLostWrite,
	"join":         func(s []string) string { return strings.Join(s, ", ") },
	"quantity":     formatMetricValue,
	"least":        func(a, b int) int { return min(a, b) },
	"target":       describeTarget,
	"entry":        plan.EntryID,
	"qualify":      text.QualifySuspect,
	"repeat":       text.DescribeRepeat,
	"bottleneck":   text.DescribeBottleneck,
	"tableTitle":   text.TableTitle,
	"rowSite":      text.DescribeRowSite,
	"rowRequests":  text.DescribeRowRequests,
	"remedy":       func(b run.Bottleneck) run.Suspect { return text.BottleneckAsSuspect(b).WithRemedy() },
	"rowShare":     text.FormatRowShare,
	"impact":       text.FormatImpact,
	"unknownCause": func() string { return text.UnknownCause },
}

// formatMetricValue formats a metric value from the diagnosis with its unit.
func formatMetricValue(v float64, unit string) string {
	if unit == "share" {
		return quantity.ThreeDigits(100*v) + " %"
	}
	return text.FormatQuantity(v, unit)
}

// verdictMark returns the symbol that is shown with a verdict, so that the page conveys nothing by colour alone.
func verdictMark(word any) string { return text.VerdictSymbol(fmt.Sprint(word)) }

// A pageTask computes one part of the page, concurrently with other tasks. A run's files may be damaged in unforeseen
// ways, so an error or a panic in a task removes only its part from the page.
type pageTask struct {
	missingOnError string
	compute        func() error
	err            error
}

func (p *pageTask) run() {
	defer func() {
		if panicValue := recover(); panicValue != nil {
			p.err = fmt.Errorf("unexpected data in the run's files: %v", panicValue)
		}
	}()
	p.err = p.compute()
}

// runTasks runs the tasks concurrently, waits for them, and records a gap for each task that failed.
func (r *runData) runTasks(tasks ...*pageTask) {
	var wg sync.WaitGroup
	for _, p := range tasks {
		wg.Go(p.run)
	}
	wg.Wait()
	for _, p := range tasks {
		r.gaps.add(p.missingOnError, p.err)
	}
}

// HasBounds reports whether a latency may be only a lower bound.
func (v *pageView) HasBounds() bool {
	return slices.ContainsFunc(v.Phases, func(p run.Phase) bool { return p.Ops["all"].Response.Unanswered > 0 })
}

// clientStats holds the statistics of the history, collected in one pass.
type clientStats struct {
	timeline     *timeline
	distribution *phaseLatencies
	availability *opstats.Availability
	medians      periodLatencies
	hasErrors    bool
	hasDropped   bool // a load tool dropped requests
}

func (c *clientStats) add(op *history.Op) {
	c.timeline.add(op)
	c.distribution.add(op, c.timeline.timeout)
	c.medians.add(op, c.timeline.timeout)
	c.hasDropped = c.hasDropped || op.DroppedByTool()
	c.hasErrors = c.hasErrors || op.Outcome != history.OK || opstats.IsLate(op, c.timeline.timeout)
	c.availability.Add(op)
}

// buildView reads the remaining files of the run, and returns the template's data and the charts.
func (r *runData) buildView() (*pageView, Charts) {
	res := text.MarkSkippedChecks(r.result)
	res.FailedNodes = r.failedNodes()
	v := &pageView{
		Result: res, Manifest: r.manifest, Started: formatStartTime(r.manifest), Headline: headline(res),
		Next: text.NextStepAdvice(res), Recovered: text.RecoveryLines(res.Recovery),
		Trust: reliabilityItems(res),
		Notes: text.VerdictNotes(res), Measured: text.HasOperations(res), Summarized: text.HasOnlyMeanLatencies(res),
	}
	v.ReplicaCheck.Verdict, v.ReplicaCheck.Why = text.DescribeReplicas(res)
	v.Ranking = r.readRanking()
	if c := res.Recovery; res.Verdict == run.Violation && c != nil && c.Class == run.Recovered {
		v.Recovered = nil // The latency recovered but the data did not, so "recovered" would mislead.
	}
	v.CheckList = listChecks(res)
	v.FaultTable = newFaultTableView(res)
	v.Bottleneck = text.DistinctBottleneck(res.Diagnosis)
	c := clientStats{timeline: r.emptyTimeline(), distribution: newPhaseLatencies(res.Phases)}
	c.availability = collectOutages(&r.load, res.Phases, &v.Outages)
	c.medians.histograms = map[periodKindKey]*opstats.Distribution{}
	c.medians.periods, v.Omitted.Medians = periodsOf(res)
	end := c.timeline.load.End
	historyTask := &pageTask{
		missingOnError: "some or all client operations",
		compute:        func() error { return r.forEachOp(c.add) },
	}
	if end == 0 { // Without phases, only the operations show how long the run was.
		r.runTasks(historyTask)
		historyTask = &pageTask{compute: func() error { return nil }}
		end = int64(len(c.timeline.slices)) * c.timeline.width
	}
	var nodes *nodeMetrics
	var traces *requestTraces
	var threads []Chart
	r.runTasks(historyTask,
		&pageTask{missingOnError: "some or all node metrics", compute: func() (err error) {
			if end > 0 { // A run of zero length has nothing to chart.
				nodes, err = readNodeMetrics(r.fsys, end)
			}
			return err
		}},
		&pageTask{missingOnError: "the latency breakdown", compute: func() (err error) {
			traces, err = readRequestTraces(r.fsys, end, c.medians.periods)
			return err
		}},
		&pageTask{missingOnError: "the time account of the nodes", compute: func() error {
			if end > 0 {
				// Ignore the error: other tasks report damage to the same files.
				accounts, _ := diagnose.Timeline(r.fsys, threadTimeWindowCount(end))
				v.Threads, threads = threadTimeCharts(accounts)
			}
			return nil
		}},
		&pageTask{missingOnError: "some or all of the flame graphs", compute: func() (err error) {
			v.Flames, err = readFlames(r.fsys, res, end)
			return err
		}},
		&pageTask{
			missingOnError: "some or all logs",
			compute:        func() (err error) { v.logs, err = r.readLogs(res, end); return err },
		},
		&pageTask{
			missingOnError: "the topology",
			compute:        func() error { v.Diagrams, v.Omitted.Diagrams = r.diagrams(); return nil },
		},
		&pageTask{
			missingOnError: "the timeline of the violation",
			compute:        func() (err error) { v.Conflicts, err = conflictDiagrams(r.fsys, res); return err },
		},
	)
	r.runTasks(&pageTask{missingOnError: "the latency of background operations", compute: func() error {
		return c.addBackground(r.fsys, backgroundKinds(res, r.load.Kind), end)
	}})
	c.timeline.finish()
	v.Charted = len(c.timeline.slices) > 0
	c.availability.Finish(end)
	v.Outages, v.Omitted.Outages = keepMostImportant(v.Outages, func(o Outage) int64 { return o.Start - o.End })
	data := Charts{ // Use empty lists instead of nil, so that the JSON has no null.
		End: seconds(end), Phases: []Band{}, Faults: entryBands(res, end), Marks: append([]Mark{}, r.marks()...),
		Charts: clientCharts(res, c.timeline),
	}
	data.Marks = dropExcessMarks(slices.DeleteFunc(data.Marks, func(m Mark) bool { return m.At > data.End }))
	data.Charts[0].markLateDeadlines(data.End)
	v.HasLimits = slices.ContainsFunc(data.Charts[0].Limits, func(l Limit) bool { return l.OffChart == "" })
	v.HasBands = len(data.Faults) > 0
	v.HasMedianChart = slices.ContainsFunc(data.Charts, func(c Chart) bool { return c.ID == mediansChartID })
	v.About = readScenarioInfo(r.fsys)
	v.Errors = c.hasErrors
	addPlannedRate(&data.Charts[1], v.About.Load, res, c.timeline)
	for _, p := range res.Phases {
		data.Phases = append(data.Phases, Band{Start: seconds(p.Start), End: seconds(p.End), Text: p.Name})
	}
	for _, chart := range c.distribution.charts() {
		v.Spreads = append(v.Spreads, chart.ID)
		data.Charts = append(data.Charts, chart)
	}
	if nodes != nil {
		var charts []Chart
		v.Rows, charts, v.Quiet, v.Unknown = nodes.signalRows()
		data.Charts = append(data.Charts, charts...)
	}
	v.Calls = layOutCallGraph(res.Diagnosis.Graph)
	if v.Calls != nil {
		waterfall, err := readWaterfall(r.fsys, res.Diagnosis.Graph)
		r.gaps.add("the waterfall of the slowest request", err)
		v.Waterfall = waterfall
	}
	v.Requests = latencyBreakdowns(res.Diagnosis.Accounts, res.Phases)
	data.Charts = append(data.Charts, threads...)
	if v.Flames != nil {
		data.Flames = v.Flames.graphs
		// The section of flame graphs lists the missing function names, so the limitations need not repeat them.
		res.Diagnosis.Missing = slices.DeleteFunc(slices.Clone(res.Diagnosis.Missing),
			func(missing string) bool { return slices.Contains(v.Flames.Missing, missing) })
	}
	v.Limits = limitations(r.manifest, res)
	if traces != nil {
		v.Legend = traces.legend
		v.Journeys = traces.waterfalls
		v.Omitted.Journeys = traces.omitted
		for _, chart := range traces.charts {
			v.Stages = append(v.Stages, chart.ID)
			data.Charts = append(data.Charts, chart)
		}
	}
	if !v.Summarized && !c.hasDropped { // otherwise the history lacks latencies, and only the result has the medians
		v.Medians = c.medians.table(slices.Sorted(slices.Values(c.timeline.kinds)))
	}
	v.Events, v.Omitted.Events = eventRows(r.events, res)
	if v.logs != nil {
		v.logs.events = eventsAmongLogLines(v.Events, res)
		v.Logs = v.logs.buildLogView(res, logBudgetBytes)
		if v.Logs != nil && v.Logs.Timed && end >= minLogRateSliceNS {
			v.Logs.Charted = true
			data.Charts = append(data.Charts, v.logs.rateChart())
		}
	}
	for _, c := range v.Conflicts {
		if c.Story != nil {
			c.Story.OpensLogs = v.Logs != nil
		}
	}
	if text, err := readScenario(r.fsys); err == nil {
		v.File = text
	}
	v.Gaps = r.gaps
	return v, data
}

// formatStartTime returns the run's start time in UTC, to the second, or "" if it is unknown.
func formatStartTime(m run.Manifest) string {
	t, err := time.Parse(time.RFC3339Nano, m.Started)
	if err != nil {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}
