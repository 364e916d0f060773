package catalog

import (
	"encoding/json"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// The kinds of operation that the clients of targets implement.
const (
	Range    = history.Range
	Txn      = history.Txn
	Compact  = history.Compact
	Revision = history.Revision
	Watch    = history.Watch
	Poll     = history.Poll
	Acquire  = history.Acquire
	Renew    = history.Renew
	Release  = history.Release
	Inspect  = history.Inspect
	Publish  = history.Publish
	Consume  = history.Consume
	Delivery = history.Delivery
)

// The request and reply payloads of the operations above.
type (
	Query        = payload.Query
	Answer       = payload.Answer
	Entry        = payload.Entry
	LeaseRequest = payload.LeaseRequest
	Acquisition  = payload.Acquisition
	Renewal      = payload.Renewal
	Inspection   = payload.Inspection
	Fetch        = payload.Fetch
	Batch        = payload.Batch
	Message      = payload.Message
)

// Encode encodes a request or reply as a payload.
func Encode(v any) history.Data { return payload.Encode(v) }

// QueryOf decodes the payload of a request that this package built as a [Query].
func QueryOf(req history.Request) (q Query) {
	_ = json.Unmarshal([]byte(req.Data), &q) // the payload is empty or valid JSON
	return q
}
