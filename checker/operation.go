package checker

import (
	"encoding/json"
	"io"

	"brownout/internal/history"
)

// The aliases in this file are for other modules, which cannot import brownout's internal packages.

// An Operation is one client request with its reply. A history is a list of them, in any order. A client has one
// operation in flight at a time, and continues under a new number after an unknown outcome.
//
// It is an alias, so go doc does not list its fields. Set these:
//
//	ID      int64    unique in the history
//	Client  int
//	Key     string
//	Kind    Kind     such as [KindGet] or [KindPut]
//	Value   *string  the value of a put or append, or the new value of a cas
//	Expect  *string  the value that a cas expects; nil means absent
//	Result  *string  the value that a get or cas found; nil means absent
//	Swapped bool     whether a cas replaced the value
//	Outcome Outcome  such as [OutcomeOK]
//	Call    int64    when the request was sent, in nanoseconds on a clock that all clients share
//	Return  int64    when the reply or the timeout came
type Operation = history.Op

// A Kind is the type of an operation, such as a get or a put.
type Kind = history.Kind

// These are the kinds of key-value operations.
const (
	KindGet    = history.Get
	KindPut    = history.Put
	KindCAS    = history.CAS    // compare-and-set
	KindAppend = history.Append // appends to the end of the value
	KindDelete = history.Delete
)

// An Outcome is what a client knows about the result of its operation.
type Outcome = history.Outcome

// These are the possible outcomes of an operation.
const (
	OutcomeOK      = history.OK
	OutcomeFail    = history.Fail    // the operation certainly did not take effect
	OutcomeUnknown = history.Unknown // the operation may have taken effect, or may do so later
)

// ReadHistory reads a history as brownout records it: a JSON object per line, or history.bin.
// Its error names the line.
func ReadHistory(r io.Reader) ([]Operation, error) {
	return history.ReadAll(r)
}

// Data holds the request and the reply of a watch, lease or stream operation as compact JSON.
type Data = history.Data

// Payload returns the data of an operation. The request or the reply may be nil.
func Payload(request, reply any) (Data, error) {
	text, err := json.Marshal(struct {
		Request any `json:"request,omitempty"`
		Reply   any `json:"reply,omitempty"`
	}{request, reply})
	return Data(text), err
}

// PhaseFinal marks the reads after all faults have healed, from which durability and message loss are decided.
const PhaseFinal = history.Final
