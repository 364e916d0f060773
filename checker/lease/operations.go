package lease

import (
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// These are the kinds of lease operations. docs/reference/workloads.md describes them.
const (
	Acquire = history.Acquire
	Renew   = history.Renew
	Release = history.Release
	Inspect = history.Inspect
)

// These are the request and reply payloads of the lease operations; see [checker.Payload].
type (
	LeaseRequest = payload.LeaseRequest
	Acquisition  = payload.Acquisition
	Renewal      = payload.Renewal
	Inspection   = payload.Inspection
)
