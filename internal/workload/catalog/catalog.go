// Package catalog is the table of workloads. A workload defines operations, their payloads and the checks of their
// history. The load generator, the scenario parser and the judge all read this table.
//
// Latency, expectations, diagnosis and reports use only the envelope of an operation (id, client, key, kind, times,
// outcome, node). Its payload belongs to the workload.
package catalog

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Default is the workload of a scenario or plan that names none.
const Default = "kv"

// Delivery is the derived latency from the call of a write to its arrival at a watcher or consumer.
const Delivery history.Kind = "delivery"

// Workloads has one row for each workload.
var Workloads = []Workload{
	keyValue, watch, leaseWorkload, streamWorkload,
}

// A Workload is one row of [Workloads].
type Workload struct {
	Name string
	Ops  []string // operation names, in the order of a plan's mix; a name means the same in every workload

	Mix      []plan.Share // the default; nil for equal shares of Ops
	Keys     int64        // the default count; 0 for that of kv
	Rate     float64      // the default operations per second; 0 for that of kv
	Optional []string     // the Ops that a target must list to support them
	Settings []Setting
	// Background are the operations of the Actors and those in [Report.Derived]. Expectations can name them, but
	// "all", the throughput and the diagnosis do not count them.
	Background []string
	// Actors returns the clients that run beside the scheduled operations; it may be nil.
	Actors func(l plan.Load, seed uint64) []Actor

	// Stream returns the request of operation number id. The generator chooses kind, key and time. Stream must be a
	// pure function, and what it writes must be unique to id: retries and crash recovery call it, too.
	Stream func(id int64, kind history.Kind, key string) history.Request
	// Final returns the request that reads a written key after all faults are healed; it may be nil.
	Final func(key string) history.Request
	// Checker returns the checks of one history.
	Checker func() Checker
	// Online returns a checker that runs during the load; it may be nil.
	Online func() OnlineChecker
}

// A Checker judges a history of any length, so it should not keep the operations in memory.
type Checker interface {
	// Add receives each operation in the file's order, final reads included. It must not retain op or its texts.
	Add(op *history.Op)
	// Check is called once, after the last Add. An error means that the history is malformed.
	Check(ctx context.Context, limits checker.Options) (Report, error)
	Close()
}

// An Informed checker needs more of a run than its history.
type Informed interface {
	// Inform is called before the first [Checker.Add].
	Inform(Run)
}

// A Run is what an [Informed] checker may read.
type Run struct {
	Plan     *plan.Plan
	Manifest *run.Manifest
	Events   []run.Event
}

// An OnlineChecker receives operations as they return and reports the first violation.
type OnlineChecker interface {
	Add(op *history.Op) (text string, bad bool)
}

// A Report is the result of a workload's checks.
type Report struct {
	Checks   []run.Check // the most important first
	KeyValue *KeyValue   // details of the first two checks, consistency and durability; nil for other workloads
	// Derived yields latencies that span several operations, such as [Delivery]; it may be nil. Each has a kind of
	// [Workload.Background], a key, a node, an outcome and times.
	Derived iter.Seq[*history.Op]
}

// Named returns the workload called name; "" means [Default].
func Named(name string) (Workload, error) {
	if name == Tool {
		return loadTool, nil
	}
	i := slices.IndexFunc(Workloads, func(w Workload) bool { return w.Name == cmp.Or(name, Default) })
	if i < 0 {
		return Workload{}, fmt.Errorf("unknown workload %q; want one of %s", name, strings.Join(Names(), ", "))
	}
	return Workloads[i], nil
}

// Names returns the names of all workloads.
func Names() (names []string) {
	for _, w := range Workloads {
		names = append(names, w.Name)
	}
	return names
}

// Ops returns the scheduled operations of all workloads, each once.
func Ops() []string { return collect(func(w Workload) []string { return w.Ops }) }

// Measured returns the operations of all workloads that expectations can name, each once.
func Measured() []string {
	return collect(func(w Workload) []string { return slices.Concat(w.Ops, w.Background) })
}

func collect(of func(Workload) []string) (ops []string) {
	for _, w := range Workloads {
		for _, op := range of(w) {
			if !slices.Contains(ops, op) {
				ops = append(ops, op)
			}
		}
	}
	return ops
}

// DefaultMix returns the mix of a scenario that has none, on a target that supports some optional operations.
func (w Workload) DefaultMix(supported []string) (mix []plan.Share) {
	if w.Mix == nil {
		for _, op := range w.Ops {
			mix = append(mix, plan.Share{Kind: op, P: 1 / float64(len(w.Ops))})
		}
		return mix
	}
	var dropped float64
	for _, s := range w.Mix {
		if slices.Contains(w.Optional, s.Kind) && !slices.Contains(supported, s.Kind) {
			dropped += s.P
		} else {
			mix = append(mix, s)
		}
	}
	if dropped > 0 { // the first operation takes their share
		mix[0].P = math.Round((mix[0].P+dropped)*1e6) / 1e6
	}
	return mix
}

// Write returns a request of the workload's first writing operation, to probe whether a store accepts writes.
// A workload that schedules only reads gets its first read.
func (w Workload) Write(key string) history.Request {
	i := slices.IndexFunc(w.Ops, func(op string) bool { return !history.Kind(op).IsRead() })
	return w.Stream(1, history.Kind(w.Ops[max(i, 0)]), key)
}
