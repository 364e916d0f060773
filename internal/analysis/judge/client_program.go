package judge

import (
	"fmt"
	"strings"

	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// clientCrashes are the operations, of any phase, on which the user's client program exited or broke its protocol.
type clientCrashes struct {
	n     int
	at    int64 // end of the first
	first string
}

func (c *clientCrashes) add(o *history.Op) {
	if !run.IsClientCrash(o.Error) {
		return
	}
	c.n++
	if c.n == 1 || o.Return < c.at {
		c.at = o.Return
		c.first = fmt.Sprintf("%s; the request was %s %s at %s", o.Error, o.Kind, o.Key, quantity.At(o.Call))
	}
}

// clientCrash describes the crashes of the client program. They void the run if the program crashed with a healthy
// store. One that only fails to handle a fault's errors is restarted, so a run can still pass.
func (rec *record) clientCrash() (f finding, voids bool) {
	if c := rec.history.crashes; c.n > 0 {
		why := fmt.Sprintf("%s (%d of %d requests ended that way)", c.first, c.n, rec.history.n)
		return finding{run.ClientBroken, why}, c.at < rec.firstDisruption()
	}
	for _, t := range []run.EventType{run.TestbedFailed, run.RunEnded} {
		if e, ok := rec.last(t); ok && run.IsClientCrash(e.Text) {
			text := e.Text[strings.Index(e.Text, "the client program"):]
			return finding{run.ClientBroken, headline(text) + "; the run ended early"}, true
		}
	}
	return finding{}, false
}

// crashedWrites reports whether the client program crashed on most writes of a silence.
func (rec *record) crashedWrites(p run.Progress) bool {
	n := 0
	for o := range rec.during(p.Start, p.End) {
		if !o.Kind.IsRead() && run.IsClientCrash(o.Error) {
			n++
		}
	}
	return 2*n >= p.Tried
}
