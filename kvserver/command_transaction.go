package kvserver

import (
	"strings"

	"brownout/kvserver/internal/resp"
)

// kvserver has no transactions, but many libraries implement their pipelines as one. Commands between MULTI and EXEC
// are meant to take effect together and must not be executed one by one. So MULTI opens a transaction as in Redis, each
// command in it is refused with a hint, and EXEC reports that nothing was executed.

// trackTransaction updates the client's MULTI state for s, and returns s with an error reply set if it must be refused.
func (cl *client) transact(s step) step {
	name := ""
	if s.spec != nil {
		name = s.spec.name
	}
	why := refused()["multi"]
	switch {
	case name == "multi" && !cl.multi:
		cl.multi = true
	case name == "multi":
		s.bad = "ERR MULTI calls can not be nested"
	case (name == "exec" || name == "discard") && !cl.multi:
		s.bad = "ERR " + strings.ToUpper(name) + " without MULTI"
	case name == "exec":
		cl.multi = false
		s.bad = "EXECABORT Transaction discarded: " + why
	case name == "discard", name == "reset":
		cl.multi = false
	case s.spec == httpHead, name == "quit":
	case cl.multi && s.bad == "":
		s.bad = "ERR " + why
	}
	return s
}

// okCommand replies OK. It handles MULTI, and DISCARD in a transaction.
func opened(_ *front, w *resp.Writer, _ *client, _ [][]byte) { w.Word("OK") }
