// Package history records client requests and their replies, and reads and writes history files.
package history

import "time"

// An Outcome says what a client knows about its operation.
type Outcome string

// Outcomes, as Jepsen's ok, fail and info.
const (
	OK      Outcome = "ok"
	Fail    Outcome = "fail"    // certainly did not happen
	Unknown Outcome = "unknown" // may have happened, or may happen later
)

// A Kind is what an operation does to its key.
type Kind string

// Kinds of operation.
const (
	Get    Kind = "get"
	Put    Kind = "put"
	CAS    Kind = "cas"    // Expect → Value; completes also when it does not swap
	Append Kind = "append" // concatenates Value to the present value (absent = empty)
	Delete Kind = "delete" // writes the unique tombstone Value, or removes the key if Value is nil
)

// KeyValue reports whether k is one of the kinds above. Operations of other kinds have [Op.Data].
func (k Kind) KeyValue() bool { return k == Get || k == Put || k == CAS || k == Append || k == Delete }

// Kinds of a load tool's operations.
const (
	ToolRequest Kind = "request"
	// IntervalMean stands for one request of an interval summary. Its latency is the interval's mean, and its
	// client is the interval's number.
	IntervalMean Kind = "interval_mean"
)

// An Op is one operation of one client. Times are ns since the run's zero.
//
// Values are unique over a key's whole life, so that every read identifies its write. After an unknown outcome, a
// client continues under a new number.
type Op struct {
	ID      int64
	Client  int
	Key     string
	Kind    Kind
	Value   *string // put, append, cas (new value), delete (tombstone)
	Expect  *string // cas; nil means absent
	Result  *string // ok get and ok cas: the value found; nil means absent
	Swapped bool    // ok cas
	Blind   bool    // ok cas that did not swap and did not return the value found; in other tools' histories
	Outcome Outcome
	Due     int64  // scheduled send time; latency counts from here
	Call    int64  // actual send time; service time and linearizability count from here
	Return  int64  // time of the reply or timeout
	Node    string // the node that replied, or was tried last
	Phase   string // [Preload], [Audit], [Background] or [Final]; empty for the measured load
	Error   string // error message, if the outcome is not ok
	Data    Data   `json:",omitempty"` // the workload's payload; see [Payload]

	Resent *Resent `json:",omitempty"` // nil unless the request was refused and sent again
}

// Resent describes a request that a client repeated within its timeout, because it certainly had no effect. A redirect
// is no repetition.
type Resent struct {
	Sends       int    `json:"sends"`
	FirstAnswer int64  `json:"first_answer_ns"` // when the first refusal arrived
	FirstError  string `json:"first_error"`
}

// FirstAnswer returns when the client first had a reply or an error, or else the time of the timeout.
func (o *Op) FirstAnswer() int64 {
	if o.Resent != nil {
		return o.Resent.FirstAnswer
	}
	return o.Return
}

// Phases of operations that the checks know and no metric counts.
const (
	Preload = "preload" // writes before the run's zero, whose times may be negative
	Final   = "final"   // reads after healing
	Audit   = "audit"   // reads of a key before its first write after a crash or a failover

	// Background operations are those of clients with state, such as watchers. Such a client keeps its number after
	// an unknown outcome.
	Background = "background"
)

// BackgroundIDs is the id after which those of background operations begin.
const BackgroundIDs = 100_000_000_000

// AuditIDs is the id after which those of audit reads begin.
const AuditIDs = 200_000_000_000

// Preloaded is the id of the preload write of the first key.
const Preloaded = 500_000_000_000

// Again is the id offset between attempts: the second retry of operation 17 is operation 2000000000017. Each attempt
// has its own value, since an earlier one may still take effect. All share the first one's due time.
const Again = 1_000_000_000_000

// A Request is an operation for a client to send.
type Request struct {
	Kind   Kind
	Key    string
	Value  string // as put on the wire
	Expect string
	Data   Data `json:",omitempty"`
}

// A Reply is the result of a [Request]. Found is nil for an absent key.
type Reply struct {
	Outcome Outcome
	Found   *string
	Swapped bool
	Data    Data
	Node    string
	Err     error // set if Outcome is not OK

	// For a request that was refused and sent again: the number of sends, and the first refusal with its time.
	Sends     int
	Refusal   error
	RefusedAt time.Time
}
