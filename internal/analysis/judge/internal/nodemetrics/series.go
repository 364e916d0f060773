package nodemetrics

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/escape/secret"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// sampleIntervalNanos is the time between two samples of a node's telemetry, in ns.
const sampleIntervalNanos = int64(100e6)

// A seriesScan computes one statistic of a series in a single pass over the telemetry. It keeps the individual values
// of a gauge only if the statistic is a percentile.
type seriesScan struct {
	metric.Series
	rec        *record.Record
	nodes      selector.Selector
	spans      []run.Span
	correction *interference.Correction // nil for a series that a slow host does not affect

	gauges       map[string]*gauge     // keyed by node and labels
	hists        map[string]*histogram // keyed by node
	increases    []*seriesIncrease
	seenNodes    map[string]bool // the nodes that have data
	scrapedNames map[string]bool // names of all scraped metrics, for spelling suggestions
	isSummary    bool            // the gauges hold a quantile of a Prometheus summary
	// finishFuncs are called after the last sample has been read.
	finishFuncs []func()
}

// A gauge accumulates the samples of one gauge series.
type gauge struct {
	n                   int64
	sum, min, max, last float64
	values              []float64
}

// A seriesIncrease is the total increase of one series, the time over which it was observed, and the number of samples.
type seriesIncrease struct {
	total    float64
	duration int64
	n        int64
}

// MeasureSeries computes a statistic of a telemetry series over spans.
func MeasureSeries(rec *record.Record, s metric.Series, spans []run.Span) metric.SeriesValue {
	scan := &seriesScan{
		Series: s, rec: rec, nodes: selector.Parse(s.Nodes), spans: record.MergeSpans(spans),
		gauges: map[string]*gauge{}, hists: map[string]*histogram{}, seenNodes: map[string]bool{},
		scrapedNames: map[string]bool{},
	}
	if (s.Unit == run.Nanoseconds || s.Name == run.ReplicationLag) && s.Stat != metric.Increase {
		scan.correction = rec.Correction
	}
	var err error
	if s.Source == run.PrometheusSource {
		err = scan.readPrometheusSeries()
	} else {
		err = run.ReadSeries(rec.Fsys, scan.subscribe)
	}
	if err != nil {
		return metric.SeriesValue{Problem: findings.OneLine(err.Error())}
	}
	for _, f := range scan.finishFuncs {
		f()
	}
	return scan.combineNodeStatistics()
}

// speedup returns how much more a closed loop would have done in the period, under the record's correction.
func (s *seriesScan) speedup() float64 {
	if s.rec.Correction == nil || s.increases == nil {
		return 1
	}
	return float64(metric.TotalLength(s.spans)) / float64(max(s.rec.Correction.MeasurableTime(s.spans), 1))
}

// loadedShare returns the part of the period in which the cluster was under load. It is below 1 if two clusters take
// turns.
func (s *seriesScan) loadedShare() float64 {
	turns := s.rec.Plan.Load.Turns
	if turns == nil {
		return 1
	}

	var loaded time.Duration
	for _, span := range s.spans {
		loaded += turns.Offered(time.Duration(span.End)) - turns.Offered(time.Duration(span.Start))
	}
	return float64(max(loaded, 1)) / float64(max(metric.TotalLength(s.spans), 1))
}

// isIdleSample reports whether a gauge was sampled in the other cluster's turn, and would dilute the statistic. An
// extreme value counts whenever it was seen.
func (s *seriesScan) isIdleSample(at int64) bool {
	q, isQuantile := s.Quantile()
	isTypical := s.Stat == metric.Mean || (isQuantile && q > 0 && q < 1 && !s.isSummary)
	turns := s.rec.Plan.Load.Turns
	return isTypical && turns != nil && !turns.Has(time.Duration(at))
}

// correctsDurations reports whether the scan removes short waits from its samples. It leaves out those in a stall.
func (s *seriesScan) correctsDurations() bool {
	return s.correction != nil && s.Unit == run.Nanoseconds
}

// withoutContention returns the least that a value would have been on a quiet host. It was observed within sampled.
func (s *seriesScan) withoutContention(v float64, sampled run.Span) float64 {
	if !s.correctsDurations() {
		return v
	}
	return v - s.correction.LostOf(v*s.Scale, sampled)/s.Scale
}

// selectsNode reports whether a selector matches the node of a series at time t. Roles such as leader are resolved at
// t.
func selectsNode(rec *record.Record, nodes selector.Selector, series run.Series, t int64) bool {
	leads := func(shard int) bool { return rec.Testbed.Leaders.SeenAt(shard, t).Leads(series.Node) }
	return slices.ContainsFunc(nodes.Words, func(w selector.Word) bool {
		if w.Text == "" || w.Text == selector.All {
			return series.Node != selector.Client
		}
		if w.Text == series.Node || w.Text == series.Group {
			return true
		}
		n, _ := rec.Nodes.Find(series.Node)
		switch w.Text {
		case selector.Leader:
			return leads(0)
		case selector.Leaders:
			for shard := range rec.Testbed.NumShards {
				if leads(shard) {
					return true
				}
			}
		case selector.Follower, selector.Followers, selector.AllButLeader:
			first := slices.IndexFunc(rec.Nodes, func(n plan.Node) bool { return n.Serves })
			return n.Serves && n.Set == rec.Nodes[first].Set && !leads(0)
		}
		return w.Text == n.Set
	})
}

// acceptSample reports whether to include an observation in the statistic. The observation was made between from and
// to, and is attributed to the time at. If it is included, its node is marked as having data.
func (s *seriesScan) acceptSample(series run.Series, at, from, to int64) bool {
	sampled := run.Span{Start: from, End: to}
	isDisturbed := s.correction.IsStalled(sampled) || (s.Unit != run.Nanoseconds && s.correction.IsDistorted(sampled))
	if isDisturbed || record.OverlapWith(s.spans, at, at+1) == 0 || !selectsNode(s.rec, s.nodes, series, at) {
		return false
	}
	s.seenNodes[series.Node] = true
	return true
}

// subscribe returns the sink that receives the samples of a series, or nil if the scan does not need the series.
func (s *seriesScan) subscribe(series run.Series) run.Sink {
	switch {
	case series.Source != s.Source:
	case s.Name == metric.Fsync:
		return s.newFsyncSink(series)
	case series.Name == s.Name:
		return s.newSink(series, series.Node)
	}
	return nil
}

// newSink returns the sink that accumulates the samples of a gauge or a counter.
func (s *seriesScan) newSink(series run.Series, label string) run.Sink {
	if s.Stat == metric.SeriesRate || s.Stat == metric.Increase {
		g := &seriesIncrease{}
		s.increases = append(s.increases, g)
		return newDifferenceSink(s.Counter, func(from, to int64, delta float64) {
			if s.acceptSample(series, (from+to)/2, from, to) {
				g.total += delta
				g.duration = g.duration + to - from
				g.n++
			}
		})
	}
	q, _ := s.Quantile()
	g := &gauge{min: math.Inf(1), max: math.Inf(-1)}
	s.gauges[label] = g
	return func(t int64, v float64) {
		if s.isIdleSample(t) || !s.acceptSample(series, t, t-sampleIntervalNanos, t) {
			return
		}
		// A gauge may remember any earlier wait, as a moving average or a maximum does.
		v = s.withoutContention(v, run.Span{Start: s.spans[0].Start, End: t})

		g.n++
		g.sum += v
		g.min = min(g.min, v)
		g.max = max(g.max, v)
		g.last = v
		if q > 0 && q < 1 {
			g.values = append(g.values, v)
		}
	}
}

// newDifferenceSink returns a sink that passes the change between consecutive samples to emit. A counter that decreases
// is assumed to have restarted from 0.
func newDifferenceSink(counter bool, emit func(from, to int64, delta float64)) run.Sink {
	var at int64
	last := math.NaN()
	return func(t int64, v float64) {
		if counter && v < last {
			last = 0
		}
		if !math.IsNaN(last) {
			emit(at, t, v-last)
		}
		at = t
		last = v
	}
}

// newFsyncSink returns a sink that adds a node's fsyncs to its histogram. Each fsync is attributed to the time at which
// it started, as precisely as the samples allow.
func (s *seriesScan) newFsyncSink(series run.Series) run.Sink {
	h := s.histogram(series.Node)
	add := func(t int64, b bucket, n float64) {
		if t > h.lastSampleAt && h.lastSampleAt > 0 {
			h.minInterval = min(cmp.Or(h.minInterval, int64(1e9)), t-h.lastSampleAt)
		}
		h.lastSampleAt = t
		// An fsync in a sample that straddles the start of the period may have started before the period.
		started := t - int64(b.lo)
		interval := max(h.minInterval, sampleIntervalNanos)
		before := started > t-interval && record.OverlapWith(s.spans, t-interval, t) < interval
		if !before && s.acceptSample(series, started, started-interval, t) {
			s.observe(h, run.Span{Start: t - interval, End: t}, func(h *histogram) { h.counts[b] += n })
		}
	}
	if lo, hi, ok := run.ParseFsyncBucketName(series.Name); ok {
		b := bucket{float64(lo), float64(hi)}
		if hi == math.MaxInt64 {
			b.hi = math.Inf(1)
		}
		return func(t int64, n float64) { add(t, b, n) }
	}
	switch series.Name { // Within a telemetry sample, the number of fsyncs comes before their total time.
	case run.DeviceFsyncCount:
		return newDifferenceSink(true, func(_, _ int64, delta float64) { h.fsyncCompleted = delta > 0 })
	case run.DeviceFsyncTime:
		// An fsync that never completes is in no histogram bucket, but it makes the total fsync time grow.
		var pending, until int64
		s.finishFuncs = append(s.finishFuncs, func() {
			if pending > sampleIntervalNanos {
				add(until, bucket{float64(pending), math.Inf(1)}, 1)
			}
		})
		return newDifferenceSink(true, func(from, to int64, delta float64) {
			pending = pending + min(int64(delta), to-from)
			until = to
			if h.fsyncCompleted {
				pending = 0
			}
		})
	}
	return nil
}

func (s *seriesScan) histogram(node string) *histogram {
	if s.hists[node] == nil {
		s.hists[node] = newHistogram()
	}
	return s.hists[node]
}

// observe adds the observations that ended within sampled to a node's histogram.
func (s *seriesScan) observe(h *histogram, sampled run.Span, add func(*histogram)) {
	add(h)
	if !s.correctsDurations() {
		return
	}

	if h.samples[sampled] == nil {
		h.samples[sampled] = newHistogram()
	}
	add(h.samples[sampled])
}

// readPrometheusSeries reads the Prometheus series that have the metric's name and labels.
func (s *seriesScan) readPrometheusSeries() error {
	family, wanted, _ := run.ParseSeries(s.Name)
	if !s.Counter {
		family = strings.TrimSuffix(family, "_bucket")
	}
	sinks := map[run.Series]run.Sink{}
	// first holds the time of each node's first scrape, and last the times of its two latest scrapes.
	first, last := map[string]int64{}, map[string][2]int64{}
	return run.EachFilledValue(s.rec.Fsys, func(source, name string) bool {
		if source != run.PrometheusSource {
			return false
		}
		base, _, _ := strings.Cut(name, "{")
		s.scrapedNames[base] = true
		return strings.HasPrefix(name, family) || name == run.ScrapeUp
	}, func(v run.Value) {
		if _, ok := first[v.Node]; !ok && (v.Name != run.ScrapeUp || v.V == 1) {
			first[v.Node] = v.T
		}
		if last[v.Node][1] != v.T {
			last[v.Node] = [2]int64{last[v.Node][1], v.T}
		}
		series := run.Series{Node: v.Node, Source: v.Source, Group: v.Group, Name: v.Name}
		sink, known := sinks[series]
		if !known {
			var cumulative bool
			sink, cumulative = s.newPrometheusSink(series, family, wanted)
			sinks[series] = sink
			if cumulative && v.T > first[v.Node] {
				sink(last[v.Node][0], 0) // many counters are exported only after their first increment
			}
		}
		if sink != nil {
			sink(v.T, v.V)
		}
	})
}

// newPrometheusSink returns the sink for a Prometheus series, or nil if the series does not have the wanted labels or
// does not contribute to the statistic. cumulative reports whether the sink treats the series as a counter.
func (s *seriesScan) newPrometheusSink(
	series run.Series, family string, wanted map[string]string,
) (_ run.Sink, cumulative bool) {
	name, labels, _ := run.ParseSeries(series.Name)
	for label, value := range wanted {
		label, negated := strings.CutSuffix(label, "!")
		label = strings.TrimSpace(label)

		// A stored plan is masked like the series, but a campaign's query is not.
		matches := labels[label] == value || labels[label] == secret.MaskLabel(label, value)
		if matches == negated {
			return nil, false
		}
	}
	// A histogram's observation counts only if the scrapes before and after it are both in the period.
	observed := func(add func(h *histogram, delta float64)) (run.Sink, bool) {
		h := s.histogram(series.Node)
		return newDifferenceSink(true, func(from, to int64, delta float64) {
			if record.OverlapWith(s.spans, from, to) == to-from && s.acceptSample(series, (from+to)/2, from, to) {
				s.observe(h, run.Span{Start: from, End: to}, func(h *histogram) { add(h, delta) })
			}
		}), true
	}
	q, percentile := s.Quantile()
	switch suffix := strings.TrimPrefix(name, family); {
	case suffix == "" && labels["quantile"] != "" && wanted["quantile"] == "":
		if own, err := strconv.ParseFloat(labels["quantile"], 64); err != nil || !percentile || own != q {
			return nil, false
		}
		s.isSummary = true
		fallthrough
	case suffix == "":
		return s.newSink(series, series.Node+strings.TrimPrefix(series.Name, family)), s.Counter
	case suffix == "_bucket" && percentile:
		if bound, err := strconv.ParseFloat(labels["le"], 64); err == nil {
			return observed(func(h *histogram, delta float64) { h.cumulative[bound] += delta })
		}
	case suffix == "_sum" && s.Stat == metric.Mean:
		return observed(func(h *histogram, delta float64) { h.sum += delta })
	case suffix == "_count" && s.Stat == metric.Mean:
		return observed(func(h *histogram, delta float64) { h.count += delta })
	}
	return nil, false
}

// combineNodeStatistics returns the statistic over all selected nodes. It sums their rates and increases, takes the
// lowest value for min, and takes the highest value for all other statistics.
func (s *seriesScan) combineNodeStatistics() metric.SeriesValue {
	out := metric.SeriesValue{What: "samples"}
	var all int64
	merge := func(label string, r metric.SeriesValue) {
		all += r.N
		if r.N == 0 {
			return
		}
		r.Of = label
		if out.N == 0 {
			out = r
			return
		}
		pick := math.Max
		better := r.Value > out.Value
		if s.Stat == metric.Min {
			pick = math.Min
			better = r.Value < out.Value
		}
		low, high := pick(out.Low, r.Low), pick(out.High, r.High)
		if better {
			out = r
		}
		out.Low, out.High = low, high
	}
	for _, label := range slices.Sorted(maps.Keys(s.gauges)) {
		merge(label, s.gaugeStatistic(s.gauges[label]))
	}
	// Use histograms only if no gauge has data, because a gauge may share its name with _count or _sum series.
	if out.N == 0 {
		for _, node := range slices.Sorted(maps.Keys(s.hists)) {
			merge(node, s.histogramStatistic(s.hists[node]))
		}
	}
	speedup := s.speedup()
	for _, g := range s.increases {
		delta := g.total * speedup
		if s.Stat == metric.SeriesRate {
			delta *= 1e9 / (float64(s.rateDuration(g)) * s.loadedShare())
		}
		out.Value += delta
		out.N += g.n
		all += g.n
		out.Low, out.High = out.Value, out.Value
	}
	out.Value = out.Value * s.Scale
	out.Low = out.Low * s.Scale
	out.High = out.High * s.Scale
	out.Problem = s.noDataReason(all)
	return out
}

// rateDuration returns the time, in ns, by which an increase is divided to give a rate. If the selector names a role,
// such as leader, it returns the whole period: the role moves from node to node, and the increases of those nodes are
// added up.
func (s *seriesScan) rateDuration(g *seriesIncrease) int64 {
	if !slices.ContainsFunc(s.nodes.Words, func(w selector.Word) bool { return w.Kind == selector.Role }) {
		return max(slices.MaxFunc(s.increases,
			func(a, b *seriesIncrease) int { return cmp.Compare(a.duration, b.duration) }).duration, 1)
	}
	return max(g.duration, record.OverlapWith(s.spans, math.MinInt64/2, math.MaxInt64/2))
}

func (s *seriesScan) gaugeStatistic(g *gauge) metric.SeriesValue {
	if g.n == 0 {
		return metric.SeriesValue{}
	}
	r := metric.SeriesValue{N: g.n, What: "samples"}
	switch q, _ := s.Quantile(); {
	case s.Stat == metric.Min:
		r.Value = g.min
	case s.isSummary:
		r.Value = g.max
		r.What = "scrapes of a summary; its highest value, over the program's own window"
	case s.Stat == metric.Mean:
		r.Value = g.sum / float64(g.n)
	case s.Stat == metric.Last:
		r.Value = g.last
	case q == 1:
		r.Value = g.max
	default:
		slices.Sort(g.values)
		r.Value = g.values[max(int(math.Ceil(q*float64(g.n)))-1, 0)]
	}
	r.Low, r.High = r.Value, r.Value
	return r
}

// histogramStatistic returns the statistic of a node's histogram. A correction lowers each observation by what it can
// have lost, so a short loss moves a percentile only if the other observations do not set it. High stays as measured.
func (s *seriesScan) histogramStatistic(h *histogram) metric.SeriesValue {
	r := h.computeStatistic(s.Series)
	if !s.correctsDurations() || r.N == 0 {
		return r
	}
	if h.count > 0 { // a mean shares the losses of the whole period
		r.Value = s.withoutContention(r.Value, run.Span{Start: s.spans[0].Start, End: s.spans[len(s.spans)-1].End})
		r.Low, r.High = r.Value, r.Value
		return r
	}

	// correctedAt returns the statistic if each observation lay at this share of its bucket.
	correctedAt := func(share float64) float64 {
		points := newHistogram()
		for sampled, sample := range h.samples {
			for _, b := range sample.buckets() {
				v := s.withoutContention(b.interpolate(share), sampled)
				points.counts[bucket{v, v}] += sample.counts[b]
			}
		}
		return points.computeStatistic(s.Series).Value
	}

	share := 0.5
	if _, percentile := s.Quantile(); percentile && r.High > r.Low {
		share = (r.Value - r.Low) / (r.High - r.Low)
	}
	r.Value = min(correctedAt(share), r.Value)
	r.Low = min(correctedAt(0), r.Low)
	return r
}

// noDataReason returns the reason why a scan with n observations has no value, or "" if it has one.
func (s *seriesScan) noDataReason(n int64) string {
	family, _, _ := run.ParseSeries(s.Name)
	switch scraped := s.Source == run.PrometheusSource; {
	case n > 0:
	case scraped && len(s.scrapedNames) <= 1:
		return "no scrape of target.metrics succeeded"
	case scraped && !s.scrapedNames[family] && !s.scrapedNames[family+"_count"]:
		return findings.JoinReasons("the endpoint has no such metric, or target.metrics.keep omits it",
			nearest.Hint(family, slices.Sorted(maps.Keys(s.scrapedNames))))
	case scraped && !s.scrapedNames[family] && (s.Counter || s.Stat == metric.Last):
		return fmt.Sprintf("it is a histogram; write %s(%s_count), a percentile or mean", s.Stat, family)
	case scraped:
		return "no series with these labels has an observation between two scrapes in that period"
	case s.Name == metric.Fsync:
		return "no fsync was recorded"
	default:
		return "telemetry has no such sample; the target may not report this series"
	}
	for _, w := range s.nodes.Words {
		if w.Kind == selector.Node && !s.seenNodes[w.Name] {
			return "telemetry has no such sample of " + w.Name
		}
	}
	return ""
}

// A bucket is the range (lo, hi] of one histogram bucket.
type bucket struct{ lo, hi float64 }

func (b bucket) interpolate(share float64) float64 {
	if math.IsInf(b.hi, 1) {
		return b.lo
	}
	return b.lo + share*(b.hi-b.lo)
}

// A histogram holds one node's observations in a period.
type histogram struct {
	counts         map[bucket]float64
	cumulative     map[float64]float64 // for a Prometheus histogram: cumulative counts by upper bound
	sum, count     float64             // for a Prometheus histogram: the totals that give its mean
	fsyncCompleted bool                // an fsync completed in the node's latest sample
	// lastSampleAt is the time of the latest sample with fsyncs, and minInterval the shortest time between such
	// samples.
	lastSampleAt, minInterval int64

	samples map[run.Span]*histogram // the same observations by the time of their sample, for a correction
}

func newHistogram() *histogram {
	return &histogram{
		counts:     map[bucket]float64{},
		cumulative: map[float64]float64{},
		samples:    map[run.Span]*histogram{},
	}
}

// buckets converts the cumulative counts into h.counts, and returns its buckets in ascending order.
func (h *histogram) buckets() []bucket {
	var lo, below float64
	for _, hi := range slices.Sorted(maps.Keys(h.cumulative)) {
		if h.cumulative[hi] > below {
			h.counts[bucket{min(lo, hi), hi}] = h.cumulative[hi] - below
			below = h.cumulative[hi]
		}
		lo = hi
	}
	return slices.SortedFunc(maps.Keys(h.counts), func(a, b bucket) int { return cmp.Compare(a.lo, b.lo) })
}

// computeStatistic computes the statistic s from the histogram, by interpolating within a bucket as Prometheus does.
// The result's Low and High are the bounds of that bucket.
func (h *histogram) computeStatistic(s metric.Series) metric.SeriesValue {
	r := metric.SeriesValue{What: "observations of a histogram"}
	if s.Name == metric.Fsync {
		r.What = "fsyncs"
	}
	if h.count > 0 {
		r.Value = h.sum / h.count
		r.N = int64(h.count)
		r.Low, r.High = r.Value, r.Value
		return r
	}

	var below, n float64
	buckets := h.buckets()
	for _, b := range buckets {
		n += h.counts[b]
	}
	r.N = int64(n)

	q, percentile := s.Quantile()
	for _, b := range buckets {
		c := h.counts[b]
		if !percentile {
			r.Value = r.Value + b.interpolate(0.5)*c/n
			r.Low += b.lo * c / n
			r.High += b.hi * c / n
		} else {
			below += c
			if below >= q*n {
				r.Value = b.interpolate(max(1-(below-q*n)/c, 0.01))
				r.Low = b.lo
				r.High = b.hi
				break
			}
		}
	}
	return r
}
