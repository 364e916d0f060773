package payload

import (
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
)

// A Condition is what a store did with the conditional write of a compare-and-swap. A client that compares values
// itself records it, because the operation's outcome does not show whether the store was asked.
type Condition string

// These are the values of [Condition]. Stored histories contain them.
const (
	ConditionUnsent   Condition = "unsent"
	ConditionAccepted Condition = "accepted"
	ConditionRefused  Condition = "refused"
	ConditionUnknown  Condition = "unknown"
	// ConditionRefusedMatch is a refusal after which the key still had the expected value.
	ConditionRefusedMatch Condition = "refused_match"
	// ConditionIgnored means that the store accepted an outdated version, for a key outside the history.
	ConditionIgnored Condition = "ignored"
)

// Data returns the payload of the reply.
func (c Condition) Data() history.Data { return history.Data(`{"condition":"` + c + `"}`) }

// ConditionOf returns the condition that an operation has recorded, or "".
func ConditionOf(op *history.Op) Condition {
	var reply struct{ Condition Condition }
	if !strings.Contains(string(op.Data), `"condition"`) || op.Data.Decode(nil, &reply) != nil {
		return ""
	}
	return reply.Condition
}

// Waited returns the request payload of a final read that gave the latest value the time d to appear.
func Waited(d time.Duration) history.Data {
	return history.Data(`{"waited_ns":` + strconv.FormatInt(int64(d), 10) + "}")
}

// WaitOf returns the time that [Waited] has recorded for a read, or 0.
func WaitOf(op *history.Op) time.Duration {
	var request struct {
		Waited time.Duration `json:"waited_ns"`
	}
	if op.Data.Decode(&request, nil) != nil {
		return 0
	}
	return request.Waited
}
