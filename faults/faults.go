// Package faults injects faults into the nodes and links of a cluster, and verifies that they took effect.
//
// The package executes its program again for helper processes, so main must begin with [RunHelper].
//
// Related kinds of fault, such as all disk faults, form a family, and each family is a package below internal. Each
// kind of fault is a row in its family's table. The row lists the providers that can inject the fault, in order of
// preference, and a meter that measures it independently. A [Nemesis] schedules faults without knowing any family. This
// package connects the nemesis with the families.
//
// Below internal, package trigger starts a fault or an action at a file operation, a function or a log line, and
// package fix runs and verifies actions. A scenario's resource limits and link delays use the faults' mechanisms and
// probes.
package faults

import (
	"brownout/faults/internal/fault"
	"brownout/faults/internal/nemesis"
	"brownout/internal/run"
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
	// An Answer is a meter's verdict on whether a fault took effect or has healed, with its evidence.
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
	// An Event reports a step of a fault. Its main fields are:
	//
	//	T      int64   nanoseconds since [NewNemesis]
	//	Type   string  such as "fault.fired", "fault.measured", "fault.healed" and "fault.verified"
	//	Fault  string  the fault's id
	//	Bit    string  in "fault.measured", "yes" if the fault took effect
	//	Healed string  in "fault.verified", "yes" if its effect has ended
	//	Text   string  the evidence, for people
	Event = run.Event
	// A Step is a part of a timeline that [Nemesis.StartStep] has started.
	Step = nemesis.Step
	// A Refusal is the error for a planned fault that no provider can inject.
	Refusal = nemesis.Refusal
	// A State is the current status of a fault.
	State = nemesis.State

	// A Row is one result of [Survey] or [Calibrate]. It reports whether this host supports a kind of fault, or how
	// accurately the fault was injected.
	Row = fault.Row
)

// These are the verdicts of a [Row]. RowOff means that the fault was not verified at the requested intensity.
const (
	RowOK          = fault.RowOK
	RowOff         = fault.RowOff
	RowUnavailable = fault.RowUnavailable
)

// The Goal constants are the accuracy goals of calibration. A measured intensity must be within GoalPct percent of the
// requested one or, for a duration, within GoalTime. Pauses use GoalPausePct and GoalPauseTime instead. Injecting or
// healing a fault must take at most GoalChange. A measurement is repeated if the hypervisor stole more than CalmPct
// percent of the CPU demand.
const (
	GoalPct       = fault.GoalPct
	GoalTime      = fault.GoalTime
	GoalPausePct  = fault.GoalPausePct
	GoalPauseTime = fault.GoalPauseTime
	GoalChange    = fault.GoalChange
	CalmPct       = fault.CalmPct
)
