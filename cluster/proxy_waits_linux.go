package cluster

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/httpproxy"
)

// LongestWaits returns the longest time that a node has waited for a dropped reply to each call, in the order in which
// the waits began. Times count from zero. anyWaiting reports whether a node still waits. The load's clients do not count.
func (c *Cluster) LongestWaits(zero time.Time) (waits []run.Wait, anyWaiting bool) {
	waits = []run.Wait{}
	isFromNode := func(m httpproxy.Match) bool { return m.Caller != ClientName }
	for n, p := range c.proxies.all() {
		longest, waiting := p.LongestWaits()
		anyWaiting = anyWaiting || slices.ContainsFunc(waiting, isFromNode)
		for m, w := range longest {
			if isFromNode(m) {
				waits = append(waits, recordedWait(n.name, m, w, zero))
			}
		}
	}
	slices.SortFunc(waits, func(a, b run.Wait) int { return cmp.Compare(a.Since, b.Since) })
	return waits, anyWaiting
}

// recordedWait converts the waits for one call, of which the first is the longest.
func recordedWait(callee string, m httpproxy.Match, waits []httpproxy.Wait, zero time.Time) run.Wait {
	offset := func(t time.Time) int64 { return int64(t.Sub(zero)) }
	recorded := run.Wait{
		From: m.Caller, To: callee, Port: m.Port, Method: m.Method, Path: m.Path,
		Since: offset(waits[0].Since), Until: offset(waits[0].Until), CutShort: !waits[0].GaveUp,
	}

	for _, w := range waits[1:] {
		if w.GaveUp {
			recorded.Shorter = append(recorded.Shorter, run.Span{Start: offset(w.Since), End: offset(w.Until)})
		}
	}
	return recorded
}
