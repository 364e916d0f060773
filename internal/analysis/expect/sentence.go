// Package expect parses the entries of a scenario's expect list and evaluates them against a run's measurements.
//
// An expectation compares one metric with one limit over one period, or names a check that always runs. An expectation
// that depends on an unverified fault or on too few operations is inconclusive and never passes. The caller computes
// all measurements; the package uses no files and no clock.
package expect

import (
	"strings"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/quantity"
)

// A Kind is the type of an expectation.
type Kind string

// These are the types of expectations.
const (
	// Comparison compares a metric of the operations or events with a limit.
	Comparison   Kind = "compare"
	Telemetry    Kind = "telemetry" // a statistic of a telemetry series is compared with a limit
	Linearizable Kind = "linearizable"
	Durable      Kind = "no acknowledged write is lost"
	// WithinGuarantees asserts nothing itself. It lets a run pass with an anomaly that the store's guarantees permit.
	WithinGuarantees Kind = "within guarantees"
	// Diagnosis requires the diagnosis to name a given root cause.
	Diagnosis  Kind = "diagnosis"
	NamedCheck Kind = "check" // any other check of the workload, or a check command, must pass
)

// An Expression is one parsed expectation. Equivalent expectations compare equal and have the same string form.
type Expression struct {
	Kind Kind
	Name string // the name of the check, in lower case; set only for [NamedCheck]

	// The condition is set for [Comparison] and [Telemetry]. For [Diagnosis] and for the expectations on a majority,
	// only its period is set.
	metric.Condition

	Culprit string // Culprit is the root cause that a [Diagnosis] expectation requires, such as network, cpu or none.
	At      string // At is where that root cause must be: a role, a node, or "" for anywhere.

	RecoveryClaim // set only for [Recovery]

	CallTimeout time.Duration // set only for [CallsTimeOut]
}

// String formats the expectation in the syntax that [Parse] accepts.
func (e Expression) String() string {
	switch e.Kind {
	case Comparison, Telemetry:
		return e.Condition.String()
	case NamedCheck:
		if e.Name == AtMostOnce {
			return NoDuplicates
		}
		return "check " + e.Name
	case CallsTimeOut:
		return string(e.Kind) + " " + quantity.Duration(e.CallTimeout)
	case MajorityProgresses, MajorityStalls:
		return strings.TrimSpace(string(e.Kind) + " " + e.Period.String())
	case Recovery:
		return e.text()
	case Diagnosis:
		at := ""
		if e.At != "" {
			at = "@" + e.At
		}
		return strings.TrimSpace("diagnosis "+e.Period.String()) + " is " + e.Culprit + at
	}
	return string(e.Kind)
}

// NeedsFault reports whether the expectation can be evaluated only if faults were injected.
func (e Expression) NeedsFault() bool {
	switch e.Kind {
	case Comparison, Diagnosis, Recovery, Telemetry:
		return !e.Period.BeforeFaults()
	}
	return false
}
