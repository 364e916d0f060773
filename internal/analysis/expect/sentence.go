// Package expect parses the entries of a scenario's expect list and evaluates them against a run's measurements.
//
// An expectation compares one metric with one limit over one period, or names a check that always runs. One that
// depends on an unverified fault or on too few operations is inconclusive and never passes. The caller computes all
// measurements; the package uses no files and no clock.
package expect

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Check is the type of an expectation.
type Check string

// Checks.
const (
	Compare      Check = "compare"
	Linearizable Check = "linearizable"
	Durable      Check = "no acknowledged write is lost"
	Diagnosis    Check = "diagnosis"
	Named        Check = "check" // any other check of the workload, or a check command
)

// A Sentence is one parsed expectation. Equivalent expectations compare equal and print the same.
type Sentence struct {
	Check  Check
	Name   string // set for Named, in lower case
	Metric Metric // set for Compare
	Period Period // set for Compare and Diagnosis
	Cmp    string // operator for Compare: < <= > >= =
	Limit  Limit  // set for Compare

	Culprit string // root cause for Diagnosis: network, cpu, ..., none
	At      string // location for Diagnosis: a role, a node, or "" for anywhere

	Series Series // set for Telemetry, with Period, Cmp and Limit

	RecoveryClaim // set for Recovery
}

// A Metric names a measurement of a run.
type Metric struct {
	Name    string // p95, mean, max, throughput, errors, unknown, fails, leader_changes, time_to_recover
	Op      string // get, put, ..., all; "" where it has no meaning
	Service bool   // latency counts from the send time instead of the due time
	Shard   string // only operations on keys of this shard, or its leaders; "" for all
	Fault   string // fault kind or id, for time_to_recover
}

// A Place distinguishes a period that is a phase from one that is a fault.
type Place string

// Places.
const (
	InPhase     Place = "in"     // warmup, baseline, fault, fixed, recovery, run
	DuringFault Place = "during" // a kind or an id
)

// A Period is the time window of a metric. The zero value is the fault phase: from the first fault's start to the last
// one's end, or to the first fix.
type Period struct {
	Place Place
	Name  string
}

// Form is the unit type of a limit.
type Form string

// Forms of a limit.
const (
	Time    Form = "duration" // 20ms
	Ratio   Form = "ratio"    // 3x baseline
	Percent Form = "percent"  // 1%
	Count   Form = "count"    // 0
	Rate    Form = "rate"     // 500/s
)

// A Limit is what a metric is compared with.
type Limit struct {
	Form  Form
	Value float64        // value for Percent, Count and Rate
	Time  time.Duration  // value for Time
	Ratio quantity.Ratio // value for Ratio
	Of    string         // reference phase of a Ratio: "fault", or "" for the baseline
}

// Words that sentences are made of.
var (
	latencies = []string{"p50", "p95", "p99", "p99.9", "median", Mean, "max"} // and any other percentile
	counters  = []string{"throughput", "errors", "unknown", "fails"}
	phases    = []string{"warmup", "baseline", "fault", "fixed", "recovery", "run"}
	compares  = []string{"<", "<=", ">", ">=", "=", "is"}
	culprits  = slices.Clip(append(slices.Clone(run.Culprits), "none"))
)

// ops returns the operation names that a metric can select.
func ops() (names []string) {
	for _, row := range history.Kinds {
		names = append(names, string(row.Kind))
	}
	return append(names, "all")
}

// Mean is the name of the metric for the arithmetic mean of latencies.
const Mean = "mean"

// Quantile returns the metric's quantile, from 0 to 1; ok is false if the metric is not a percentile or max.
func (m Metric) Quantile() (q float64, ok bool) {
	if m.Name == "max" {
		return 1, true
	}
	digits := percentileName().FindStringSubmatch(m.Name)
	if digits == nil {
		return 0, false
	}
	q, _ = strconv.ParseFloat(cmp.Or(digits[1], "99."+digits[2])+"e-2", 64)
	return q, q > 0 && q <= 1
}

// percentileName matches p95 and p99.9, or p999 with the point left out.
var percentileName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^p(?:((?:[0-9]{1,2}|100)(?:\.[0-9]{1,6})?)|99([0-9]{1,6}))$`)
})

// isLatency reports whether the metric is a statistic of latencies.
func (m Metric) isLatency() bool {
	_, ok := m.Quantile()
	return ok || m.Name == Mean
}

// canonical returns the one name of a metric that has several: p50 for median, p999 for p99.9, max for p100.
func canonical(name string) string {
	name = cmp.Or(map[string]string{"median": "p50", "med": "p50", "avg": Mean, "average": Mean}[name], name)
	switch q, ok := (Metric{Name: name}).Quantile(); {
	case !ok:
		return name
	case q == 1:
		return "max"
	case q == 0.999:
		return "p999"
	default:
		return "p" + number(math.Round(q*1e8)/1e6)
	}
}

// forms returns how the limit of a metric can be written.
func (m Metric) forms() []Form {
	switch m.Name {
	case "throughput":
		return []Form{Ratio, Rate}
	case "errors", "unknown", "fails":
		return []Form{Count, Percent}
	case "leader_changes":
		return []Form{Count}
	case "time_to_recover":
		return []Form{Time}
	}
	return []Form{Time, Ratio}
}

// String prints the sentence as [Parse] reads it.
func (s Sentence) String() string {
	switch s.Check {
	case Compare:
		return strings.Join(nonempty(s.Metric.String(), s.Period.String(), s.Cmp, s.Limit.String()), " ")
	case Named:
		return "check " + s.Name
	case Recovery:
		return s.text()
	case Telemetry:
		return strings.Join(nonempty(s.Series.String(), s.Period.String(), s.Cmp, s.Limit.String()), " ")
	case Diagnosis:
		at := ""
		if s.At != "" {
			at = "@" + s.At
		}
		return strings.Join(nonempty("diagnosis", s.Period.String(), "is", s.Culprit+at), " ")
	}
	return string(s.Check)
}

func nonempty(words ...string) []string {
	var out []string
	for _, w := range words {
		if w != "" {
			out = append(out, w)
		}
	}
	return out
}

func (m Metric) String() string {
	var b strings.Builder
	if m.Service {
		b.WriteString("service ")
	}
	b.WriteString(m.Name)
	switch {
	case m.Fault != "":
		b.WriteString("(" + m.Fault + ")")
	case m.Op != "" && m.Op != "all":
		b.WriteString("(" + m.Op + ")")
	}
	return b.String() + m.ofShard()
}

func (m Metric) ofShard() string {
	if m.Shard == "" {
		return ""
	}
	return " of shard " + m.Shard
}

func (m Metric) ops() Ops { return Ops{m.Op, m.Shard} }

func (p Period) String() string {
	if p.Name == "" {
		return ""
	}
	return string(p.Place) + " " + p.Name
}

func (l Limit) String() string {
	switch l.Form {
	case Time:
		return quantity.Duration(l.Time)
	case Ratio:
		if l.Of != "" {
			return strings.TrimSuffix(l.Ratio.String(), "baseline") + l.Of
		}
		return l.Ratio.String()
	case Percent:
		return quantity.Percent(l.Value)
	case Rate:
		return quantity.PerSecond(l.Value)
	case Size:
		return quantity.Size(int64(l.Value))
	case ByteRate:
		return quantity.ByteRate(int64(l.Value))
	case Count, Number:
		return strconv.FormatFloat(l.Value, 'f', -1, 64)
	}
	return ""
}

// NeedsBaseline reports whether the sentence compares with the baseline.
func (s Sentence) NeedsBaseline() bool {
	return s.Limit.Form == Ratio && s.Limit.Of == "" || s.Metric.Name == "time_to_recover" || s.Period == Period{InPhase, "baseline"}
}

// Reference returns the phase that the sentence compares with, "" if with none.
func (s Sentence) Reference() string {
	if s.Limit.Form != Ratio {
		return ""
	}
	return cmp.Or(s.Limit.Of, "baseline")
}

// Fault returns the kind or id of the fault that the sentence is about, or "".
func (s Sentence) Fault() string {
	if s.Period.Place == DuringFault {
		return s.Period.Name
	}
	return cmp.Or(s.Metric.Fault, s.Series.After)
}

// NeedsFault reports whether the sentence can only be judged if faults fired.
func (s Sentence) NeedsFault() bool {
	switch s.Check {
	case Compare, Diagnosis, Recovery, Telemetry:
		return s.Period != Period{InPhase, "baseline"} && s.Period != Period{InPhase, "warmup"}
	}
	return false
}
