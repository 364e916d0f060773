package checker

import (
	"fmt"
	"strings"
	"time"

	"brownout/internal/history"
)

// A messageFormatter formats operations, values and times for messages.
type messageFormatter struct {
	timesAreLineNumbers bool // set if times are line numbers in a file
	names               Names
	isLock              bool
	shortNames          bool       // set to give operations short names
	clock               *fineClock // converts ticks back to recorded times; nil if times are as recorded
}

// nameWithValue returns an operation's name together with the value that it found or wrote.
func (f messageFormatter) nameWithValue(o *op) string {
	switch {
	case o.observesState():
		return f.opName(o) + ", which found " + f.formatFound(o.Result) + ","
	case o.isDeleteToAbsent():
		return f.opName(o)
	}
	return f.opName(o) + " of " + f.formatWritten(o.Value)
}

// opName returns an operation's name, such as "client 3's get (op 23, n2, 1.204 to 1.206 s)".
func (f messageFormatter) opName(o *op) string {
	if o.Client < 0 {
		return "the initial state"
	}
	call := f.clock.historyTime(o.Call)
	ret := f.clock.historyTime(o.Return)
	from, to := formatSeconds(call), formatSeconds(ret)+" s"
	if f.timesAreLineNumbers {
		from, to = fmt.Sprintf("line %d", call), fmt.Sprint(ret)
	}
	if o.Outcome == history.Unknown {
		to = "unknown"
	}
	node := ""
	if o.Node != "" {
		node = ", " + o.Node
	}
	h := restoreSwap(*o.Op)
	if f.shortNames {
		name := strings.TrimSpace(string(h.Kind) + " " + history.ShortID(o.ID))
		if o.completed() { // The node may have been down at the call.
			from = formatSeconds(ret)
		}
		return fmt.Sprintf("%s (%s)", name, strings.TrimPrefix(node+", "+from+"s", ", "))
	}
	name := fmt.Sprintf("client %d's %s", o.Client, h.Kind)
	if f.names != nil {
		name = f.names.Name(&h)
	}
	return fmt.Sprintf("%s (op %d%s, %s to %s)", name, o.ID, node, from, to)
}

// Brief returns Summary with short names for the operations, such as "get 23 (n2, 1.206000s)", which has the time of
// the reply. It returns "" if the text has no names to shorten, as for another tool's history.
func (c Conflict) Brief() string {
	var pairs []string
	for i := range c.Core {
		o := &op{Op: &c.Core[i]}
		pairs = append(pairs, messageFormatter{}.opName(o), messageFormatter{shortNames: true}.opName(o))
	}
	if brief := strings.NewReplacer(pairs...).Replace(c.Summary()); brief != c.Summary() {
		return brief
	}
	return ""
}

func (f messageFormatter) formatTime(at int64) string {
	at = f.clock.historyTime(at)
	if f.timesAreLineNumbers {
		return fmt.Sprintf("line %d", at)
	}
	return formatSeconds(at) + " s"
}

// formatSeconds formats a time in seconds. Times within the first millisecond get nanosecond precision, because the
// synthetic timestamps of other tools fall there.
func formatSeconds(ns int64) string {
	if ns > -1e6 && ns < 1e6 {
		return fmt.Sprintf("%.9f", float64(ns)/1e9)
	}
	return fmt.Sprintf("%.6f", float64(ns)/1e9)
}

// formatGap returns a phrase for the time between from and to, such as "at least 7ms after".
func (f messageFormatter) formatGap(from, to int64) string {
	ns := f.clock.historyTime(to) - f.clock.historyTime(from)
	switch {
	case ns == 0:
		return "after"
	case f.timesAreLineNumbers && ns == 1:
		return "at least 1 line after"
	case f.timesAreLineNumbers:
		return fmt.Sprintf("at least %d lines after", ns)
	}
	return fmt.Sprintf("at least %s after", time.Duration(ns))
}

// formatWritten formats a written value, in the notation of the tool that recorded the history.
func (f messageFormatter) formatWritten(v *string) string { return f.formatValue(v, false) }

// formatFound formats a key's whole value, in the notation of the tool that recorded the history.
func (f messageFormatter) formatFound(v *string) string { return f.formatValue(v, true) }

func (f messageFormatter) formatValue(v *string, whole bool) string {
	if n, ok := f.names.(Values); ok {
		if s := n.Value(v, whole); s != "" {
			return abbreviate(s)
		}
	}
	return quoteValue(v)
}

// describeAbsent returns the name of a key's state before the first write.
func (f messageFormatter) describeAbsent() string {
	if s := f.formatFound(nil); s != quoteValue(nil) {
		return s
	}
	return "the absent key"
}

// quoteValue returns a value abbreviated and quoted, or "absent" for nil.
func quoteValue(s *string) string {
	if s == nil {
		return "absent"
	}
	return fmt.Sprintf("%q", abbreviate(*s))
}

func abbreviate(v string) string {
	const maxLen = 40
	if len(v) <= maxLen {
		return v
	}
	return strings.ToValidUTF8(v[:maxLen/2], "") + "…" + strings.ToValidUTF8(v[len(v)-maxLen/2:], "")
}
