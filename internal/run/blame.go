package run

import (
	"slices"
	"strings"
)

// NotChecked is the verdict of a check that had no data to examine. It never counts as a pass. It can be the verdict of
// [Consistency], [Durability], [Replicas], [Progress] or [Load], or the [Answer] of a diagnosis.
const NotChecked = "not_checked"

// A FailedNode is a node that did not start, exited by itself, or did not recover after all faults were healed.
type FailedNode struct {
	Node string `json:"node"`
	// the node's condition, such as "is not ready: it does not answer"
	State      string `json:"state"`
	FirstError string `json:"first_error,omitempty"` // the log line that most likely explains the failure
	// the log file that contains FirstError, relative to the run's directory
	Log     string   `json:"log,omitempty"`
	LogTail []string `json:"log_tail,omitempty"`  // the last lines of the node's log
	Exited  int64    `json:"exited_ns,omitempty"` // time when the process exited unexpectedly; 0 if it did not

	Traced bool `json:"traced,omitempty"` // see [ExitData.Traced]
}

// Guarantees are the properties that a store's documentation promises under the settings of a run.
type Guarantees struct {
	Consistency Claim `json:"consistency"` // reads and writes are linearizable
	Durability  Claim `json:"durability"`  // no acknowledged write is lost

	// Watch, Lease, Stream and Queue are the guarantees that the workloads of the same names check. Each is nil if the
	// target does not declare it.

	Watch  *Claim `json:"watch,omitempty"`
	Lease  *Claim `json:"lease,omitempty"`
	Stream *Claim `json:"stream,omitempty"`
	Queue  *Claim `json:"queue,omitempty"`

	// Txn is the claim that transactions have the isolation level named in Isolation, which is a history.Isolation.
	Txn       *Claim `json:"txn,omitempty"`
	Isolation string `json:"isolation,omitempty"`

	// Consecutive is set if each write raises the store's revision number by one, and nothing else changes that number.
	Consecutive bool `json:"consecutive_revisions,omitempty"`
}

// Of returns the guarantee that the named workload checks, or nil if there is none. It returns nil for the kv workload,
// which checks Consistency and Durability instead.
func (g *Guarantees) Of(workload string) *Claim {
	claims := map[string]*Claim{"watch": g.Watch, "lease": g.Lease, "stream": g.Stream, "queue": g.Queue, "txn": g.Txn}
	return claims[workload]
}

// A Claim states whether a store guarantees a property.
type Claim struct {
	Promised Promised `json:"promised"`
	Text     string   `json:"text"` // one sentence that names the store and the relevant settings
	// Except lists the conditions under which the guarantee does not apply: kinds of faults or fixes, families of such
	// kinds, or [AnyExit].
	Except []string `json:"except,omitempty"`
}

// AnyExit in [Claim.Except] stands for any exit of a node's process.
const AnyExit = "exit"

// Excepts reports whether the guarantee excludes a kind of fault (disk.delay) or its family (disk).
func (c Claim) Excepts(kind string) bool {
	family, _, _ := strings.Cut(kind, ".")
	return slices.Contains(c.Except, kind) || slices.Contains(c.Except, family)
}

// Promised states whether a store's documentation guarantees a property: yes, no or undeclared.
type Promised string

// Values of [Promised].
const (
	PromisedYes Promised = "yes"
	PromisedNo  Promised = "no"
	Undeclared  Promised = "undeclared"
)

// A Breach states whether a violation breaks a guarantee that the store documents.
type Breach struct {
	Verdict string `json:"verdict"` // "broken", "not_promised", "undeclared" or "unknown"
	Text    string `json:"text"`    // an explanation in a full sentence, shown under the run's verdict
	// Remedy is set if the scenario may be at fault: it expects a property that it declares as not guaranteed, or the
	// violation rests on an error reply that the client took as "not applied".
	Remedy string `json:"remedy,omitempty"`
}

// Verdicts of a [Breach].
const (
	GuaranteeBroken      = "broken"
	GuaranteeNotPromised = "not_promised"
	GuaranteeUndeclared  = string(Undeclared)
	GuaranteeUnknown     = "unknown" // the history does not show whether the violated property is guaranteed
)

// EndedInTracedCrash reports whether the run is inconclusive because of a crash that brownout's tracer may have caused.
func (r Result) EndedInTracedCrash() bool {
	isExcusedExit := r.Verdict == Inconclusive && r.Reason == NodeEnded
	return isExcusedExit && len(r.FailedNodes) > 0 && r.FailedNodes[0].Traced
}
