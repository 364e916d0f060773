// Package faults injects faults into the nodes and links of a cluster, and verifies that they took effect.
//
// Each kind of fault is a row in its family's table: the providers that can inject it, in order of preference, and a
// meter that measures it independently. The families are packages below internal. A [Nemesis] schedules faults without
// knowing any family; this package connects the two.
package faults

import (
	"brownout/faults/internal/fault"
	"brownout/faults/internal/nemesis"
)

type (
	// A Dose is the requested intensity of a fault: its parameters.
	Dose = fault.Dose
	// A Link is a directed pair of endpoints.
	Link = fault.Link
	// A Site is where a fault is applied: nodes, or directed links between endpoints.
	Site = fault.Site
	// A Reading is one measurement of a fault.
	Reading = fault.Reading
	// A Provider is one mechanism that can inject faults of one kind.
	Provider = fault.Provider
	// An Injection is an active fault.
	Injection = fault.Injection
	// A Meter measures a fault independently of the provider that injected it.
	Meter = fault.Meter
	// An Answer is a meter's verdict with its evidence.
	Answer = fault.Answer
	// Unsupported is the error for a fault that this host cannot inject, with the reason and a remedy.
	Unsupported = fault.Unsupported

	// A Nemesis runs faults: it selects their nodes, and injects, verifies and heals each of them. It reports each step
	// to Bed.Emit. It is an alias, so go doc does not list its methods. The main ones are:
	//
	//	Prepare(ctx, faults) (providers, error)  chooses a provider for each fault, and injects nothing
	//	Play(ctx, faults) error                  runs the faults at their planned times, until all are healed
	//	Add(ctx, fault) (id, error)              starts one fault now
	//	Remove(ctx, id) error                    heals a fault now
	//	List() []State                           returns the status of each fault
	//	HealNow()                                ends all active faults
	//	Close(ctx) error                         heals what is left, and releases the probes
	//
	// scenarios.ParseFault makes a fault from the words of a command line.
	Nemesis = nemesis.Nemesis
	// A Step is a part of a timeline that [Nemesis.StartStep] has started.
	Step = nemesis.Step
	// A Refusal is the error for a planned fault that no provider can inject.
	Refusal = nemesis.Refusal
	// A State is the current status of a fault.
	State = nemesis.State

	// A Row reports whether this host supports a kind of fault, or how accurately it injected it.
	Row = fault.Row
	// Names is a list of names that is never encoded as null in JSON.
	Names = fault.Names
)

// Verdicts of a [Row]. RowOff means that the fault was not verified at the requested intensity.
const (
	RowOK          = fault.RowOK
	RowOff         = fault.RowOff
	RowUnavailable = fault.RowUnavailable
)

// Accuracy goals of calibration, and the CPU steal above which it repeats a row; see [fault.GoalPct] and
// [fault.CalmPct].
const (
	GoalPct       = fault.GoalPct
	GoalTime      = fault.GoalTime
	GoalPausePct  = fault.GoalPausePct
	GoalPauseTime = fault.GoalPauseTime
	GoalChange    = fault.GoalChange
	CalmPct       = fault.CalmPct
)

// Planes select which traffic a partition affects: between nodes, between clients and nodes, or both.
const (
	PlanePeer   = nemesis.PlanePeer
	PlaneClient = nemesis.PlaneClient
	PlaneBoth   = nemesis.PlaneBoth
)
