package metric

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"sync"
)

// A Statistic describes one kind of metric. The reference documentation and the tests of all commands are generated
// from [Statistics].
type Statistic struct {
	Name    string
	Doc     string
	Example string // an example query that is valid for any load in a scenario with a fault f1
	Limit   string // a comparison that turns Example into a [Condition] when appended
}

// Statistics lists every statistic. A statistic that applies to both operations and telemetry has a row for each.
var Statistics = []Statistic{
	{"pNN", "a percentile of the latency, such as p99, counted from when each request was due to be sent. " +
		"`median` means p50", "p95", "< 20ms"},
	{"service pNN", "like pNN, but counted from when each request was actually sent. `service` also works with " +
		"`mean`, `trimmed_mean` and `max`", "service p50", "< 20ms"},
	{
		firstAnswerKeyword + " pNN", "a percentile of the time from sending a request until its first reply or " +
			"error. A request without either counts with its timeout",
		firstAnswerKeyword + " p99", "< 500ms",
	},
	{Mean, "arithmetic mean of latency", "mean", "< 3x baseline"},
	{TrimmedMean, "mean latency without the slowest 5 %", "trimmed_mean", "< 20ms"},
	{Max, "highest latency", "max", "< 1s"},
	{Throughput, "successful operations per second", "throughput", "> 80% of baseline"},
	{Errors, "operations that did not succeed within the timeout", "errors", "< 1%"},
	{Unknown, "operations with an unknown outcome", "unknown", "= 0"},
	{Fails, "operations that certainly had no effect", "fails", "= 0"},
	{Aborts, "transactions that the store rolled back after a conflict. They count neither as `errors` nor as " +
		"`fails`", "aborts", "< 20%"},
	{Redeliveries, "messages that a queue delivered again although no consumer had returned them. A percentage " +
		"is relative to the enqueued messages", "redeliveries", "< 1%"},
	{
		LeaderChanges, "the number of times that the leader changed or was elected again",
		"leader_changes", "= 0",
	},
	{Downtime, "the longest time in which requests were due and none succeeded, as in a failover. Without an " +
		"operation, it is the worst of reads, writes and named requests", "downtime", "< 3s"},
	{TimeToRecover, "the time from the end of a fault until the clients see about the same performance as in the " +
		"baseline", "time_to_recover(f1)", "< 1s"},
	{
		TimeToCatchUp, "the time from a heal or a restart until the replicas have caught up with the leader's log",
		"time_to_catch_up(f1)", "< 1s",
	},
	{"pNN(SERIES)", "a percentile of a node metric that is a gauge or histogram, on the node where the result " +
		"is highest", "p99(fsync)", "< 10ms"},
	{"mean(SERIES)", "the mean of a node metric that is a gauge or histogram, on the node where the result is " +
		"highest", "mean(memory)", "< 1GiB"},
	{"max(SERIES)", "the highest value that a node metric had on any node", "max(memory)", "< 1GiB"},
	{"min(SERIES)", "the lowest value that a node metric had on any node", "min(memory)", "> 1MiB"},
	{
		"last(SERIES)", "the last value of a node metric, on the node where that value is highest",
		"last(memory)", "< 2x baseline",
	},
	{"rate(SERIES)", "how much a node metric grew per second, summed over the nodes", "rate(cgroup.cpu_ns)", "< 80%"},
	{
		"increase(SERIES)", "how much a node metric grew in total, summed over the nodes",
		"increase(io.write_bytes)", "< 1GiB",
	},
}

// These are the names of the statistics of operations and events, other than percentiles. [Statistics] describes each.
const (
	Mean          = "mean"
	TrimmedMean   = "trimmed_mean"
	Max           = "max"
	Throughput    = "throughput"
	Errors        = "errors"
	Unknown       = "unknown"
	Fails         = "fails"
	Aborts        = "aborts"
	Redeliveries  = "redeliveries"
	LeaderChanges = "leader_changes"
	Downtime      = "downtime"
	TimeToRecover = "time_to_recover"
)

// These are the names of the statistics of a telemetry series, other than percentiles, [Max] and [Mean]. [Statistics]
// describes each.
const (
	Min           = "min"
	Last          = "last"
	SeriesRate    = "rate"
	Increase      = "increase"
	TimeToCatchUp = "time_to_catch_up"
)

var (
	// latencyStatistics lists the common latency statistics. Any other percentile is valid too.
	latencyStatistics    = []string{"p50", "p95", "p99", "p99.9", "median", Mean, TrimmedMean, Max}
	outcomeStatistics    = []string{Errors, Unknown, Fails, Aborts, Redeliveries}
	seriesOnlyStatistics = []string{Min, Last, SeriesRate, Increase}
)

// firstAnswerKeyword is the keyword that makes a latency statistic measure the time to a request's first reply.
const firstAnswerKeyword = "first_answer"

// QueryStartWords returns the words that a query can begin with.
func QueryStartWords() []string {
	others := []string{LeaderChanges, TimeToRecover, TimeToCatchUp, "service", "response", firstAnswerKeyword}
	return slices.Concat(latencyStatistics, []string{Throughput, Downtime}, outcomeStatistics, others, seriesOnlyStatistics)
}

// IsOutcome reports whether the metric counts operations by their outcome.
func (m Metric) IsOutcome() bool { return slices.Contains(outcomeStatistics, m.Name) }

// Quantile returns the metric's quantile, from 0 to 1; ok is false if the metric is not a percentile or max.
func (m Metric) Quantile() (q float64, ok bool) {
	if m.Name == Max {
		return 1, true
	}
	digits := percentilePattern().FindStringSubmatch(m.Name)
	if digits == nil {
		return 0, false
	}
	q, _ = strconv.ParseFloat(cmp.Or(digits[1], "99."+digits[2])+"e-2", 64)
	return q, q > 0 && q <= 1
}

// percentilePattern matches names such as p95 and p99.9, and p999, in which the decimal point is omitted.
var percentilePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^p(?:((?:[0-9]{1,2}|100)(?:\.[0-9]{1,6})?)|99([0-9]{1,6}))$`)
})

// IsLatency reports whether the metric is a statistic of latencies.
func (m Metric) IsLatency() bool {
	_, ok := m.Quantile()
	return ok || m.Name == Mean || m.Name == TrimmedMean
}

// canonicalName returns the preferred name of a metric that has aliases: p50 for median, p999 for p99.9, max for p100.
func canonicalName(name string) string {
	name = cmp.Or(map[string]string{"median": "p50", "med": "p50", "avg": Mean, "average": Mean}[name], name)
	switch q, ok := (Metric{Name: name}).Quantile(); {
	case !ok:
		return name
	case q == 1:
		return "max"
	case q == 0.999:
		return "p999"
	default:
		return "p" + formatNumber(math.Round(q*1e8)/1e6)
	}
}
