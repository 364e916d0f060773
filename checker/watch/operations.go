package watch

import (
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// These are the kinds of operations of a store with revisions. docs/reference/workloads.md describes them.
const (
	Range    = history.Range
	Txn      = history.Txn
	Compact  = history.Compact
	Revision = history.Revision
	Watch    = history.Watch
	Poll     = history.Poll
)

// These are the request and reply payloads of the operations above; see [checker.Payload].
type (
	Query  = payload.Query
	Answer = payload.Answer
	Entry  = payload.Entry
)
