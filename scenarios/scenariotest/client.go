package scenariotest

import (
	"context"
	"encoding/json"
)

// A Client sends operations to one node, one at a time. It must not resend a write, and must return when ctx ends.
//
// An error means that the outcome is unknown, unless it comes from [NotApplied], [Redirect] or [Aborted]. After an
// unknown outcome the client is replaced, and closed if it is an [io.Closer], so that a late reply cannot be mistaken
// for the reply to the next operation.
//
// For more operations, also implement [Swapper], [Appender], [Deleter], [Transactor], [Queuer] or [Doer].
type Client interface {
	Get(ctx context.Context, key string) (value string, found bool, err error)
	Put(ctx context.Context, key, value string) error
}

// A Swapper is a [Client] that supports compare-and-swap, which scenarios call cas.
type Swapper interface {
	// CAS writes value if the key holds expect. It returns what the key held before, or "" if the key was absent.
	CAS(ctx context.Context, key, expect, value string) (previous string, swapped bool, err error)
}

// An Appender is a [Client] that supports append.
type Appender interface {
	Append(ctx context.Context, key, suffix string) error
}

// A Deleter is a [Client] that supports delete.
type Deleter interface {
	Delete(ctx context.Context, key string) error
}

// A Doer is a [Client] that handles the operations of any workload in one method. Do receives every operation, and the
// other methods are not called.
type Doer interface {
	Do(ctx context.Context, req Request) (Reply, error)
}

// A Request is one operation that brownout asks a client to perform.
type Request struct {
	Op     string          `json:"op"`
	Key    string          `json:"key"`
	Value  string          `json:"value"`
	Expect string          `json:"expect"` // the value that a cas expects the key to hold
	Data   json.RawMessage `json:"data"`   // arguments that are specific to the workload

	Isolation string `json:"isolation,omitempty"` // the SQL isolation level of a transaction
}

// A Reply is the result of an operation that succeeded.
type Reply struct {
	Result  *string         `json:"result,omitempty"`  // the value that a get or a cas found; nil for an absent key
	Swapped bool            `json:"swapped,omitempty"` // whether a cas wrote its value
	Data    json.RawMessage `json:"data,omitempty"`    // a result that is specific to the workload
}

// NotApplied marks err as the error of an operation that did not take effect and never will. Do not use it if the
// operation may have taken effect, or the checker may report a false violation. NotApplied returns nil if err is nil.
func NotApplied(err error) error { return Redirect("", err) }

// Redirect is like [NotApplied], for a node that rejected the operation and replied with the leader's name or address.
// The operation is then sent to that leader.
func Redirect(leader string, err error) error {
	if err == nil {
		return nil
	}
	return &notAppliedError{error: err, leader: leader}
}

// A notAppliedError is the error of an operation that certainly did not take effect.
type notAppliedError struct {
	error
	// leader is the leader to which the node redirected the client, or "".
	leader string
	// aborted is true if the store rolled back a transaction after a conflict.
	aborted bool
}

func (e *notAppliedError) Unwrap() error { return e.error }
