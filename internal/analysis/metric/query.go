// Package metric parses, validates and evaluates the metric queries of all commands.
//
// A [Query] is a statistic and a period, such as "p99(put) during f1". An expectation or sweep limit ([Condition]), a
// regression gate ([Gate]) and a sweep's "until" field ([Precision]) each consist of a query and a suffix. Before a
// run, [Query.Check] reports what the scenario cannot measure, and [Query.UnsuitableReason] reports what a command
// cannot use. After the run, [Query.Measure] computes the value from a [Source], which package judge builds. This
// package uses no files and no clock.
package metric

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// A Query is a statistic over a period. Either Metric or Series is set. Equivalent queries compare equal and have the
// same string form.
type Query struct {
	Metric
	Series Series
	Period Period
}

// NewQuery returns the query for a statistic over a period. op is the name of one kind of operation, or [AllOps].
func NewQuery(statistic, op string, period Period) Query {
	return Query{Metric: Metric{Name: statistic, Op: op}, Period: period}
}

// In returns the same statistic over a phase.
func (q Query) In(phase string) Query {
	q.Period = Phase(phase)
	return q
}

// String formats the query in the syntax that [Parse] accepts.
func (q Query) String() string { return joinNonEmpty(q.MetricText(), q.Period.String()) }

// MetricText formats the query without its period.
func (q Query) MetricText() string {
	if q.IsSeries() {
		return q.Series.String()
	}
	return q.Metric.String()
}

// IsSeries reports whether the query is about telemetry.
func (q Query) IsSeries() bool { return q.Series.Stat != "" }

// CountsFromHeal reports whether the query is a duration that starts when a fault is healed. Such a query has no period
// and no baseline value.
func (q Query) CountsFromHeal() bool {
	return q.Name == TimeToRecover || q.Series.Stat == TimeToCatchUp
}

// MayBeZero reports whether 0 is a common value of the query, so that logarithms and geometric means do not apply.
func (q Query) MayBeZero() bool {
	return !q.IsLatency() && q.Name != Throughput && q.Series.Name != Fsync
}

// EntryName returns the id, kind or name of the timeline entry that the query names, or "".
func (q Query) EntryName() string {
	if q.Period.Place == DuringFault {
		return q.Period.Name
	}
	return cmp.Or(q.Fault, q.Series.After)
}

// withEntryArgument returns q with the argument of time_to_catch_up read as a fault or an action, if it is the name of
// this entry. The parser cannot distinguish such a name from that of a node.
func (q Query) withEntryArgument(kind, name string) Query {
	hasOnlyArgument := q.Series.Stat == TimeToCatchUp && q.Series.After == ""
	if hasOnlyArgument && q.Series.Nodes == name && kind != plan.LoadKind {
		q.Series.After, q.Series.Nodes = name, ""
	}
	return q
}

// withEntriesOf applies [Query.withEntryArgument] for all entries of src.
func (q Query) withEntriesOf(src Source) Query {
	for _, f := range src.Faults {
		q = q.withEntryArgument(f.Kind, f.Name)
	}
	return q
}

// Unit returns the unit of the query's values: ns, per_s, count, bytes, bytes_per_s or %.
func (q Query) Unit() string {
	switch {
	case q.IsSeries():
		_, unit := q.Series.scaleAndUnit()
		return unit
	case q.Name == Throughput:
		return "per_s"
	case q.IsOutcome() || q.Name == LeaderChanges:
		return "count"
	}
	return "ns"
}

// A Metric is a statistic of the operations or the events of a run.
type Metric struct {
	Name    string // name of the statistic, such as p95, mean, throughput, errors or time_to_recover
	Op      string // operation name, such as get, put or all; "" if the statistic takes no operation
	Service bool   // whether latency counts from the send time instead of the due time
	// Answer makes the latency end at the first reply, even if that reply is a refusal and the client retries. It is
	// set only together with Service.
	Answer bool
	Shard  string // restricts the metric to this shard's keys or leaders; "" for all shards
	Fault  string // fault kind or id, for time_to_recover
}

// A PeriodKind indicates whether a [Period] is a phase of the run or the duration of a timeline entry, such as a fault.
type PeriodKind string

// Values of [PeriodKind].
const (
	InPhase     PeriodKind = "in"     // The period's name is a phase: warmup, baseline, fault, fixed, recovery or run.
	DuringFault PeriodKind = "during" // The period's name is the kind, id or name of a timeline entry.
)

// A Period is the time window of a metric. The zero value is the fault phase, which lasts from the start of the first
// fault to the end of the last fault, or to the first fix.
type Period struct {
	// Place states whether Name names a phase or a timeline entry.
	Place PeriodKind
	Name  string
}

// Phase returns the period of the named phase. For the fault phase, it returns the zero Period.
func Phase(name string) Period {
	if name == "fault" {
		return Period{}
	}
	return Period{InPhase, name}
}

var phaseNames = []string{"warmup", "baseline", "fault", "fixed", "recovery", "run"}

// BeforeFaults reports whether the period ends before the first fault.
func (p Period) BeforeFaults() bool { return p == Phase("baseline") || p == Phase("warmup") }

// joinNonEmpty joins the non-empty words with spaces.
func joinNonEmpty(words ...string) string {
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
}

func (m Metric) String() string {
	var b strings.Builder
	if m.Answer {
		b.WriteString(firstAnswerKeyword + " ")
	} else if m.Service {
		b.WriteString("service ")
	}
	b.WriteString(m.Name)
	switch {
	case m.Fault != "":
		b.WriteString("(" + m.Fault + ")")
	case m.Op != "" && m.Op != AllOps:
		b.WriteString("(" + m.Op + ")")
	}
	return b.String() + m.shardSuffix()
}

func (m Metric) shardSuffix() string {
	if m.Shard == "" {
		return ""
	}
	return " of shard " + m.Shard
}

// Ops returns the operations that the metric selects.
func (m Metric) Ops() Ops { return Ops{Kind: m.Op, Shard: m.Shard, FirstReply: m.Answer} }

func (p Period) String() string {
	if p.Name == "" {
		return ""
	}
	return string(p.Place) + " " + p.Name
}
