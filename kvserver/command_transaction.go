package kvserver

import (
	"strings"

	"brownout/kvserver/internal/resp"
)

// kvserver has no transactions, but many libraries implement their pipelines as one. Commands between MULTI and EXEC
// are meant to take effect together and must not be executed one by one. So MULTI opens a transaction as in Redis, each
// command in it is refused with a hint, and EXEC reports that nothing was executed.

// trackTransaction updates the client's MULTI state for s, and returns s with an error reply set if it must be refused.
func (cl *client) trackTransaction(s parsedCommand) parsedCommand {
	name := ""
	if s.spec != nil {
		name = s.spec.name
	}
	why := unsupportedHints()["multi"]
	switch {
	case name == "multi" && !cl.inMulti:
		cl.inMulti = true
	case name == "multi":
		s.errReply = "ERR MULTI calls can not be nested"
	case (name == "exec" || name == "discard") && !cl.inMulti:
		s.errReply = "ERR " + strings.ToUpper(name) + " without MULTI"
	case name == "exec":
		cl.inMulti = false
		s.errReply = "EXECABORT Transaction discarded: " + why
	case name == "discard", name == "reset":
		cl.inMulti = false
	case s.spec == httpRequestSpec, name == "quit":
	case cl.inMulti && s.errReply == "":
		s.errReply = "ERR " + why
	}
	return s
}

// okCommand replies OK. It handles MULTI, and DISCARD in a transaction.
func okCommand(_ *frontEnd, w *resp.Writer, _ *client, _ [][]byte) { w.SimpleString("OK") }
