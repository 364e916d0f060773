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
	return o.Outcome == Unknown && (o.Phase == "" || IsCanaryWrite(o.ID)) && !o.Kind.IsRead() &&
		strings.HasPrefix(o.Error, ErrUnfamiliarSuccess.Error())
}

// A web server whose application has not started may answer every request alike. So these errors mark an answer that
// would be wrong, from a node that the client could not show to serve. A client must put them at the start of its
// error.
var (
	ErrUnconfirmedAbsence = errors.New("absent on a node that may not have started")
	ErrUnconfirmedValue   = errors.New("no written value from a node that may not have started")
)

// MayBeAbsent reports whether the operation is a get that ended with [ErrUnconfirmedAbsence].
func (o *Op) MayBeAbsent() bool {
	return o.Kind == Get && strings.HasPrefix(o.Error, ErrUnconfirmedAbsence.Error())
}

// MayBeCorrupt reports whether the operation is a get whose reply looked like a success, but held no written value.
func (o *Op) MayBeCorrupt() bool {
	return o.Kind == Get &&
		(strings.HasPrefix(o.Error, ErrUnconfirmedValue.Error()) ||
			strings.HasPrefix(o.Error, ErrUnfamiliarSuccess.Error()))
}
