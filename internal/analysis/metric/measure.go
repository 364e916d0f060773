package metric

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A SamplePolicy sets the minimum number of operations that a command requires for one measurement. With the zero
// value, a single operation is enough.
type SamplePolicy struct {
	MinLatencies int64   // minimum number of operations for a latency statistic
	MinTailOps   float64 // minimum number of operations above a percentile, or below it if those are fewer
	MinOutcomes  int64   // minimum number of operations for a count of outcomes
	MinDueOps    int64   // minimum number of scheduled operations for a throughput

	// AllowUnverifiedRun allows a query over the whole run ("in run") to be measured even if a fault was not verified.
	AllowUnverifiedRun bool
	// Exact keeps all latencies in memory instead of a histogram, and disables the rounding of their statistics.
	Exact bool
}

// A Measurement is the value of a query in one run or one trial of a sweep. The results of comparisons and sweeps store
// it.
type Measurement struct {
	Value   float64 `json:"value"`             // the value, in the query's unit
	N       int64   `json:"n"`                 // number of operations or samples
	Problem string  `json:"why,omitempty"`     // why there is no value
	Idle    bool    `json:"idle,omitempty"`    // there is no value because no operation completed
	TooFew  bool    `json:"too_few,omitempty"` // there is no value because N is too small
	Queued  float64 `json:"queued,omitempty"`  // the part of an error count that is due to waiting for a free client

	// Low and High bound the true value if Value is an estimate, such as one from a histogram. If
	// [Measurement.IsLowerBound] is set, there is no upper bound.
	Low          float64 `json:"low,omitempty"`
	High         float64 `json:"high,omitempty"`
	IsLowerBound bool    `json:"at_least,omitempty"`

	// Unanswered counts the requests among N whose latency is only a lower bound. Refused counts the quick errors among
	// Requests, which have no latency.
	Unanswered int64 `json:"unanswered,omitempty"`
	Refused    int64 `json:"-"`
	Requests   int64 `json:"-"`

	// ArrivalFactor is set for a throughput. Value times it is the throughput without the chance of the arrivals.
	ArrivalFactor float64 `json:"arrival_factor,omitempty"`

	// SetByDropped is set if a percentile falls on the requests that a load tool dropped; see [run.Ops.Dropped].
	SetByDropped bool `json:"set_by_dropped,omitempty"`

	// Interference bounds how far others on the host moved Value, which they raise, or lower if it is a rate.
	// InterferenceLevel is [interference.Estimate.Level].
	Interference      float64 `json:"interference,omitempty"`
	InterferenceLevel float64 `json:"interference_level_ns,omitempty"`

	// ChangedTimeouts is set for a downtime; see [run.ChangedTimeouts].
	ChangedTimeouts string `json:"changed_timeouts,omitempty"`

	Outage run.Span   `json:"-"` // the time that a downtime measures
	Reason run.Reason `json:"-"` // the reason code for Problem
	Text   string     `json:"-"` // the formatted value with its period and sample size
}

// Bounds returns the range in which the true value lies.
func (m Measurement) Bounds() (low, high float64) {
	switch {
	case m.IsLowerBound:
		return m.Low, math.Inf(1)
	case m.Low == m.High:
		return m.Value, m.Value
	}
	return m.Low, m.High
}

// IsRate reports whether the query measures work done, which interference lowers.
func (q Query) IsRate() bool {
	isTotal := q.Series.Stat == SeriesRate || q.Series.Stat == Increase
	return q.Name == Throughput || (isTotal && q.Series.Unit != run.Nanoseconds)
}

// Estimate returns a measurement of the query together with its undisturbed value.
func (q Query) Estimate(m Measurement) interference.Estimate {
	e := interference.Estimate{Measured: m.Value, Quiet: m.Value - m.Interference, Level: m.InterferenceLevel}
	if q.IsRate() {
		e.Quiet = m.Value + m.Interference
		e.IsRate = true
	}
	return e
}

// AsPercentOfOps converts a count of outcomes to a percentage of the operations.
func (m Measurement) AsPercentOfOps() Measurement {
	n := float64(max(m.N, 1))
	m.Value = m.Value / n * 100
	m.Queued = m.Queued / n * 100
	m.Interference = m.Interference / n * 100
	return m
}

// newMeasurementWithoutValue returns a measurement that has no value, with the reason.
func newMeasurementWithoutValue(reason run.Reason, format string, a ...any) Measurement {
	return Measurement{Reason: reason, Problem: fmt.Sprintf(format, a...)}
}

// Measure returns the query's value in a run. A query that depends on an unverified fault has no value.
func (q Query) Measure(src Source, policy SamplePolicy) Measurement {
	exempt := policy.AllowUnverifiedRun && q.Period == Phase("run")
	if reason, why := q.UnverifiedReason(src); why != "" && !exempt {
		return newMeasurementWithoutValue(reason, "%s", why)
	}
	switch {
	case q.unreliableReason(src) != "":
		return newMeasurementWithoutValue(run.LoadUnmeasured, "%s", q.unreliableReason(src))
	case q.Name == TimeToRecover:
		return q.measureRecovery(src)
	case q.IsSeries() && src.Series == nil:
		return newMeasurementWithoutValue(run.TooLittleData, "the run's telemetry was not read")
	case q.Series.Stat == TimeToCatchUp:
		return q.measureCatchUp(src)
	}
	spans, periodText := q.Spans(src)
	if spans != nil && q.needsEachLatency() && !src.Load.PerRequest {
		return newMeasurementWithoutValue(run.NoPercentiles,
			"%s is unknown: the load tool prints only the mean latency of each interval", q.Name)
	}
	return q.MeasureOver(src, policy, spans, periodText)
}

// needsEachLatency reports whether the metric needs the latencies of single requests, which summaries do not have.
func (m Metric) needsEachLatency() bool { return m.Op != "" && m.IsLatency() && m.Name != Mean }

func (src Source) lacksSummary(spans ...run.Span) bool {
	return src.LacksSummary != nil && src.LacksSummary(spans)
}

func newMeasurementWithoutSummary(periodText string) Measurement {
	return newMeasurementWithoutValue(run.NoPercentiles,
		"not measured %s: no summary of the load tool lies wholly in that period", periodText)
}

// MeasureOver computes the statistic over spans instead of the query's period. periodText describes the spans in
// messages. It does not apply to a query that counts from a heal; see [Query.CountsFromHeal].
func (q Query) MeasureOver(src Source, policy SamplePolicy, spans []run.Span, periodText string) Measurement {
	switch {
	case TotalLength(spans) == 0:
		return newMeasurementWithoutValue(run.TooLittleData, "the run has no such period (%s)", periodText)
	case q.unreliableReason(src) != "":
		return newMeasurementWithoutValue(run.LoadUnmeasured, "%s", q.unreliableReason(src))
	case q.IsSeries():
		return q.measureSeries(src, spans, periodText)
	case q.Op != "" && !q.needsEachLatency() && src.lacksSummary(spans...):
		return newMeasurementWithoutSummary(periodText)
	case q.IsLatency():
		return q.measureLatency(src, policy, spans, periodText)
	case q.Name == Downtime:
		return q.measureDowntime(src, spans, periodText)
	case q.Name == Throughput:
		return q.measureThroughput(src, policy, spans, periodText)
	case q.Name == LeaderChanges:
		v := float64(src.LeaderChanges(q.Shard, spans))
		return Measurement{Value: v, Text: formatCount(v, "leader change") + q.shardSuffix() + " " + periodText}
	}
	return q.countOutcomes(src, policy, spans, periodText)
}

func (m Metric) tooFewOpsMeasurement(n, need int64, periodText string) Measurement {
	out := newMeasurementWithoutValue(run.TooLittleData, "only %s %s; %s needs %d", m.FormatOpCount(n), periodText,
		m.Name, need)
	out.N = n
	out.TooFew = true
	return out
}

// measureThroughput returns the rate per second of the operations that succeeded within spans.
func (m Metric) measureThroughput(src Source, policy SamplePolicy, spans []run.Span, periodText string) Measurement {
	length := TotalLength(spans)
	if src.MeasurableTime != nil {
		length = src.MeasurableTime(spans)
	}
	if length <= 0 {
		return newMeasurementWithoutValue(run.TooLittleData, "no measurable time %s", periodText)
	}
	// A load tool is exempt from the minimum, because it schedules no operations while it waits for replies. So is a
	// closed loop that has few operations of any kind, because the store kept its clients waiting.
	if policy.MinDueOps > 0 && src.Load.Adjustable {
		isStuck := !src.Load.Scheduled && src.Count(Ops{Kind: AllOps}, spans).All() < policy.MinDueOps
		if due := src.Count(m.Ops(), spans).All(); due < policy.MinDueOps && !isStuck && !m.isUnanswered(src, spans) {
			return newMeasurementWithoutValue(run.TooLittleData, "only %s due %s", m.FormatOpCount(due), periodText)
		}
	}
	if length < run.MinLengthForAnyLoad && src.isTooShortForRate(length, spans) {
		return newMeasurementWithoutValue(run.TooLittleData, "%s %s is too short for a rate", quantity.Time(length),
			periodText)
	}

	n := src.Completed(m.Ops(), spans)
	rate := opstats.PerSecond(n, length)
	out := Measurement{Value: rate, N: n}
	if src.ArrivalFactor != nil {
		out.ArrivalFactor = src.ArrivalFactor(m.Ops(), spans)
	}

	out.Text = fmt.Sprintf("%s/s %s (n=%d)", quantity.ThreeDigits(rate), periodText, n)
	if adjusted := quantity.ThreeDigits(out.AtPlannedLoad().Value); adjusted != quantity.ThreeDigits(rate) {
		out.Text = fmt.Sprintf("%s/s %s (n=%d, adjusted for random arrivals)", adjusted, periodText, n)
	}
	return out
}

func (src Source) isTooShortForRate(length int64, spans []run.Span) bool {
	all := Ops{Kind: AllOps}
	return run.RatePeriod{
		Length:     length,
		IsOpenLoop: src.Load.Scheduled,
		Due:        src.Count(all, spans).All(),
		Completed:  src.Completed(all, spans),
	}.IsTooShort()
}

// AtPlannedLoad removes the chance of the arrivals from a throughput. It leaves any other measurement as it is.
func (m Measurement) AtPlannedLoad() Measurement {
	m.Value *= cmp.Or(m.ArrivalFactor, 1)
	m.Interference *= cmp.Or(m.ArrivalFactor, 1)
	m.ArrivalFactor = 0
	return m
}

// unreliableReason returns why a load tool's requests do not show the query's metric, or "".
func (q Query) unreliableReason(src Source) string {
	switch {
	case q.IsSeries() || q.Name == LeaderChanges:
		return ""
	case q.IsOutcome() || q.Name == Throughput:
		return src.Tool.UnreliableCounts()
	}
	return src.Tool.UnreliableLatency()
}

// countOutcomes counts errors, unknown outcomes, fails, aborts or redeliveries.
func (m Metric) countOutcomes(src Source, policy SamplePolicy, spans []run.Span, periodText string) Measurement {
	c := src.Count(m.Ops(), spans)
	if c.All() < policy.MinOutcomes {
		return m.tooFewOpsMeasurement(c.All(), policy.MinOutcomes, periodText)
	}
	if c.All() == 0 {
		return newMeasurementWithoutValue(run.TooLittleData, "no %soperation%s was due %s", opPrefix(m.Op),
			m.shardSuffix(), periodText)
	}
	out := Measurement{N: c.All()}
	var noun string
	switch m.Name {
	case Unknown:
		out.Value = float64(c.Unknown)
		noun = "unknown outcome"
	case Aborts:
		out.Value = float64(c.Aborts)
		noun = "abort"
	case Redeliveries:
		out.Value = float64(src.Count(Ops{Kind: string(history.Redelivery), Shard: m.Shard}, spans).All())
		noun = "repeated message"
	case Fails:
		out.Value = float64(c.Fail)
		noun = "fail"
	default:
		out.Value = float64(c.Errors())
		out.Queued = float64(c.Queued)
		noun = "error"
	}
	out.Text = fmt.Sprintf("%s of %d operations%s %s", formatCount(out.Value, noun), c.All(),
		m.shardSuffix(), periodText)
	if m.Name == Errors && c.Late > 0 {
		out.Text += fmt.Sprintf(" (%d answered after the timeout)", c.Late)
	}
	if c.Dropped > 0 && (m.Name == Errors || m.Name == Fails) {
		out.Text += fmt.Sprintf(" (%d dropped by the load tool)", c.Dropped)
	}
	return out
}

// measureRecovery returns the longest recovery time after the query's faults, or a lower bound if the run ended before
// the clients recovered.
func (q Query) measureRecovery(src Source) Measurement {
	baseline, ok := src.Phase("baseline")
	if !ok {
		return newMeasurementWithoutValue(run.TooLittleData, "the run has no baseline to measure recovery against")
	}
	if src.lacksSummary(baseline) {
		return newMeasurementWithoutSummary("in baseline")
	}

	whole, _ := src.Phase("run")
	// faults is not empty, because Measure has already rejected a query whose fault does not exist.
	faults := q.Faults(src)
	out := Measurement{N: int64(len(faults))}
	if i := slices.IndexFunc(faults, func(f Fault) bool { return f.Recovery < 0 }); i >= 0 {
		left := max(0, whole.End-src.faultEnd(faults[i]))
		if left < src.RecoveryConfirmTime {
			out = newMeasurementWithoutValue(run.TooLittleData,
				"the run ended %s after the heal, and confirming a recovery takes %s: "+
					"lengthen timeline.recovery", quantity.Time(left), quantity.Time(src.RecoveryConfirmTime))
		}
		out.Value = float64(max(left-src.RecoveryConfirmTime, 0))
		out.Low = out.Value
		out.IsLowerBound = true
		out.Text = fmt.Sprintf("%s had not recovered when the run ended %s after the heal",
			faults[i].ID, quantity.Time(left))
		return out
	}
	slowest := slices.MaxFunc(faults, func(a, b Fault) int { return cmp.Compare(a.Recovery, b.Recovery) })
	after := "immediately"
	if slowest.Recovery > 0 {
		after = quantity.Time(slowest.Recovery)
	}
	out.Value = float64(slowest.Recovery)
	if src.UntriedRecoveryTime != nil {
		for _, f := range faults {
			out.Low = max(out.Low, float64(f.Recovery-src.UntriedRecoveryTime(f)))
		}
		out.High = out.Value
	}
	out.Text = fmt.Sprintf("%s: back to baseline %s after the heal", slowest.ID, after)
	return out
}

func (q Query) measureCatchUp(src Source) Measurement {
	q = q.withEntriesOf(src)
	r := src.CatchUp(q.Series, slices.DeleteFunc(q.Faults(src), func(f Fault) bool { return f.End <= 0 }))
	if r.Problem != "" {
		return newMeasurementWithoutValue(run.TooLittleData, "%s", r.Problem)
	}
	out := r.toMeasurement(1)
	out.Text = fmt.Sprintf("%s on %s", FormatValue(r.Value, "ns"), r.Of)
	if out.IsLowerBound {
		out.Text = fmt.Sprintf("unknown: %s was still behind the leader %s after the heal", r.Of,
			FormatValue(r.Value, "ns"))
	}
	return out
}

func (q Query) measureSeries(src Source, spans []run.Span, periodText string) Measurement {
	r := src.Series(q.Series, spans)
	if sum := r.Value + r.Low; math.IsNaN(sum) || math.IsInf(sum, 0) {
		r.Problem = cmp.Or(r.Problem, "its value is not finite")
	}
	if r.Problem != "" {
		return newMeasurementWithoutValue(run.TooLittleData, "no data for %s %s: %s", q.Series, periodText, r.Problem)
	}
	scale, unit := q.Series.scaleAndUnit()
	out := r.toMeasurement(scale)
	value := FormatValue(out.Value, unit)
	if r.Of != "" {
		value += " on " + r.Of
	}
	out.Text = fmt.Sprintf("%s %s (%d %s)", value, periodText, r.N, r.What)
	return out
}

// toMeasurement converts r to a Measurement, multiplying its value and bounds by scale.
func (r SeriesValue) toMeasurement(scale float64) Measurement {
	out := Measurement{Value: r.Value * scale, N: r.N, IsLowerBound: math.IsInf(r.High, 1)}
	if r.Low == r.High {
		return out
	}
	out.Low = r.Low * scale
	if !out.IsLowerBound {
		out.High = r.High * scale
	}
	return out
}
