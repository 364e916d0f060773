package history

import (
	"errors"
	"strings"
)

const abortText = "transaction aborted"

// ErrAborted marks a transaction that the store rolled back because of a conflict with another transaction. The outcome
// is [Fail]. A client must put it at the start of its error, so that [Op.Error] begins with its text.
var ErrAborted = errors.New(abortText)

// Aborted reports whether the operation ended with [ErrAborted].
func (o *Op) Aborted() bool {
	return strings.HasPrefix(o.Error, abortText) && o.Outcome != Unknown
}

// Served reports whether the store handled the operation normally: the operation either succeeded or was aborted
// because of a conflict.
func (o *Op) Served() bool { return o.Outcome == OK || o.Aborted() }
