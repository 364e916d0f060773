package stream

import (
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Kinds of operation. docs/write/workloads.md describes them.
const (
	Publish = history.Publish
	Consume = history.Consume
)

// Their requests and replies; see [checker.Payload].
type (
	Fetch   = payload.Fetch
	Batch   = payload.Batch
	Message = payload.Message
)
