package kvserver

import (
	"strings"

	"brownout/kvserver/internal/resp"
)

// There are no transactions, but what many libraries call a pipeline is one. What
// its client has sent between MULTI and EXEC was to happen together and must not
// happen one by one. So MULTI opens a transaction as in Redis, each command in it
// is refused with a hint, and EXEC says that nothing was done.

// transact returns what a command means to a client that may be in a transaction.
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

// opened answers MULTI, and DISCARD in a transaction.
func opened(_ *front, w *resp.Writer, _ *client, _ [][]byte) { w.Word("OK") }
