// Package expect parses the entries of a scenario's expect list and evaluates them against a run's measurements.
//
// An expectation compares one metric with one limit over one period, or names a check that always runs. An expectation
// that depends on an unverified fault or on too few operations is inconclusive and never passes. The caller computes
// all measurements; the package uses no files and no clock.
package expect

import (
	"strings"

	"brownout/internal/analysis/metric"
)

// A Check is the type of an expectation.
type Check string

// These are the types of expectations.
const (
	// Compare compares a metric of the operations or events with a limit.
	Compare      Check = "compare"
	Telemetry    Check = "telemetry" // a statistic of a telemetry series is compared with a limit
	Linearizable Check = "linearizable"
	Durable      Check = "no acknowledged write is lost"
	// Diagnosis requires the diagnosis to name a given root cause.
	Diagnosis Check = "diagnosis"
	Named     Check = "check" // any other check of the workload, or a check command, must pass
)

// A Sentence is one parsed expectation. Equivalent expectations compare equal and have the same string form.
type Sentence struct {
	Check Check
	Name  string // the name of the check, in lower case; set only for [Named]

	metric.Condition // The condition is set for [Compare] and [Telemetry]. For [Diagnosis], only its period is set.

	Culprit string // Culprit is the root cause that a [Diagnosis] expectation requires, such as network, cpu or none.
	At      string // At is where that root cause must be: a role, a node, or "" for anywhere.

	RecoveryClaim // set only for [Recovery]
}

// String formats the expectation in the syntax that [Parse] accepts.
func (s Sentence) String() string {
	switch s.Check {
	case Compare, Telemetry:
		return s.Condition.String()
	case Named:
		return "check " + s.Name
	case Recovery:
		return s.text()
	case Diagnosis:
		at := ""
		if s.At != "" {
			at = "@" + s.At
		}
		return strings.TrimSpace("diagnosis "+s.Period.String()) + " is " + s.Culprit + at
	}
	return string(s.Check)
}

// NeedsFault reports whether the expectation can be evaluated only if faults were injected.
func (s Sentence) NeedsFault() bool {
	switch s.Check {
	case Compare, Diagnosis, Recovery, Telemetry:
		return !s.Period.BeforeFaults()
	}
	return false
}
