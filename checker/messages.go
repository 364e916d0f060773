package checker

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/history"
)

// A formatter puts operations into words.
type formatter struct {
	untimed bool // times are places in a file
	names   Names
	isLock  bool
	brief   bool   // operations get short names
	clock   *clock // of the operations' times, if it is not the history's
}

// did names an operation and what it saw or wrote.
func (t formatter) did(o *op) string {
	switch {
	case o.observes():
		return t.who(o) + ", which found " + t.saw(o.Result) + ","
	case o.bare():
		return t.who(o)
	}
	return t.who(o) + " of " + t.show(o.Value)
}

// who names an operation: "client 3's get (op 23, n2, 1.204 to 1.206 s)".
func (t formatter) who(o *op) string {
	if o.Client < 0 {
		return "the initial state"
	}
	call := t.clock.time(o.Call)
	ret := t.clock.time(o.Return)
	from, to := seconds(call), seconds(ret)+" s"
	if t.untimed {
		from, to = fmt.Sprintf("line %d", call), fmt.Sprint(ret)
	}
	if o.Outcome == history.Unknown {
		to = "unknown"
	}
	node := ""
	if o.Node != "" {
		node = ", " + o.Node
	}
	h := unrelaxed(*o.Op)
	if t.brief {
		return fmt.Sprintf("%s %d (%s)", h.Kind, o.ID, strings.TrimPrefix(node+", "+from+"s", ", "))
	}
	name := fmt.Sprintf("client %d's %s", o.Client, h.Kind)
	if t.names != nil {
		name = t.names.Name(&h)
	}
	return fmt.Sprintf("%s (op %d%s, %s to %s)", name, o.ID, node, from, to)
}

// Brief returns Summary with short names for the operations: "get 23 (n2, 1.204000s)". It returns "" if the text has no
// names to shorten, as for another tool's history.
func (c Conflict) Brief() string {
	var pairs []string
	for i := range c.Core {
		o := &op{Op: &c.Core[i]}
		pairs = append(pairs, formatter{}.who(o), formatter{brief: true}.who(o))
	}
	if brief := strings.NewReplacer(pairs...).Replace(c.Summary()); brief != c.Summary() {
		return brief
	}
	return ""
}

func (t formatter) sec(at int64) string {
	at = t.clock.time(at)
	if t.untimed {
		return fmt.Sprintf("line %d", at)
	}
	return seconds(at) + " s"
}

// seconds prints a time; those of the first millisecond, where others' made-up times
// are, in full.
func seconds(ns int64) string {
	if ns > -1e6 && ns < 1e6 {
		return fmt.Sprintf("%.9f", float64(ns)/1e9)
	}
	return fmt.Sprintf("%.6f", float64(ns)/1e9)
}

// later says how much later something was.
func (t formatter) later(from, to int64) string {
	ns := t.clock.time(to) - t.clock.time(from)
	switch {
	case ns == 0:
		return "after"
	case t.untimed && ns == 1:
		return "at least 1 line after"
	case t.untimed:
		return fmt.Sprintf("at least %d lines after", ns)
	}
	return fmt.Sprintf("at least %s after", time.Duration(ns))
}

// show prints what was written, saw what was found, as the tool does that recorded it.
func (t formatter) show(v *string) string { return t.value(v, false) }

func (t formatter) saw(v *string) string { return t.value(v, true) }

func (t formatter) value(v *string, whole bool) string {
	if n, ok := t.names.(Values); ok {
		if s := n.Value(v, whole); s != "" {
			return short(s)
		}
	}
	return show(v)
}

// nothing is the state before anything was written.
func (t formatter) nothing() string {
	if s := t.saw(nil); s != show(nil) {
		return s
	}
	return "the absent key"
}

// show prints a value, shortened.
func show(s *string) string {
	if s == nil {
		return "absent"
	}
	return fmt.Sprintf("%q", short(*s))
}

func short(v string) string {
	const most = 40
	if len(v) <= most {
		return v
	}
	return strings.ToValidUTF8(v[:most/2], "") + "…" + strings.ToValidUTF8(v[len(v)-most/2:], "")
}
