package nodemetrics

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// recordWithSamples returns a record whose telemetry file holds samples. n1 is always the leader.
func recordWithSamples(t *testing.T, samples ...run.Sample) *record.Record {
	var file bytes.Buffer
	for _, sample := range samples {
		if err := json.NewEncoder(&file).Encode(sample); err != nil {
			t.Fatal(err)
		}
	}
	rec := &record.Record{Fsys: fstest.MapFS{run.TelemetryFile: {Data: file.Bytes()}}}
	rec.Testbed.Leaders = []run.LeaderEvent{{Node: "n1"}}
	return rec
}

// exactReadingOf returns a reading of n samples whose value is not an estimate.
func exactReadingOf(value float64, n int64, of string) metric.SeriesValue {
	return metric.SeriesValue{Value: value, Low: value, High: value, N: n, Of: of, What: "samples"}
}

func TestLeaderAndFollowerMetricsUseEachNodesRoleAtSampleTime(t *testing.T) {
	rec := &record.Record{Nodes: plan.Layout{
		{Name: "n1", Serves: true},
		{Name: "n2", Serves: true},
		{Name: "n3", Serves: true},
		{Name: "n4", Serves: true, Set: "west"},
		{Name: "n5", Group: "cache"},
	}}
	rec.Testbed.NumShards = 2
	rec.Testbed.Leaders = []run.LeaderEvent{
		{At: s, Node: "n1"},
		{At: s, Node: "n2", Shard: 1},
		{At: 5 * s, Node: "n3"},
		{At: 9 * s, Node: "n1", AllLeaders: []string{"n1", "n2"}},
	}
	for _, tt := range []struct {
		nodes string
		at    int64
		want  []string
	}{
		{"", 0, []string{"n1", "n2", "n3", "n4", "n5"}},
		{selector.All, 0, []string{"n1", "n2", "n3", "n4", "n5"}},
		{selector.Client, 0, []string{selector.Client}},
		{"n2,n4", 0, []string{"n2", "n4"}},
		{"cache", 0, []string{"n5"}},
		{"west", 0, []string{"n4"}},
		{selector.Leader, 0, nil},
		{selector.Leader, 5*s - 1, []string{"n1"}},
		{selector.Leader, 5 * s, []string{"n3"}},
		{selector.Leader, 9 * s, []string{"n1", "n2"}},
		{selector.Leaders, 5 * s, []string{"n2", "n3"}},
		{selector.Followers, 5 * s, []string{"n1", "n2"}},
	} {
		var got []string
		for _, n := range append(slices.Clone(rec.Nodes), plan.Node{Name: selector.Client}) {
			if selectsNode(rec, selector.Parse(tt.nodes), run.Series{Node: n.Name, Group: n.Group}, tt.at) {
				got = append(got, n.Name)
			}
		}
		judgetest.AssertEqual(t, tt.nodes, got, tt.want)
	}
}

func TestGaugeStatisticIsComputedPerNodeAndTheMostExtremeIsReported(t *testing.T) {
	rec := recordWithSamples(t, slices.Concat(
		judgetest.RuntimeSamplesOf("n1", "queue", 4, 9, 1, 3),
		judgetest.RuntimeSamplesOf("n2", "queue", 4, 5, 6, 2),
		judgetest.RuntimeSamplesOf("n3", "other", 99),
		[]run.Sample{{T: s, Node: "n3", Source: run.DeviceSource, Values: map[string]float64{"queue": 99}}},
	)...)
	missingNode := exactReadingOf(9, 4, "n1")
	missingNode.Problem = "telemetry has no such sample of n3"
	noData := metric.SeriesValue{
		What:    "samples",
		Problem: "telemetry has no such sample; the target may not report this series",
	}
	for _, tt := range []struct {
		name, stat, nodes string
		from, to          int64
		want              metric.SeriesValue
	}{
		{"the maximum", metric.Max, "", 0, 5 * s, exactReadingOf(9, 4, "n1")},
		{"the minimum", metric.Min, "", 0, 5 * s, exactReadingOf(1, 4, "n1")},
		{"the minimum on the second node", metric.Min, "", 4 * s, 5 * s, exactReadingOf(2, 1, "n2")},
		{"the mean", metric.Mean, "", 0, 4 * s, exactReadingOf(5, 3, "n2")},
		{"the last value", metric.Last, "", 0, 5 * s, exactReadingOf(3, 4, "n1")},
		{"the median", "p50", "", 0, 5 * s, exactReadingOf(4, 4, "n2")},
		{"equal maximums", metric.Max, "", s, 2 * s, exactReadingOf(4, 1, "n1")},
		{"equal minimums", metric.Min, "", s, 2 * s, exactReadingOf(4, 1, "n1")},
		{"only the second node", metric.Min, "n2", 0, 5 * s, exactReadingOf(2, 4, "n2")},
		{"only the leader", metric.Min, selector.Leader, 0, 5 * s, exactReadingOf(1, 4, "n1")},
		{"a named node has no samples", metric.Max, "n1,n3", 0, 5 * s, missingNode},
		{"no samples in the period", "p50", "", 5 * s, 6 * s, noData},
		{"no last value in the period", metric.Last, "", 5 * s, 6 * s, noData},
	} {
		series := metric.Series{Stat: tt.stat, Source: run.RuntimeSource, Name: "queue", Nodes: tt.nodes, Scale: 1}
		judgetest.AssertEqual(t, tt.name, MeasureSeries(rec, series, []run.Span{{Start: tt.from, End: tt.to}}), tt.want)
	}
}

func TestOtherClustersTurnsDoNotDiluteAStatistic(t *testing.T) {
	// The samples are taken each second from 1 s on. The cluster is loaded from 2 s to 6 s.
	rec := recordWithSamples(t, slices.Concat(
		judgetest.RuntimeSamplesOf("n1", "commands", 0, 0, 10, 20, 30, 40, 40, 40),
		judgetest.RuntimeSamplesOf("n1", "queue", 0, 8, 8, 8, 8, 9, 0, 0),
	)...)
	rec.Plan.Load.Turns = &plan.Turns{Slice: 2 * time.Second, Second: true}

	for want, series := range map[float64]metric.Series{
		10: {Name: "commands", Stat: metric.SeriesRate, Counter: true, Nodes: selector.Leader},
		40: {Name: "commands", Stat: metric.Increase, Counter: true},
		8:  {Name: "queue", Stat: metric.Mean},
		9:  {Name: "queue", Stat: metric.Max},
	} {
		series.Source = run.RuntimeSource
		series.Scale = 1
		judgetest.AssertEqual(t, series.Stat, MeasureSeries(rec, series, []run.Span{{End: 8 * s}}).Value, want)
	}
}

func TestIncreasesOfACounterAreSummedOverNodes(t *testing.T) {
	rec := recordWithSamples(t, slices.Concat(
		judgetest.RuntimeSamplesOf("n1", "commands", 10, 30, 30, 4), // The last value follows a restart.
		judgetest.RuntimeSamplesOf("n2", "commands", 1, 7),
	)...)
	for _, tt := range []struct {
		name   string
		series metric.Series
		want   metric.SeriesValue
	}{
		{"an increase", metric.Series{Stat: metric.Increase, Counter: true, Scale: 1}, exactReadingOf(30, 4, "")},
		{"a scaled increase", metric.Series{Stat: metric.Increase, Counter: true, Scale: 2}, exactReadingOf(60, 4, "")},
		{"a gauge can fall", metric.Series{Stat: metric.Increase, Nodes: "n1", Scale: 1}, exactReadingOf(-6, 3, "")},
		{
			"a rate over the 3 s that were observed",
			metric.Series{Stat: metric.SeriesRate, Counter: true, Scale: 1},
			exactReadingOf(10, 4, ""),
		},
		{
			"the rate of a role over the whole period of 6 s",
			metric.Series{Stat: metric.SeriesRate, Counter: true, Nodes: selector.Leader, Scale: 1},
			exactReadingOf(4, 3, ""),
		},
	} {
		tt.series.Source = run.RuntimeSource
		tt.series.Name = "commands"
		judgetest.AssertEqual(t, tt.name, MeasureSeries(rec, tt.series, []run.Span{{End: 6 * s}}), tt.want)
	}
}

// Samples of durations and of replication lag are dropped if they were taken during a disturbance. Counts and totals
// keep them.
func TestCorrectingForAStallDropsDurationAndLagSamplesButKeepsCounts(t *testing.T) {
	for _, tt := range []struct {
		name   string
		series metric.Series
		want   metric.SeriesValue
	}{
		{"a duration", metric.Series{Stat: metric.Max, Name: "x", Unit: run.Nanoseconds}, exactReadingOf(2, 2, "n1")},
		{"lag", metric.Series{Stat: metric.Max, Name: run.ReplicationLag}, exactReadingOf(2, 2, "n1")},
		{"a count", metric.Series{Stat: metric.Max, Name: "x"}, exactReadingOf(9, 3, "n1")},
		{
			"a total time",
			metric.Series{Stat: metric.Increase, Name: "x", Unit: run.Nanoseconds},
			exactReadingOf(8, 2, ""),
		},
	} {
		rec := recordWithSamples(t, judgetest.RuntimeSamplesOf("n1", tt.series.Name, 1, 2, 9)...)
		rec.Correction = judgetest.WithoutStall(2500*ms, 3*s)
		tt.series.Source = run.RuntimeSource
		tt.series.Scale = 1
		judgetest.AssertEqual(t, tt.name, MeasureSeries(rec, tt.series, []run.Span{{End: 6 * s}}), tt.want)
	}
}

// recordWithDurations returns 8 s of fsyncs, of a Prometheus histogram and of a gauge. Each sample has a duration of
// 1 ms, and another that takes 20 ms if the sample lies in slow.
func recordWithDurations(t *testing.T, slow run.Span) *record.Record {
	var samples []run.Sample
	var fast, all float64
	for at := 100 * ms; at <= 8*s; at += 100 * ms {
		second := 1 * ms
		if slow.Start < at && at <= slow.End {
			second = 20 * ms
		} else {
			fast++
		}
		fast++
		all += 2

		fsyncs := map[string]float64{run.FsyncBucketName(ms, ms+1): 1}
		fsyncs[run.FsyncBucketName(second, second+1)]++
		scraped := map[string]float64{
			run.ScrapeUp:             1,
			`wal_bucket{le="0.001"}`: fast,
			`wal_bucket{le="0.019"}`: fast,
			`wal_bucket{le="0.02"}`:  all,
			"latest":                 float64(second) / 1e9,
		}
		samples = append(samples,
			run.Sample{T: at, Node: "n1", Source: run.DeviceSource, Values: fsyncs},
			run.Sample{T: at, Node: "n1", Source: run.PrometheusSource, Values: scraped})
	}
	return recordWithSamples(t, samples...)
}

func TestShortLossExplainsOnlyTheDurationsThatMetIt(t *testing.T) {
	period := []run.Span{{End: 8 * s}}
	blip := run.Span{Start: 3 * s, End: 3500 * ms}

	for _, tt := range []struct {
		name        string
		slow, lost  run.Span
		isExplained bool
	}{
		{"slow throughout, with a short loss", period[0], blip, false},
		{"slow only during a short loss", blip, blip, true},
		{"slow and disturbed throughout", period[0], period[0], true},
	} {
		for _, series := range []metric.Series{
			{Source: run.DeviceSource, Name: metric.Fsync, Scale: 1},
			{Source: run.PrometheusSource, Name: "wal", Scale: 1e9},
			{Source: run.PrometheusSource, Name: "latest", Scale: 1e9},
		} {
			series.Stat = "p99"
			series.Unit = run.Nanoseconds
			rec := recordWithDurations(t, tt.slow)
			measured := MeasureSeries(rec, series, period)

			loss := interference.Loss{Span: tt.lost, Cost: interference.Cost{Share: 0.2, Slowest: float64(100 * ms)}}
			model := interference.New([]interference.Loss{loss}, interference.Load{Ops: (&history.Table{}).During})
			rec.Correction = model.Correct(period, 0.99)
			corrected := MeasureSeries(rec, series, period)

			const limit = 10e6
			if measured.Low < limit || (corrected.Low < limit) != tt.isExplained || corrected.Value < corrected.Low {
				t.Errorf("%s: %s is %+v, and corrected %+v", tt.name, series.Name, measured, corrected)
			}
		}
	}
}

// An fsync that may have started before the period does not count.
func TestFsyncCountsInThePeriodInWhichItStarted(t *testing.T) {
	// sample returns a sample with one fsync in each of the buckets that start at the given lower bounds.
	sample := func(at int64, lows ...int64) run.Sample {
		values := map[string]float64{}
		for _, low := range lows {
			values[run.FsyncBucketName(low, 2*low)] = 1
		}
		return run.Sample{T: at, Node: "n1", Source: run.DeviceSource, Values: values}
	}
	for _, tt := range []struct {
		name    string
		samples []run.Sample // The period is from 1 s to 2 s.
		want    int64
	}{
		{"a sample wholly in the period", []run.Sample{sample(1100*ms, ms, 2*ms)}, 2},
		{"a sample across the start", []run.Sample{sample(1099*ms, ms)}, 0},
		{"a slow fsync that ends after the period", []run.Sample{sample(2050*ms, 100*ms)}, 1},
		{"a slow fsync that started before the period", []run.Sample{sample(1500*ms, s)}, 0},
		{"sparse samples across the start", []run.Sample{sample(700*ms, ms), sample(1200*ms, ms, 2*ms)}, 0},
		{"frequent samples with a pause", []run.Sample{sample(600*ms, ms), sample(700*ms, ms), sample(1200*ms, ms)}, 1},
	} {
		series := metric.Series{Stat: metric.Max, Source: run.DeviceSource, Name: metric.Fsync, Scale: 1}
		got := MeasureSeries(recordWithSamples(t, tt.samples...), series, []run.Span{{Start: s, End: 2 * s}})
		judgetest.AssertEqual(t, tt.name, got.N, tt.want)
	}
}

func TestLatencyOfAnUnfinishedFsyncIsReportedAsALowerBound(t *testing.T) {
	// totals returns a sample of the number of completed fsyncs and the total time spent in fsyncs.
	totals := func(at int64, completed float64, spent int64) run.Sample {
		values := map[string]float64{run.DeviceFsyncCount: completed, run.DeviceFsyncTime: float64(spent), "other": 1}
		return run.Sample{T: at, Node: "n1", Source: run.DeviceSource, Values: values}
	}
	atLeast := func(ns int64) metric.SeriesValue {
		return metric.SeriesValue{Value: float64(ns), Low: float64(ns), High: math.Inf(1), N: 1, Of: "n1", What: "fsyncs"}
	}
	none := metric.SeriesValue{What: "samples", Problem: "no fsync was recorded"}
	lastBucket := run.Sample{
		T: 3 * s, Node: "n1", Source: run.DeviceSource, Values: map[string]float64{run.FsyncBucketName(s,
			math.MaxInt64): 1},
	}
	for _, tt := range []struct {
		name    string
		samples []run.Sample
		want    metric.SeriesValue
	}{
		{"pending over two samples", []run.Sample{totals(2*s, 5, s), totals(3*s, 5, 2*s)}, atLeast(2 * s)},
		{"two are pending at once", []run.Sample{totals(2*s, 5, 2*s)}, atLeast(s)},
		{"pending for one sampling interval", []run.Sample{totals(2*s, 5, 100*ms)}, none},
		{"completed in the end", []run.Sample{totals(2*s, 5, s), totals(3*s, 6, 2*s)}, none},
		{"completed in the last bucket", []run.Sample{lastBucket}, atLeast(s)},
	} {
		rec := recordWithSamples(t, append([]run.Sample{totals(s, 5, 0)}, tt.samples...)...)
		series := metric.Series{Stat: metric.Max, Source: run.DeviceSource, Name: metric.Fsync, Scale: 1}
		judgetest.AssertEqual(t, tt.name, MeasureSeries(rec, series, []run.Span{{End: 6 * s}}), tt.want)
	}
}

func TestErrorBoundsOfAnFsyncPercentileUseEveryNodesHistogram(t *testing.T) {
	fsync := func(node string, low, high int64) run.Sample {
		values := map[string]float64{run.FsyncBucketName(low, high): 2}
		return run.Sample{T: s, Node: node, Source: run.DeviceSource, Values: values}
	}
	rec := recordWithSamples(t, fsync("n1", 0, 8), fsync("n2", 4, 6))
	series := metric.Series{Stat: "p50", Source: run.DeviceSource, Name: metric.Fsync, Scale: 1}
	judgetest.AssertEqual(t, "median", MeasureSeries(rec, series, []run.Span{{End: 2 * s}}),
		metric.SeriesValue{Value: 5, Low: 4, High: 8, N: 2, Of: "n2", What: "fsyncs"})
}

func TestHistogramInterpolatesWithinTheBucketOfAPercentile(t *testing.T) {
	for stat, want := range map[string][3]float64{ // the value, and its lower and upper bound
		metric.Min:  {2.02, 2, 4},
		"p25":       {3, 2, 4},
		"p50":       {4, 2, 4},
		"p75":       {12, 8, 16},
		metric.Max:  {16, 8, 16},
		metric.Mean: {7.5, 5, 10},
	} {
		// There are four observations in (2, 4], and four in (8, 16].
		h := histogram{
			counts:     map[bucket]float64{},
			cumulative: map[float64]float64{2: 0, 4: 4, 8: 4, 16: 8, math.Inf(1): 8},
		}
		judgetest.AssertEqual(t, stat, h.computeStatistic(metric.Series{Stat: stat}),
			metric.SeriesValue{Value: want[0], Low: want[1], High: want[2], N: 8, What: "observations of a histogram"})
	}
}

// recordWithScrapes returns a record with a failed scrape of n1, followed by scrapes at 1 s, 2 s and 3 s.
func recordWithScrapes(t *testing.T) *record.Record {
	absent := math.NaN()
	samples := []run.Sample{
		{T: 500 * ms, Node: "n1", Source: run.PrometheusSource, Values: map[string]float64{run.ScrapeUp: 0}},
		{T: 600 * ms, Node: "n1", Source: run.RuntimeSource, Values: map[string]float64{"conns": 99}},
	}
	for i := range 3 {
		values := map[string]float64{}
		for name, all := range map[string][3]float64{
			run.ScrapeUp:               {1, 1, 1},
			`wal_bucket{le="1"}`:       {0, 2, 4},
			`wal_bucket{le="2"}`:       {0, 4, 8},
			`wal_bucket{le="+Inf"}`:    {0, 4, 8},
			"wal_sum":                  {0, 4, 10},
			"wal_count":                {0, 4, 8},
			`wal_sync_bucket{le="2"}`:  {0, 50, 99},
			`gc{quantile="0.5"}`:       {2, 6, 4},
			`gc{quantile="0.99"}`:      {7, 8, 9},
			"gc_sum":                   {0, 5, 10},
			"gc_count":                 {0, 1, 2},
			`gc_pause{quantile="0.5"}`: {99, 99, 99},
			"conns":                    {3, 2, 4},
			"conns_sum":                {0, 50, 100},
			"conns_count":              {0, 1, 2},
			`rpc{code="OK"}`:           {10, 20, 30},
			`rpc{code="Bad"}`:          {absent, absent, 4},
			"drops":                    {absent, 3, 3},
		} {
			if !math.IsNaN(all[i]) {
				values[name] = all[i]
			}
		}
		samples = append(samples,
			run.Sample{T: int64(i+1) * s, Node: "n1", Source: run.PrometheusSource, Values: values})
	}
	return recordWithSamples(t, samples...)
}

func TestPrometheusSeriesIsReadAccordingToItsType(t *testing.T) {
	observed := func(value, low, high float64, n int64) metric.SeriesValue {
		return metric.SeriesValue{Value: value, Low: low, High: high, N: n, Of: "n1", What: "observations of a histogram"}
	}
	problem := func(text string) metric.SeriesValue { return metric.SeriesValue{What: "samples", Problem: text} }
	unobserved := problem("no series with these labels has an observation between two scrapes in that period")
	summary := exactReadingOf(6, 3, `n1{quantile="0.5"}`)
	summary.What = "scrapes of a summary; its highest value, over the program's own window"
	rec := recordWithScrapes(t)
	for _, tt := range []struct {
		name, stat, series string
		from               int64
		want               metric.SeriesValue
	}{
		{"a percentile of a histogram", "p75", "wal", 0, observed(1.5, 1, 2, 8)},
		{"a histogram named by its buckets", "p75", "wal_bucket", 0, observed(1.5, 1, 2, 8)},
		{"the mean of a histogram", metric.Mean, "wal", 0, observed(1.25, 1.25, 1.25, 8)},
		{"the period starts between two scrapes", metric.Mean, "wal", 1200 * ms, observed(1.5, 1.5, 1.5, 4)},
		{"one bucket as a counter", metric.Increase, `wal_bucket{le="1"}`, 0, exactReadingOf(4, 2, "")},
		{"a quantile of a summary", "p50", "gc", 0, summary},
		{"the mean of a summary", metric.Mean, "gc", 0, observed(5, 5, 5, 2)},
		{"one quantile as a gauge", metric.Mean, `gc{quantile="0.5"}`, 0, exactReadingOf(4, 3, `n1{quantile="0.5"}`)},
		{"a gauge with the name of a summary", metric.Mean, "conns", 0, exactReadingOf(3, 3, "n1")},
		{"a gauge that appears late", metric.Min, "drops", 0, exactReadingOf(3, 2, "n1")},
		{
			"a counter starts at the first successful scrape",
			metric.Increase, `rpc{code="OK"}`, 0, exactReadingOf(20, 2, ""),
		},
		{"a counter that appears late starts at 0", metric.Increase, "drops", 0, exactReadingOf(3, 2, "")},
		{"a negated label", metric.SeriesRate, `rpc{code!="OK"}`, 0, exactReadingOf(4, 1, "")},
		{"no such label", metric.Increase, `rpc{code="Lost"}`, 0, unobserved},
		{"no scrapes in the period", "p75", "wal", 3500 * ms, unobserved},
		{
			"no such metric", metric.Max, "zookeeper", 0,
			problem("the endpoint has no such metric, or target.metrics.keep omits it"),
		},
		{
			"the last value of a histogram", metric.Last, "wal", 0,
			problem("it is a histogram; write last(wal_count), a percentile or mean"),
		},
		{
			"the rate of a histogram", metric.SeriesRate, "wal", 0,
			problem("it is a histogram; write rate(wal_count), a percentile or mean"),
		},
	} {
		series := metric.Series{Stat: tt.stat, Source: run.PrometheusSource, Name: tt.series, Scale: 1}
		series.Counter = tt.stat == metric.Increase || tt.stat == metric.SeriesRate
		judgetest.AssertEqual(t, tt.name, MeasureSeries(rec, series, []run.Span{{Start: tt.from, End: 4 * s}}), tt.want)
	}
}

func TestPrometheusSeriesHasNoValueIfEveryScrapeFailed(t *testing.T) {
	rec := recordWithSamples(t,
		run.Sample{T: s, Node: "n1", Source: run.PrometheusSource, Values: map[string]float64{run.ScrapeUp: 0}})
	series := metric.Series{Stat: metric.Max, Source: run.PrometheusSource, Name: "conns", Scale: 1}
	got := MeasureSeries(rec, series, []run.Span{{End: 4 * s}})
	judgetest.AssertEqual(t, "problem", got.Problem, "no scrape of target.metrics succeeded")
}

func TestPrometheusHistogramOfAnUnselectedNodeIsIgnored(t *testing.T) {
	series := metric.Series{Stat: "p75", Source: run.PrometheusSource, Name: "wal", Nodes: "n2", Scale: 1}
	got := MeasureSeries(recordWithScrapes(t), series, []run.Span{{End: 4 * s}})
	judgetest.AssertEqual(t, "observations", got.N, 0)
}

func TestCounterThatAppearsLateStartsAtZero(t *testing.T) {
	scrape := func(at int64, values map[string]float64) run.Sample {
		return run.Sample{T: at, Node: "n1", Source: run.PrometheusSource, Values: values}
	}
	rec := recordWithSamples(t,
		scrape(s, map[string]float64{run.ScrapeUp: 1}), scrape(2*s, map[string]float64{run.ScrapeUp: 1, "drops": 3}))
	series := metric.Series{Stat: metric.Increase, Source: run.PrometheusSource, Name: "drops", Counter: true, Scale: 1}
	judgetest.AssertEqual(t, "increase", MeasureSeries(rec, series, []run.Span{{End: 4 * s}}), exactReadingOf(3, 1, ""))
}
