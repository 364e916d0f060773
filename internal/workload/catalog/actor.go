package catalog

import (
	"context"
	"time"

	"brownout/internal/history"
)

// An Actor is a long-lived background client with state, such as a watcher, a lease holder or a consumer. It runs from
// the start of the load until after the final reads. It must pause after a failure, and return when ctx ends.
type Actor func(ctx context.Context, s Session)

// A Stage is the part of a run that an [Actor] is in.
type Stage int

// The stages of a run, in the order in which they occur.
const (
	Loading    Stage = iota // the scheduled operations run
	Recovering              // the load has ended, and the store recovers from its faults
	Draining                // the final reads are done: the actor reads the remaining data and returns
)

// A Session gives an [Actor] its own client and its own log in the history. Only one goroutine may use it.
type Session interface {
	// Do sends a request and records it.
	Do(ctx context.Context, req history.Request, timeout time.Duration) (history.Op, history.Reply)
	// Send is like Do, but does not record the operation. Both pad the request's value, and strip the padding from the
	// reply's values.
	Send(ctx context.Context, req history.Request, timeout time.Duration) (history.Op, history.Reply)
	// Record adds a result of Send to the history. Results must be recorded in the order of their calls.
	Record(op *history.Op)
	// Pin sends all further requests to the given node. Until Pin is called, the scenario's workload.endpoints setting
	// selects the node.
	Pin(node string)
	// Reconnect closes the client and continues as a new one, as after a crash of the application.
	Reconnect(ctx context.Context) error
	// Nodes returns the names of the cluster members that clients can reach.
	Nodes() []string
	// Ledger returns the record of undelivered queue messages, which all clients of the load share.
	Ledger() *QueueLedger
	Stage() Stage
	// Now returns the time since the start of the run's clock.
	Now() time.Duration
	// Sleep waits for d, and returns false if ctx has ended.
	Sleep(ctx context.Context, d time.Duration) bool
}
