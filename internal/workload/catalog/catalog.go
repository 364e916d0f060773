// Package catalog is the table of workloads. A workload defines the operations and the clients of a load. The load
// generator and the scenario parser read this table; package checker judges the histories.
//
// Latency, expectations, diagnosis and reports use only the common fields of an operation (id, client, key, kind,
// times, outcome, node). Each workload defines its own payloads.
package catalog

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// Default is the name of the workload that is used if a scenario or plan specifies none.
const Default = "kv"

// Workloads has one row for each workload.
var Workloads = []Workload{
	kvWorkload, watchWorkload, leaseWorkload, streamWorkload, queueWorkload, txnWorkload, httpWorkload,
}

// A Workload defines the operations, settings and actors of one kind of load. It is one row of [Workloads].
type Workload struct {
	Name string
	// Ops lists the names of the scheduled operations, in the order of a plan's mix. A name has the same meaning in
	// every workload.
	Ops []string

	Mix         []plan.Share // the default mix; nil for equal shares of Ops
	Keys        int64        // the default number of keys; 0 to use the default of the kv workload
	Rate        float64      // the default operations per second; 0 to use the default of the kv workload
	OptionalOps []string     // the Ops that are available only if the target lists them as supported
	Settings    []Setting
	// HasFixedValues is set if the size and the compression of the written values cannot be chosen.
	HasFixedValues bool
	// Background lists the operations that the Actors send, and derived latencies such as delivery. Expectations can
	// refer to these names. They are excluded from the latency of "all" operations, from the throughput and from the
	// diagnosis.
	Background []string
	// Actors returns the clients that run concurrently with the scheduled operations; it may be nil.
	Actors func(l plan.Load, seed uint64) []Actor

	// BuildRequest returns the request for operation number id. The generator chooses the kind, the key and the time.
	// The function must be pure, and the value that it writes must be unique to id, because retries and crash recovery
	// call it too.
	BuildRequest func(id int64, kind history.Kind, key string) history.Request
	// NewMultiKeyBuilder is set only for a workload whose requests have several keys. It returns a function that builds
	// the load's requests, and that is called once for each operation, in order. [Workload.BuildRequest] then builds
	// only probe requests.
	NewMultiKeyBuilder func(l plan.Load, random *rand.Rand) func(ChosenOp) history.Request
	// RetryRequest returns a copy of a multi-key request that writes the values of operation id instead. It must be a
	// pure function.
	RetryRequest func(req history.Request, id int64) history.Request
	// WrittenKeys returns the keys that a multi-key request writes, so that the final reads can include them.
	WrittenKeys func(req history.Request) []string
	// FinalRead returns the request that reads a written key after all faults are healed; it may be nil.
	FinalRead func(key string) history.Request
	// FirstWrite returns the test write that is sent before the timeline starts. It is used by workloads that have no
	// final reads, and may be nil. Each attempt has a different id.
	FirstWrite func(l plan.Load, id int64) history.Request
	// ReadFirstWrite returns the request that reads back the test write of FirstWrite. It is nil if reading would
	// remove the data, as in a queue.
	ReadFirstWrite func(write history.Request, reply history.Reply) history.Request
	// MarkerWrite returns the marker: one more write after the final reads, which tells the Actors to stop reading when
	// they receive it. try counts the attempts to write it. MarkerWrite may be nil.
	MarkerWrite func(l plan.Load, try int) history.Request
	// TryOperations sends a sequence of operations that depend on each other, such as a write and its read.
	// [Workload.Try] calls it to test whether a store supports the workload. It may be nil.
	TryOperations func(l plan.Load, send SendFunc)
	// NewOnlineChecker returns a checker that runs during the load; it may be nil.
	NewOnlineChecker func() OnlineChecker
}

// A ChosenOp holds the id, kind and key that the generator has chosen for an operation.
type ChosenOp struct {
	ID      int64
	Kind    history.Kind
	Key     string
	NextKey func() string // returns another random key from the same distribution
}

// An OnlineChecker receives operations as they return and reports the first violation.
type OnlineChecker interface {
	Add(op *history.Op) (text string, bad bool)
}

// ByName returns the workload called name; "" means [Default].
func ByName(name string) (Workload, error) {
	i := slices.IndexFunc(Workloads, func(w Workload) bool { return w.Name == cmp.Or(name, Default) })
	if i < 0 {
		return Workload{}, fmt.Errorf("unknown workload %q; want one of %s", name, strings.Join(Names(), ", "))
	}
	return Workloads[i], nil
}

// ForLoad returns the workload of the load l. For an HTTP load, it adds the load's own request names to the operations.
func ForLoad(l plan.Load) (Workload, error) {
	w, err := ByName(l.Kind)
	if w.Name == plan.HTTPKind && l.HTTP != nil {
		for _, r := range l.HTTP.Requests {
			w.Ops = append(w.Ops, r.Name)
		}
	}
	if revisions := Settings(l.Settings).Count(txnReadBackSetting); revisions > 0 {
		w.BuildRequest = watchRequestsWithReadBack(revisions)
	}
	if l.RemovesKeys {
		w.BuildRequest = requestWithoutTombstone
		w.TryOperations = writeSwapAndRemove
	}
	if l.RemovesKeys && slices.Contains(l.Kinds(), string(history.Delete)) {
		w.NewOnlineChecker = newOnlineCheckerForRemovals
	}
	return w, err
}

// Names returns the names of all workloads.
func Names() (names []string) {
	for _, w := range Workloads {
		names = append(names, w.Name)
	}
	return names
}

// Ops returns the scheduled operations of all workloads, each once.
func Ops() (ops []string) {
	for _, w := range Workloads {
		for _, op := range w.Ops {
			if !slices.Contains(ops, op) {
				ops = append(ops, op)
			}
		}
	}
	return ops
}

// DefaultMix returns the mix for a scenario that specifies none. supported lists the optional operations that the
// target supports.
func (w Workload) DefaultMix(supported []string) (mix []plan.Share) {
	if w.Mix == nil {
		for _, op := range w.Ops {
			mix = append(mix, plan.Share{Kind: op, P: 1 / float64(len(w.Ops))})
		}
		return mix
	}
	var dropped float64
	for _, s := range w.Mix {
		if slices.Contains(w.OptionalOps, s.Kind) && !slices.Contains(supported, s.Kind) {
			dropped += s.P
		} else {
			mix = append(mix, s)
		}
	}
	if dropped > 0 { // the first operation gets the share of the unsupported ones
		mix[0].P = math.Round((mix[0].P+dropped)*1e6) / 1e6
	}
	return mix
}

// Write returns a sample write request for key, using the first kind of write in w.Ops. If w.Ops has only reads, it
// returns a read request.
func (w Workload) Write(key string) history.Request {
	i := slices.IndexFunc(w.Ops, func(op string) bool { return !history.Kind(op).IsRead() })
	return w.BuildRequest(1, history.Kind(w.Ops[max(i, 0)]), key)
}
