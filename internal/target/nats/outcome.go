package nats

import (
	"slices"

	"brownout/internal/target/client"
)

// codeNoMessage is the JetStream error code for an absent key.
const codeNoMessage = 10037

// Error codes that a stream's leader returns before it proposes a write (see server/errors.json in nats-server). After
// any other error, the write may have been applied.
var (
	conflictCodes  = []int{10071, 10164} // another client has written the key
	retryableCodes = []int{
		10002, 10023, 10028, 10047, // out of memory or disk
		10008, 10076, 10118, 10194, // temporarily unavailable
		10059,        // no such stream
		10163, 10167, // another write of the key, or too many writes, are in flight
	}
	permanentErrorCodes = []int{
		10054, 10097, // the message or its header is too large
		10109, // the stream is sealed
	}
)

// classifyWriteError returns the result of a write that failed with a JetStream error code. conflict is true if the
// key's revision is not the expected one.
func classifyWriteError(code int) (result client.Result, conflict bool) {
	switch {
	case slices.Contains(conflictCodes, code):
		return client.NotApplied, true
	case slices.Contains(retryableCodes, code):
		return client.NotApplied, false
	case slices.Contains(permanentErrorCodes, code):
		return client.Refused, false
	}
	return client.OutcomeUnknown, false
}
