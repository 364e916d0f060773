package history

import (
	"errors"
	"fmt"
	"strings"
)

// ErrUnfamiliarReply marks an HTTP response whose status is accepted, but whose form differs from that of the responses
// before the faults. It proves nothing. A client must put it at the start of its error.
var ErrUnfamiliarReply = errors.New("reply of another form")

// HasUnfamiliarReply reports whether the operation ended with [ErrUnfamiliarReply].
func (o *Op) HasUnfamiliarReply() bool { return strings.HasPrefix(o.Error, ErrUnfamiliarReply.Error()) }

// ErrUnfamiliarSuccess is an [ErrUnfamiliarReply] with a 2xx status and no error in its body. An application's client
// may well take it for an acknowledgement.
var ErrUnfamiliarSuccess = fmt.Errorf("%w that may be a success", ErrUnfamiliarReply)

// MayBeAcknowledged reports whether the operation is a write that ended with [ErrUnfamiliarSuccess].
func (o *Op) MayBeAcknowledged() bool {
	return o.Outcome == Unknown && o.Phase == "" && !o.Kind.IsRead() &&
		strings.HasPrefix(o.Error, ErrUnfamiliarSuccess.Error())
}
