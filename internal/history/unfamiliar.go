package history

import (
	"errors"
	"strings"
)

// ErrUnfamiliarReply marks an HTTP response whose status is accepted, but whose form differs from that of the responses
// before the faults. It proves nothing. A client must put it at the start of its error.
var ErrUnfamiliarReply = errors.New("reply of another form")

// HasUnfamiliarReply reports whether the operation ended with [ErrUnfamiliarReply].
func (o *Op) HasUnfamiliarReply() bool { return strings.HasPrefix(o.Error, ErrUnfamiliarReply.Error()) }
