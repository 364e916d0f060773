package history

import (
	"errors"
	"strings"
)

// A ClientFailure is an error of an operation that the client caused. It is no evidence for or against the store.
// Its value is the phrase that marks it in [Op.Error]. Stored histories contain these phrases, so they never change.
type ClientFailure string

// Client failures.
const (
	NoClientFailure ClientFailure = ""

	ClientExited    ClientFailure = "the client program exited"
	ClientGarbled   ClientFailure = "the client program replied" // with something that its protocol does not allow
	ClientSilent    ClientFailure = "the client program did not reply"
	ClientLate      ClientFailure = "no answer from the client program" // which chooses the node itself
	ClientUnstarted ClientFailure = "start the client program"
	ReplyUnreadable ClientFailure = "brownout cannot represent the reply"
)

// ErrUnreadable is wrapped by a built-in client that cannot decode a reply, or that has a limit which the reply exceeds.
var ErrUnreadable = errors.New(string(ReplyUnreadable))

var clientFailures = []ClientFailure{
	ClientExited, ClientGarbled, ClientSilent, ClientLate, ClientUnstarted, ReplyUnreadable,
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

// Certain reports whether the client failed whatever the store did. A client that is only silent or late may be
// waiting for the store.
func (f ClientFailure) Certain() bool {
	return f == ClientExited || f == ClientGarbled || f == ReplyUnreadable
}
