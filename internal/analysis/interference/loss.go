// Package interference bounds the time that others took from a run: other programs, the hypervisor, the host's disk
// and brownout itself. A verdict is withheld only if that bound could change it.
//
// [Recorded.Losses] turns a run's measurements into losses, and a [Model] adds them up. A [Correction] removes the
// largest possible loss from each request. A metric's undisturbed value then lies between the corrected and the
// measured one.
//
// The package does not read the plan, so that a diagnosis can use it.
package interference

import (
	"fmt"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Source is what took time from a run. If several sources could each explain a verdict, the first is reported.
type Source int

// Values of [Source].
const (
	Nodes      Source = iota // something other than a fault stopped a node
	Quota                    // a limit on the CPU time or the memory of brownout's job
	LockQueue                // operations queued for a lock that a delayed one held
	Breakpoint               // a breakpoint stopped the calls that were not to be delayed
	Starvation               // brownout's own work saturated the CPUs
	LoadGenerator
	LinkEmulator
	OtherPrograms
	Steal
	Disk
	Supervisor // the process that monitors the nodes and runs the proxies
	NumSources
)

var sources = [NumSources]struct {
	reason run.Reason
	metric string // see [run.NoiseCause.Metric]; "" unless the host is the source
}{
	Nodes:         {run.NodesWereStalled, ""},
	Quota:         {run.HostBusy, run.BrownoutCPUQuota},
	LockQueue:     {run.DelayExceeded, ""},
	Breakpoint:    {run.FunctionTooHot, ""},
	Starvation:    {run.TestbedLate, "testbed_cpu"},
	LoadGenerator: {run.TestbedLate, ""},
	LinkEmulator:  {run.TestbedLate, ""},
	OtherPrograms: {run.HostBusy, "foreign_cpu"},
	Steal:         {run.HostBusy, "stolen_cpu"},
	Disk:          {run.HostBusy, "disk_stalled"},
	Supervisor:    {run.TestbedLate, ""},
}

// Reason returns the reason code of a verdict that is withheld because of s.
func (s Source) Reason() run.Reason { return sources[s].reason }

// A Loss is a period in which one source took time from the run.
type Loss struct {
	run.Span
	Source Source
	Cost
	What     string  // a clause without the time, such as "the load generator stalled"
	Measured float64 // the host's own figure, such as the CPU share of other programs; see [run.NoiseCause.Share]
	Election bool    // the span ends with an election that the source may have caused
}

// A Cost holds upper bounds of what a [Loss] took.
type Cost struct {
	// Share is the fraction of the time in which the run made no progress. It is 1 for a stall, which needs no other
	// field. Otherwise the time was lost in short waits, which some requests escape.
	Share float64
	// Stretch is the fraction of its latency that even the fastest request lost.
	Stretch float64
	// Work is the number of CPUs that the busiest node and the clients used, if the waits were for a CPU.
	Work float64

	// These are what the fastest, a typical and the slowest request lost, in ns, apart from what follows from Share.
	Fastest, Typical, Slowest float64
}

// NewStall returns a loss in which nothing made progress.
func NewStall(source Source, s run.Span, what string) Loss {
	return Loss{Span: s, Source: source, Cost: Cost{Share: 1}, What: what, Measured: 1}
}

func (c Cost) isStall() bool { return c.Share >= 1 }

// plus returns the cost of two losses at the same time. The time in which both were waited for counts once.
func (c Cost) plus(other Cost) Cost {
	return Cost{
		Share:   1 - (1-c.Share)*(1-other.Share),
		Stretch: 1 - (1-c.Stretch)*(1-other.Stretch),
		Work:    max(c.Work, other.Work),
		Fastest: c.Fastest + other.Fastest,
		Typical: c.Typical + other.Typical,
		Slowest: max(c.Slowest, other.Slowest),
	}
}

// waitPerWork returns how long the run waited for each unit of time in which it made progress.
func (c Cost) waitPerWork() float64 { return c.Share / (1 - c.Share) }

// reach returns the time in which requests may have been delayed. The backlog of a stall may take as long to drain as
// the stall itself. Starvation lasts until its backlog has drained.
func (l Loss) reach(mayQueue bool) run.Span {
	if !l.isStall() || !mayQueue || l.Source == Starvation {
		return l.Span
	}
	return run.Span{Start: l.Start, End: l.End + l.Length()}
}

func (l Loss) String() string {
	text := fmt.Sprintf("%s for %s at %s", l.What, quantity.Time(l.Length()), quantity.TimeOffset(l.Start))
	if l.Election {
		text += ", counting the election that followed"
	}
	if l.Source == Nodes {
		text += ", not by a planned fault"
	}
	return text
}
