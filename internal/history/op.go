// Package history records client requests and their replies, and reads and writes history files.
package history

import (
	"strconv"
	"strings"
	"time"
)

// An Outcome is the result of an operation as far as its client knows.
type Outcome string

// These outcomes correspond to Jepsen's ok, fail and info.
const (
	OK      Outcome = "ok"
	Fail    Outcome = "fail"    // the operation certainly did not take effect
	Unknown Outcome = "unknown" // the operation may have taken effect, or may take effect later
)

// A Kind is the type of an operation.
type Kind string

// These are the kinds of key-value operations.
const (
	Get    Kind = "get"
	Put    Kind = "put"
	CAS    Kind = "cas"    // replaces Expect with Value; the outcome is also OK if it does not swap
	Append Kind = "append" // concatenates Value to the current value; an absent key counts as empty
	Delete Kind = "delete" // writes the unique tombstone Value, or removes the key if Value is nil
)

// KeyValue reports whether k is get, put, cas, append or delete. Operations of other kinds have [Op.Data].
func (k Kind) KeyValue() bool { return k == Get || k == Put || k == CAS || k == Append || k == Delete }

// These are the kinds of operations that are imported from the output of an external load tool.
const (
	ToolRequest Kind = "request"
	// IntervalMean stands for one request of a time interval for which the tool reports only a summary. Its latency is
	// the interval's mean, and its client is the interval's number.
	IntervalMean Kind = "interval_mean"
)

// An Op is one operation of one client. Times are nanoseconds since the start of the run.
//
// A value is written to a key at most once, so that every read identifies its write. After an unknown outcome, a client
// continues under a new number.
type Op struct {
	ID      int64
	Client  int
	Key     string
	Kind    Kind
	Value   *string // the value of a put or append, the new value of a cas, or a delete's tombstone
	Expect  *string // the value that a cas expects; nil means absent
	Result  *string // the value that a successful get or cas found; nil means absent
	Swapped bool    // set if a cas with outcome OK replaced the value
	// Blind is set for a rejected cas (outcome OK, not swapped) that did not return the value that it found. This
	// occurs only in other tools' histories.
	Blind   bool
	Outcome Outcome
	Due     int64  // scheduled send time; latency counts from here
	Call    int64  // actual send time; service time and linearizability count from here
	Return  int64  // time of the reply or timeout
	Node    string // the node that replied, or was tried last
	Phase   string // [Preload], [Audit], [Background], [Unchecked] or [Final]; empty for the measured load
	Error   string // error message, if the outcome is not ok
	Data    Data   `json:",omitempty"` // the workload's payload; see [Payload]

	Resent *Resent `json:",omitempty"` // nil unless the request was refused and sent again
}

// Clone returns a copy that shares no memory with o, for an operation whose strings a reader will reuse. It leaves out
// the workload's payload.
func (o *Op) Clone() Op {
	c := *o
	c.Data = ""
	c.Kind = Kind(strings.Clone(string(c.Kind)))
	c.Outcome = Outcome(strings.Clone(string(c.Outcome)))
	for _, text := range []*string{&c.Key, &c.Node, &c.Phase, &c.Error} {
		*text = strings.Clone(*text)
	}

	for _, value := range []**string{&c.Value, &c.Expect, &c.Result} {
		if *value != nil {
			*value = new(strings.Clone(**value))
		}
	}
	if c.Resent != nil {
		c.Resent = new(*c.Resent)
		c.Resent.FirstError = strings.Clone(c.Resent.FirstError)
	}
	return c
}

// Resent describes a request that a client sent again within its timeout, because the earlier attempt certainly had no
// effect. Following a redirect does not count as sending again.
type Resent struct {
	Sends       int    `json:"sends"`
	FirstAnswer int64  `json:"first_answer_ns"` // when the first refusal arrived
	FirstError  string `json:"first_error"`
}

// FirstAnswer returns the time of the first reply or error that the client received, even if it then sent the request
// again. If it received none, FirstAnswer returns the time of the timeout.
func (o *Op) FirstAnswer() int64 {
	if o.Resent != nil {
		return o.Resent.FirstAnswer
	}
	return o.Return
}

// These are the values of [Op.Phase]. Operations with a phase count in no metric.
const (
	Preload = "preload" // writes before the start of the run, whose times may be negative
	Final   = "final"   // reads after healing
	Audit   = "audit"   // reads that check a key after a crash or failover, before it is written again

	// Background marks the operations of stateful clients, such as watchers. Such a client keeps its number after an
	// unknown outcome. In a key-value load, it marks the writes of canary keys and the reads of particular nodes.
	Background = "background"

	// Unchecked marks the requests that the checks of the history leave out: reads whose answers the scenario makes no
	// claim about, extra reads without an answer, and the requests that test whether the store serves at the end.
	Unchecked = "unchecked"
)

// BackgroundIDBase is the offset that is added to the IDs of operations in the phase [Background].
const BackgroundIDBase = 100_000_000_000

// AuditIDBase is the offset that is added to the IDs of the reads that check keys after a crash or failover.
const AuditIDBase = 200_000_000_000

// LeaderReadIDBase is the offset of the IDs of the other extra reads that go where the load's writes go.
const LeaderReadIDBase = 250_000_000_000

// CanaryIDBase is the offset of the IDs of the writes to canary keys, each of which is written only once.
const CanaryIDBase = 300_000_000_000

// CanaryKeyBase is the number of the first canary key. It is far above the keys of a load and of a store's own data,
// and still fits in 31 bits.
const CanaryKeyBase = 1_900_000_000

// IsCanaryKey reports whether a key, such as k1900000001, is that of a canary.
func IsCanaryKey(key string) bool {
	n, err := strconv.Atoi(strings.TrimPrefix(key, "k"))
	return err == nil && n >= CanaryKeyBase
}

// OldLeaderIDBase is the offset of the IDs of the reads that go to a leader after another node has replaced it.
const OldLeaderIDBase = 400_000_000_000

// ProbeIDBase is the offset of the IDs of the requests that test whether the store serves at the end.
const ProbeIDBase = 450_000_000_000

// ShortID returns an operation's ID for a label. It is "" for extra requests and retries, whose IDs have 12 digits or
// more.
func ShortID(id int64) string {
	if id >= BackgroundIDBase {
		return ""
	}
	return strconv.FormatInt(id, 10)
}

// IsCanaryWrite reports whether id belongs to the write of a canary key.
func IsCanaryWrite(id int64) bool { return CanaryIDBase <= id && id < OldLeaderIDBase }

// IsOldLeaderRead reports whether the operation asked a leader for a write of its successor.
func (o *Op) IsOldLeaderRead() bool {
	return o.IsUntimed() && OldLeaderIDBase <= o.ID && o.ID < ProbeIDBase
}

// IsReplicaRead reports whether the operation went to a particular replica, whatever the load's routing.
func (o *Op) IsReplicaRead() bool { return o.IsUntimed() && o.ID < LeaderReadIDBase }

// IsProbe reports whether the operation tested that the store serves at the end.
func (o *Op) IsProbe() bool { return o.IsUntimed() && o.ID >= ProbeIDBase }

// Returns reports whether the result of a read shows the effect of a write. The load's appends begin with "+".
func (o *Op) Returns(write *Op) bool {
	if o.Result == nil || write.Value == nil {
		return o.Result == nil && write.Value == nil
	}

	found, written := *o.Result+"+", *write.Value+"+"
	return strings.HasPrefix(found, written) || (write.Kind == Append && strings.Contains(found, written))
}

// IsUntimed reports whether the operation is a canary write, a probe or an extra read, which only the checks need.
func (o *Op) IsUntimed() bool {
	return (o.Phase == Background || o.Phase == Unchecked) && AuditIDBase <= o.ID && o.ID < PreloadIDBase
}

// PreloadIDBase is the ID of the first of the writes that fill the store before the run starts.
const PreloadIDBase = 500_000_000_000

// RetryIDStep is added to an operation's ID for each retry: the second retry of operation 17 is operation
// 2000000000017. Each attempt has its own value, since an earlier attempt may still take effect. All attempts have the
// due time of the first.
const RetryIDStep = 1_000_000_000_000

// A Request is an operation for a client to send.
type Request struct {
	Kind   Kind
	Key    string
	Value  string // the value as it is sent to the store, including padding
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

	// If the request was refused and sent again, SendCount is the number of sends, and Refusal and RefusedAt are the
	// first refusal and its time.
	SendCount int
	Refusal   error
	RefusedAt time.Time
}
