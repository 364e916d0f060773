package run

// NotChecked is the verdict of a [Consistency], [Durability], [Replicas], [Progress], [Load] or diagnosis [Answer] that
// had nothing to check. It is never a pass.
const NotChecked = "not_checked"

// A FailedNode is a node that did not start, exited by itself, or did not recover after all faults were healed.
type FailedNode struct {
	Node       string   `json:"node"`
	State      string   `json:"state"`                 // for example "is not ready: it does not answer"
	FirstError string   `json:"first_error,omitempty"` // the line of its log that is most likely the cause
	Log        string   `json:"log,omitempty"`         // the file with that line, relative to the run's directory
	LogTail    []string `json:"log_tail,omitempty"`    // the last lines of its log
	Exited     int64    `json:"exited_ns,omitempty"`   // when its process ended unexpectedly; 0 if it did not
}

// Guarantees are what a store documents for the settings of a run.
type Guarantees struct {
	Consistency Claim `json:"consistency"` // reads and writes are linearizable
	Durability  Claim `json:"durability"`  // no acknowledged write is lost

	// The guarantees that the workloads of these names check; nil if the target does not declare one.

	Watch  *Claim `json:"watch,omitempty"`
	Lease  *Claim `json:"lease,omitempty"`
	Stream *Claim `json:"stream,omitempty"`
	Queue  *Claim `json:"queue,omitempty"`

	// Txn claims that transactions have the level Isolation, which is a history.Isolation.
	Txn       *Claim `json:"txn,omitempty"`
	Isolation string `json:"isolation,omitempty"`

	// Consecutive is set if each write raises the store's revision by one, and nothing else does.
	Consecutive bool `json:"consecutive_revisions,omitempty"`
}

// Of returns the claim that a workload other than kv checks, or nil.
func (g *Guarantees) Of(workload string) *Claim {
	claims := map[string]*Claim{"watch": g.Watch, "lease": g.Lease, "stream": g.Stream, "queue": g.Queue, "txn": g.Txn}
	return claims[workload]
}

// A Claim states whether a store guarantees a property.
type Claim struct {
	Promised Promised `json:"promised"`
	Text     string   `json:"text"` // one sentence that names the store and the settings that decide it
	// Except lists what voids the guarantee: fault or fix kinds, their families, or [AnyExit].
	Except []string `json:"except,omitempty"`
}

// AnyExit in [Claim.Except] stands for any exit of a node's process.
const AnyExit = "exit"

// Promised is the answer of a [Claim].
type Promised string

// Answers of a claim.
const (
	PromisedYes Promised = "yes"
	PromisedNo  Promised = "no"
	Undeclared  Promised = "undeclared"
)

// A Breach compares a violation with what the store documents.
type Breach struct {
	Verdict string `json:"verdict"` // broken, not_promised, undeclared, unknown
	Text    string `json:"text"`    // a full sentence, shown under the verdict
}

// Verdicts of a [Breach].
const (
	GuaranteeBroken      = "broken"
	GuaranteeNotPromised = "not_promised"
	GuaranteeUndeclared  = string(Undeclared)
	GuaranteeUnknown     = "unknown" // the history cannot distinguish a guaranteed property from one that is not
)
