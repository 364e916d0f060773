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
				waits = append(waits, run.Wait{
					From: m.Caller, To: n.name, Port: m.Port, Method: m.Method, Path: m.Path,
					Since: int64(w.Since.Sub(zero)), Until: int64(w.Until.Sub(zero)),
				})
			}
		}
	}
	slices.SortFunc(waits, func(a, b run.Wait) int { return cmp.Compare(a.Since, b.Since) })
	return waits, anyWaiting
}
