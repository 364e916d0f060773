// Package expect parses the entries of a scenario's expect list and evaluates them against a run's measurements.
//
// An expectation compares one metric with one limit over one period, or names a check that always runs. One that
// depends on an unverified fault or on too few operations is inconclusive and never passes. The caller computes all
// measurements; the package uses no files and no clock.
package expect

import (
	"strings"

	"brownout/internal/analysis/metric"
)

// A Check is the type of an expectation.
type Check string

// These are the types of expectations.
const (
	Compare      Check = "compare"
	Telemetry    Check = "telemetry" // a comparison of a telemetry series
	Linearizable Check = "linearizable"
	Durable      Check = "no acknowledged write is lost"
	Diagnosis    Check = "diagnosis"
	Named        Check = "check" // any other check of the workload, or a check command
)

// A Sentence is one parsed expectation. Equivalent expectations compare equal and print the same.
type Sentence struct {
	Check Check
	Name  string // set for Named, in lower case

	metric.Condition // set for Compare and Telemetry; Diagnosis has only its period

	Culprit string // root cause for Diagnosis: network, cpu, ..., none
	At      string // location for Diagnosis: a role, a node, or "" for anywhere

	RecoveryClaim // set for Recovery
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
