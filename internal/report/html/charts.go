package html

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// Charts is the data that the page's script draws; web/data.js declares the same types. Points in time are in seconds
// since the start of the run, and latencies are in ns.
type Charts struct {
	Start  float64      `json:"start"`
	End    float64      `json:"end"`
	Phases []Band       `json:"phases"`
	Faults []Band       `json:"faults"`
	Marks  []Mark       `json:"marks"`
	Charts []Chart      `json:"charts"`
	Flames []FlameGraph `json:"flames,omitempty"` // one graph for each node and profile
}

// A Band is a labelled time interval that a chart highlights: a phase, fault, scheduled load change or operator action.
type Band struct {
	Start     float64 `json:"start"`
	End       float64 `json:"end"`
	Text      string  `json:"text"`
	Name      string  `json:"name,omitempty"`  // the label, if Text is too long for one: the fault's id and short name
	ShortText string  `json:"short,omitempty"` // shorter label for narrow bands: the fault's id

	// In an overlay of runs, Text is built from the fault's own label and the names of the runs that had the fault.
	Fault string   `json:"-"`
	Runs  []string `json:"-"`
}

// A Mark is a labelled point in time in a chart.
type Mark struct {
	At   float64 `json:"at"`
	Text string  `json:"text"`
	Kind string  `json:"kind"` // one of "leader", "fix" and "exit"
}

// A Chart plots lines over time or over percentiles.
type Chart struct {
	ID   string `json:"id"`   // the id of the HTML element to draw into
	Unit string `json:"unit"` // the unit of the y axis: "ns", "per_s", "share", "count" or what is counted
	// XAxis selects the x axis: "time", or "share" for percentiles on a scale of nines (90 %, 99 %, 99.9 %).
	XAxis      string   `json:"over"`
	Log        bool     `json:"log,omitempty"`
	Stacked    bool     `json:"stack,omitempty"` // whether the lines are stacked
	HideLegend bool     `json:"small,omitempty"` // whether the legend is hidden
	ShowLabels bool     `json:"names,omitempty"` // whether the faults and marks in the chart get labels
	Top        float64  `json:"top,omitempty"`   // the y axis extends to at least this value
	X          Numbers  `json:"x"`
	Lines      []Line   `json:"lines"`
	Limits     []Limit  `json:"limits,omitempty"`
	Heat       *HeatMap `json:"heat,omitempty"` // heat map behind the lines
}

// A Line is one series of a chart.
type Line struct {
	Text   string  `json:"text"`
	Values Numbers `json:"values"`           // NaN for missing values
	Colour int     `json:"colour"`           // index into the page's palette
	Dash   int     `json:"dash,omitempty"`   // the dash pattern, which distinguishes lines of one colour; 0 is solid
	Bounds []int   `json:"bounds,omitempty"` // the indexes of the values that are only lower bounds
}

// A Limit is the threshold of an expectation over the interval to which it applies.
type Limit struct {
	Start   float64 `json:"start"`
	End     float64 `json:"end"`
	Value   float64 `json:"value"` // the threshold; 0 if the limit is a deadline at the time End
	Text    string  `json:"text"`
	Verdict string  `json:"verdict"`
	Colour  int     `json:"colour"` // the colour of the chart line that the limit applies to
	// OffChart is the side of the chart beyond which a distant limit lies: "above", "below" or "after". Such a limit
	// gets only a label at that edge, because an axis that reached it would flatten the lines.
	OffChart string `json:"off,omitempty"`
}

// Numbers is a list of values that is encoded as JSON with four significant digits. NaN is encoded as null.
type Numbers []float64

// MarshalJSON implements [json.Marshaler].
func (n Numbers) MarshalJSON() ([]byte, error) {
	out := make([]*json.Number, len(n))
	for i, v := range n {
		if !math.IsNaN(v) && !math.IsInf(v, 0) {
			s := json.Number(formatFourDigits(v))
			out[i] = &s
		}
	}
	return json.Marshal(out)
}

// formatFourDigits formats v with four significant digits and without an exponent.
func formatFourDigits(v float64) string {
	if v == 0 {
		return "0"
	}
	unit := math.Pow(10, math.Floor(math.Log10(math.Abs(v)))-3)
	if unit >= 1 {
		return fmt.Sprintf("%.0f", math.Round(v/unit)*unit)
	}
	return strings.TrimRight(strings.TrimRight(fmt.Sprintf("%.*f", int(-math.Round(math.Log10(unit))), v), "0"), ".")
}

// seconds converts nanoseconds to seconds, rounded to the millisecond.
func seconds(ns int64) float64 { return math.Round(float64(ns)/1e6) / 1e3 }

// A latencyCurve identifies a latency line in a chart, such as the p99 of puts. An expectation can set a limit on it.
type latencyCurve struct {
	quantile string // a percentile such as p99, or max or mean
	kind     string // kind of operation, or "all"
}

// String returns the curve's name as it is written in an expectation.
func (c latencyCurve) String() string { return strings.TrimSuffix(c.quantile+"("+c.kind+")", "(all)") }

// maxCurves is the number of latency lines that a reader can still distinguish in one chart.
const maxCurves = 6

// clientCharts returns the charts of client metrics: latency with its heat map, throughput, errors and,
// for a load with many kinds of operation, the median latency of each kind.
func clientCharts(r run.Result, t *timeline) []Chart {
	limits := expectationLimits(r, t)
	kinds := slices.Clone(t.kinds)
	var curves []latencyCurve
	for _, l := range limits {
		if l.curve != (latencyCurve{}) && !slices.Contains(curves, l.curve) && len(curves) < maxCurves {
			curves = append(curves, l.curve)
		}
		if k := history.Kind(cmp.Or(l.curve.kind, l.throughputKind)); k != "" && !slices.Contains(kinds, k) {
			kinds = append(kinds, k)
		}
	}
	if text.HasOnlyMeanLatencies(r) {
		curves = []latencyCurve{{metric.Mean, "all"}}
	} else {
		if len(curves) == 0 {
			curves = []latencyCurve{{"p99", "all"}}
		}
		curves = t.withMedianCurves(curves)
	}
	delivery := string(history.Delivery)
	if slices.Contains(t.kinds, history.Delivery) &&
		!slices.ContainsFunc(curves, func(c latencyCurve) bool { return c.kind == delivery }) {
		curves = append(curves, latencyCurve{"p99", delivery})
	}
	x := t.midpoints()
	colours := operationColours(kinds)
	response := Chart{ID: "response", Unit: "ns", XAxis: "time", Log: true, ShowLabels: true, X: x}
	if !text.HasOnlyMeanLatencies(r) {
		response.Heat = t.heatMap()
	}
	drawn := map[string]int{}
	for _, c := range curves {
		line := t.latencyLine(c, c.String(), colours[c.kind])
		line.Dash = drawn[c.kind]
		response.Lines = append(response.Lines, line)
		drawn[c.kind]++
	}
	done := func(c *opCounts) int64 { return c.completed }
	rate := Chart{ID: "throughput", Unit: "per_s", XAxis: "time", X: x, Lines: []Line{
		{Text: "successful", Colour: totalColour, Values: t.ratePerSecond("all", done)},
		{
			Text: "requested", Colour: slate, Dash: 1,
			Values: t.ratePerSecond("all", func(c *opCounts) int64 { return c.due }),
		},
	}}
	errors := Chart{ID: "errors", Unit: "per_s", XAxis: "time", X: x, Top: 1, Lines: []Line{
		{Text: "failed", Colour: brown, Values: t.ratePerSecond("all", func(c *opCounts) int64 { return c.fail })},
		{
			Text: "unknown outcome", Colour: purple,
			Values: t.ratePerSecond("all", func(c *opCounts) int64 { return c.unknown }),
		},
		{Text: "late", Colour: slate, Values: t.ratePerSecond("all", func(c *opCounts) int64 { return c.late })},
	}}
	if r.Load.Tool != nil {
		// Drop the line of the requested rate, because an external load tool's schedule is unknown.
		rate.Lines = rate.Lines[:1]
	}
	for _, l := range limits {
		l.Colour = colours[cmp.Or(l.curve.kind, l.throughputKind, "all")]
		switch {
		case l.throughputKind != "":
			rate.Limits = append(rate.Limits, l.Limit)
			if !slices.ContainsFunc(rate.Lines, func(line Line) bool { return line.Colour == l.Colour }) {
				rate.Lines = append(rate.Lines,
					Line{Text: l.throughputKind, Colour: l.Colour, Values: t.ratePerSecond(l.throughputKind, done)})
			}
		case slices.Contains(curves, l.curve) || l.curve == latencyCurve{}:
			response.Limits = append(response.Limits, l.Limit)
		}
	}
	response.markDistantLimits()
	rate.markDistantLimits()
	medians := Chart{ID: mediansChartID, Unit: "ns", XAxis: "time", Log: true, X: x}
	for _, kind := range slices.Sorted(slices.Values(t.kinds)) {
		if !slices.Contains(t.background, kind) {
			c := latencyCurve{"p50", string(kind)}
			medians.Lines = append(medians.Lines, t.latencyLine(c, c.String(), colours[c.kind]))
		}
	}
	if len(medians.Lines) <= 2 { // The latency chart already has a line for reads and one for writes.
		return []Chart{response, rate, errors}
	}
	return []Chart{response, rate, errors, medians}
}

// mediansChartID is the id of the chart of each operation's median latency.
const mediansChartID = "medians"

// withMedianCurves adds the median latency of the most frequent write and of the most frequent read to curves, unless
// that operation has a curve. A percentile of all operations can hide a fault that slows only reads or only writes.
func (t *timeline) withMedianCurves(curves []latencyCurve) []latencyCurve {
	for _, reads := range []bool{false, true} {
		median := latencyCurve{"p50", t.mostFrequentKind(reads)}
		if median.kind == "" {
			continue
		}
		if len(t.kinds) == 1 {
			median.kind = string(allKinds)
		}
		isDrawn := slices.ContainsFunc(curves, func(c latencyCurve) bool {
			return c == median || (c.kind == median.kind && len(t.kinds) > 1)
		})
		if !isDrawn && len(curves) < maxCurves {
			curves = append(curves, median)
		}
	}
	return curves
}

// mostFrequentKind returns the most frequent kind of read or of write, or "" if the load has none.
func (t *timeline) mostFrequentKind(reads bool) string {
	var mostFrequent history.Kind
	var maxCount int64
	for i, kind := range t.kinds {
		if kind.IsRead() != reads || slices.Contains(t.background, kind) {
			continue
		}
		var count int64
		for k := range t.slices {
			count += t.slices[k][i+1].due
		}
		if count > maxCount {
			mostFrequent, maxCount = kind, count
		}
	}
	return string(mostFrequent)
}

// A limit is distant if it lies beyond all of a chart's values by more than these factors.
const (
	distantOnLogAxis    = 4
	distantOnLinearAxis = 2
)

// markDistantLimits sets [Limit.OffChart] for the limits that are far from the chart's values.
func (c *Chart) markDistantLimits() {
	var values []float64
	for _, line := range c.Lines {
		values = append(values, line.Values...)
	}
	if c.Heat != nil {
		values = append(values, c.Heat.Rows...)
	}
	values = slices.DeleteFunc(values, func(v float64) bool { return math.IsNaN(v) || v <= 0 })
	if len(values) == 0 {
		return
	}
	low, high := 0.0, slices.Max(values)*distantOnLinearAxis // A linear axis starts at 0.
	if c.Log {
		low, high = slices.Min(values)/distantOnLogAxis, slices.Max(values)*distantOnLogAxis
	}
	for i, limit := range c.Limits {
		switch {
		case limit.Value > high:
			c.Limits[i].OffChart = "above"
		case limit.Value > 0 && limit.Value < low:
			c.Limits[i].OffChart = "below"
		}
	}
}

// markLateDeadlines sets [Limit.OffChart] for the deadlines after the time end, at which the chart ends.
func (c *Chart) markLateDeadlines(end float64) {
	for i, limit := range c.Limits {
		if limit.Value == 0 && limit.End > end {
			c.Limits[i].OffChart = "after"
		}
	}
}

// ratePerSecond returns, for each time slice, the value of count divided by the slice's width in seconds. A slice that
// the load covers only in part has no rate, which would look like a drop.
func (t *timeline) ratePerSecond(kind string, count func(*opCounts) int64) Numbers {
	rates := t.mapSlices(kind, func(c *opCounts) float64 { return float64(count(c)) / t.sliceSeconds() })
	for i := range rates {
		if start := int64(i) * t.width; t.load.End > 0 && (start < t.load.Start || start+t.width > t.load.End) {
			rates[i] = math.NaN()
		}
	}
	return rates
}

func (t *timeline) sliceSeconds() float64 { return float64(t.width) / 1e9 }

// latencyLine returns the line of a latency curve, with its lower bounds.
func (t *timeline) latencyLine(c latencyCurve, text string, colour int) Line {
	return Line{Text: text, Colour: colour, Values: t.latencies(c), Bounds: t.lowerBounds(c)}
}

// latencies returns the value of a latency curve (a percentile, the maximum or the mean) in each time slice.
func (t *timeline) latencies(c latencyCurve) Numbers {
	q, ok := metric.Metric{Name: c.quantile}.Quantile()
	if !ok {
		// The curve is the mean, which is NaN in a slice without operations.
		return t.mapSlices(c.kind, func(s *opCounts) float64 { return float64(s.totalLatency) / float64(s.timed()) })
	}
	return t.mapSlices(c.kind, func(s *opCounts) float64 { return s.quantile(q) })
}

// lowerBounds returns the indexes of the time slices in which a curve's value depends on unanswered requests.
func (t *timeline) lowerBounds(c latencyCurve) (indexes []int) {
	q, isPercentile := metric.Metric{Name: c.quantile}.Quantile()
	if !isPercentile {
		q = 1 // a mean depends on the slowest request
	}
	for i := range t.slices {
		if t.countsOf(c.kind, i).isLowerBound(q) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// countsOf returns the counts of one kind of operation in a time slice.
func (t *timeline) countsOf(kind string, slice int) *opCounts {
	k := slices.Index(t.kinds, history.Kind(kind)) + 1
	if k == 0 && kind != string(allKinds) {
		return &opCounts{}
	}
	return &t.slices[slice][k]
}

// mapSlices applies f to the counts of one kind of operation in each time slice, and returns the results.
func (t *timeline) mapSlices(kind string, f func(*opCounts) float64) Numbers {
	out := make(Numbers, len(t.slices))
	for i := range t.slices {
		out[i] = f(t.countsOf(kind, i))
	}
	return out
}

// A metricLimit is the limit of an expectation, together with the chart line to which it applies.
type metricLimit struct {
	Limit
	curve          latencyCurve // the latency curve, for a limit on latency
	throughputKind string       // the kind of operation, for a limit on throughput
}

// expectationLimits returns the expectations' limits that can be drawn on a time chart. A limit that is relative to
// another phase, such as "3x baseline", is converted to an absolute value.
func expectationLimits(r run.Result, t *timeline) (out []metricLimit) {
	n := metricSource(r)
	for _, e := range r.Expectations {
		s, err := expect.ParseFromResult(e, r)
		if err != nil || s.Kind != expect.Comparison || s.Metric.Shard != "" || s.Metric.Service {
			continue
		}
		if e.Reason == run.FaultNotFired { // The fault was never injected, so there is no period to draw.
			continue
		}
		kind := cmp.Or(s.Metric.Op, "all")
		b := metricLimit{Limit: Limit{Verdict: string(e.Verdict)}}
		_, timed := s.Metric.Quantile()
		switch {
		case s.Metric.Name == "time_to_recover":
			var deadlines []metricLimit
			for _, f := range n.Faults {
				if f.Fired && slices.Contains([]string{"", f.ID, plan.EntryID(f.ID), f.Kind, f.Name}, s.Metric.Fault) {
					b.Start, b.End = seconds(f.End), seconds(f.End+int64(s.Limit.Time))
					b.Text = "recovery deadline" + lineSuffix(e)
					deadlines = append(deadlines, b)
				}
			}
			out = append(out, simplifyLimits(deadlines)...)
			continue
		case timed || s.Metric.Name == metric.Mean:
			b.curve = latencyCurve{s.Metric.Name, kind}
		case s.Metric.Name == "throughput":
			b.throughputKind = kind
		default:
			continue
		}
		value, ok := limitValue(s, r.Phases, t)
		if !ok {
			continue
		}
		b.Value = value
		shown := quantity.Time(int64(value))
		if b.throughputKind != "" {
			shown = quantity.ThreeDigits(value) + "/s"
		}
		b.Text = fmt.Sprintf("%s %s %s%s", s.Metric, s.Cmp, shown, lineSuffix(e))
		periods, _ := expect.MeasuredPeriods(s, n)
		var lines []metricLimit
		for _, sp := range periods {
			b.Start, b.End = seconds(sp.Start), seconds(sp.End)
			lines = append(lines, b)
		}
		out = append(out, simplifyLimits(lines)...)
	}
	return out
}

// metricSource returns a result's phases and timeline entries in the form that [expect.MeasuredPeriods] needs.
func metricSource(r run.Result) metric.Source {
	n := metric.Source{Phases: r.Phases}
	for _, f := range r.Faults {
		n.Faults = append(n.Faults, metric.Fault{Fault: f, Fired: f.End > f.Start})
	}
	n.Faults = append(n.Faults, metric.LoadEntriesAsFaults(r.LoadEntries)...)
	for _, a := range r.Actions {
		period := run.Fault{ID: a.ID, Name: a.Name, Kind: a.Kind, Start: a.Start, End: a.End}
		n.Faults = append(n.Faults, metric.Fault{Fault: period, Fired: a.Done > 0})
	}
	return n
}

// lineSuffix returns " (line N)" for the expectation's line in its file, or "" if the line is unknown.
func lineSuffix(e run.Expectation) string {
	if e.Line == 0 {
		return ""
	}
	return fmt.Sprintf(" (line %d)", e.Line)
}

// limitValue returns an expectation's limit in ns or in operations per second, and whether it could be determined.
func limitValue(s expect.Expression, phases []run.Phase, t *timeline) (float64, bool) {
	switch s.Limit.Form {
	case metric.Time:
		return float64(s.Limit.Time), true
	case metric.Rate:
		return s.Limit.Value, true
	case metric.Ratio:
	default:
		return 0, false
	}
	i := slices.IndexFunc(phases, func(p run.Phase) bool { return p.Name == s.Reference() })
	if i < 0 {
		return 0, false
	}
	ops, ok := phases[i].Ops[cmp.Or(s.Metric.Op, "all")]
	q := ops.Response
	storedValues := map[string]float64{
		"p50": float64(q.P50), "p90": float64(q.P90), "p99": float64(q.P99),
		"p999": float64(q.P999), "max": float64(q.Max), "throughput": ops.Throughput(),
	}
	if ops.Mean > 0 {
		storedValues[metric.Mean] = float64(ops.Mean)
	}
	value, stored := storedValues[s.Metric.Name]
	if !stored { // A result stores only the common percentiles, so compute other percentiles from the timeline.
		value = t.sumOverPhase(phases[i]).latencies(latencyCurve{s.Metric.Name, cmp.Or(s.Metric.Op, "all")})[0]
	}
	value *= s.Limit.Ratio.Factor()
	return value, ok && value > 0
}
