package history

import "slices"

// These are the operations of stores with revisions, such as etcd. docs/reference/workloads.md lists their payloads.
const (
	Range    Kind = "range"    // reads the keys from Op.Key up to payload.Query.End
	Txn      Kind = "txn"      // writes several keys in one revision
	Compact  Kind = "compact"  // discards the history before the current revision
	Revision Kind = "revision" // returns the current revision
	Watch    Kind = "watch"    // opens the client's watch of a key prefix, and replaces its earlier watch
	Poll     Kind = "poll"     // takes the next response from the client's watch
)

// These are the operations of the lease workload. All except Inspect have a payload.LeaseRequest.
const (
	Acquire Kind = "acquire" // takes the lock if it is free; the reply is a payload.Acquisition
	Renew   Kind = "renew"   // restarts the lease's TTL; the reply is a payload.Renewal
	Release Kind = "release" // ends the lease
	Inspect Kind = "inspect" // reads the lock linearizably; the reply is a payload.Inspection
)

// These are the operations of the stream workload.
const (
	Publish Kind = "publish" // appends the request's value; the reply is a payload.Message without its value
	Consume Kind = "consume" // the request is a payload.Fetch, and the reply a payload.Batch
)

// These are the operations of the txn workload. The request is a payload.Transaction, and the reply is a
// payload.Committed.
const (
	Transact Kind = "transact" // a transaction with at least one append
	Query    Kind = "query"    // a read-only transaction
)

// These are the operations of the queue workload.
const (
	Enqueue Kind = "enqueue" // adds the request's value, and succeeds when the store confirms it
	Dequeue Kind = "dequeue" // the request is a payload.Pull, and the reply a payload.Pulled
	Ack     Kind = "ack"     // removes the messages of a payload.Receipt
	Nack    Kind = "nack"    // returns the messages of a payload.Receipt to the queue

	// Redelivery is not a request but is derived from the history, and has no duration. It records that a message
	// arrived again although no consumer had returned it to the queue.
	Redelivery Kind = "redelivery"
)

// Delivery is not a request but is derived from the history. Its latency is the time from the call of a write to the
// write's arrival at a watcher or consumer.
const Delivery Kind = "delivery"

// A KindRow describes a kind of operation. A kind has the same meaning in every workload.
type KindRow struct {
	Kind      Kind
	Workloads []string
	Read      bool // the operation changes nothing in the store
	// Background is set for operations that are not part of the scheduled load. An expectation can select them by name,
	// but they do not count towards "all" operations, the throughput or the diagnosis.
	Background bool
}

// Kinds describes each kind of operation that brownout generates, or derives from a history.
var Kinds = []KindRow{
	{Kind: Get, Workloads: []string{"kv", "watch"}, Read: true},
	{Kind: Put, Workloads: []string{"kv", "watch"}},
	{Kind: CAS, Workloads: []string{"kv"}},
	{Kind: Append, Workloads: []string{"kv"}},
	{Kind: Delete, Workloads: []string{"kv", "watch"}},
	{Kind: Range, Workloads: []string{"kv", "watch"}, Read: true},
	{Kind: Txn, Workloads: []string{"watch"}},
	{Kind: Compact, Workloads: []string{"watch"}},
	{Kind: Revision, Workloads: []string{"watch"}, Read: true, Background: true},
	{Kind: Watch, Workloads: []string{"watch"}, Read: true, Background: true},
	{Kind: Poll, Workloads: []string{"watch"}, Read: true, Background: true},
	{Kind: Delivery, Workloads: []string{"watch", "stream", "queue"}, Background: true},
	{Kind: Inspect, Workloads: []string{"lease"}, Read: true},
	{Kind: Acquire, Workloads: []string{"lease"}, Background: true},
	{Kind: Renew, Workloads: []string{"lease"}, Background: true},
	{Kind: Release, Workloads: []string{"lease"}, Background: true},
	{Kind: Transact, Workloads: []string{"txn"}},
	{Kind: Query, Workloads: []string{"txn"}, Read: true},
	{Kind: Publish, Workloads: []string{"stream"}},
	{Kind: Consume, Workloads: []string{"stream"}, Read: true, Background: true},
	{Kind: Enqueue, Workloads: []string{"queue"}},
	{Kind: Dequeue, Workloads: []string{"queue"}, Background: true},
	{Kind: Ack, Workloads: []string{"queue"}, Background: true},
	{Kind: Nack, Workloads: []string{"queue"}, Background: true},
	{Kind: Redelivery, Workloads: []string{"queue"}, Background: true},
}

// Row returns the description of k from [Kinds], or the zero value if k is unknown.
func (k Kind) Row() KindRow {
	for i := range Kinds {
		if Kinds[i].Kind == k {
			return Kinds[i]
		}
	}
	return KindRow{}
}

// IsRead reports whether an operation of kind k changes nothing in the store.
func (k Kind) IsRead() bool { return k.Row().Read }

// In reports whether the named workload has operations of kind k.
func (k Kind) In(workload string) bool { return slices.Contains(k.Row().Workloads, workload) }
