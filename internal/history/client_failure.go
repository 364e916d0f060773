package history

import (
	"errors"
	"strings"
)

// A ClientFailure is an error of an operation that the client caused, so it is not evidence for or against the store.
// Its value is the phrase that marks it in [Op.Error]. Stored histories contain these phrases, so they must not change.
type ClientFailure string

// These are the values of [ClientFailure].
const (
	NoClientFailure ClientFailure = ""

	ClientExited   ClientFailure = "the client program exited"
	ClientBadReply ClientFailure = "the client program replied" // the reply violated the client program's protocol
	// ClientNoReply means that an external client program did not reply in time.
	ClientNoReply ClientFailure = "the client program did not reply"
	// ClientNoReplyAnyNode is like ClientNoReply, for a client program that chooses the node itself.
	ClientNoReplyAnyNode ClientFailure = "no answer from the client program"
	ClientStartFailed    ClientFailure = "start the client program"
	ReplyUnreadable      ClientFailure = "brownout cannot represent the reply"
)

// ErrUnreadable is wrapped by a built-in client that cannot decode a reply, or that receives a reply beyond one of its
// limits.
var ErrUnreadable = errors.New(string(ReplyUnreadable))

var clientFailures = []ClientFailure{
	ClientExited, ClientBadReply, ClientNoReply, ClientNoReplyAnyNode, ClientStartFailed, ReplyUnreadable,
}

// ClientFailureOf returns the client failure that the stored error of an operation reports.
func ClientFailureOf(opError string) ClientFailure {
	if opError == "" {
		return NoClientFailure
	}
	for _, f := range clientFailures {
		if strings.Contains(opError, string(f)) {
			return f
		}
	}
	return NoClientFailure
}

// ClientFailure returns the client failure that ended the operation.
func (o *Op) ClientFailure() ClientFailure { return ClientFailureOf(o.Error) }

// Certain reports whether the client is certainly at fault, regardless of the store's behaviour. A client that has only
// failed to reply in time may be waiting for the store.
func (f ClientFailure) Certain() bool {
	return f == ClientExited || f == ClientBadReply || f == ReplyUnreadable
}
