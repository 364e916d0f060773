package stream

import (
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// These are the kinds of stream operations. docs/reference/workloads.md describes them.
const (
	Publish = history.Publish
	Consume = history.Consume
)

// These are the request and reply payloads of the stream operations; see [checker.Payload].
type (
	Fetch   = payload.Fetch
	Batch   = payload.Batch
	Message = payload.Message
)
