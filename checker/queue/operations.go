package queue

import (
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// These are the kinds of queue operations. docs/reference/workloads.md describes them.
const (
	Enqueue = history.Enqueue
	Dequeue = history.Dequeue
	Ack     = history.Ack
	Nack    = history.Nack
)

// These are the request and reply payloads of the queue operations; see [checker.Payload].
type (
	Pull    = payload.Pull
	Pulled  = payload.Pulled
	Item    = payload.Item
	Receipt = payload.Receipt
)
