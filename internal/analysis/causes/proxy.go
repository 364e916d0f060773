package causes

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A proxyReport is the activity of the proxy in front of one node during a period.
type proxyReport struct {
	run.Span
	run.ProxyData
	node string
}

// minAffectedOps is the number of failed or slow operations below which a proxy's hits had no impact on the clients.
const minAffectedOps = 3

// findProxy finds a proxy that has delayed or failed enough requests to explain the slowdown. Without it, the proxy's
// errors would count as refusals by a node, and its delays as those of a link or a dependency.
func (w *windowAnalysis) findProxy() *Trigger {
	totals := map[string]run.ProxyData{}
	var busiest string
	var hits float64
	for _, r := range w.events().proxyReports {
		if !r.Touches(w.Span) {
			continue
		}
		totals[r.node] = totals[r.node].Plus(r.ProxyData)
		hits += float64(r.Hits())
		if totals[r.node].Hits() > totals[busiest].Hits() {
			busiest = r.node
		}
	}
	if hits == 0 {
		return nil
	}
	affected := w.countFailedOrSlow()
	if affected < minAffectedOps || hits < affected/2 {
		return nil
	}

	states := []run.State{run.OnLink, run.OnDownstream, run.Queued, run.OnLocks, run.AsleepInProgram, run.Unexplained}
	t := w.newTrigger(run.CulpritProxy, states, describeProxy(busiest, totals[busiest]))
	t.Node = busiest
	t.FailsRequests = totals[busiest].Hits() > totals[busiest].Delayed
	return t
}

// countFailedOrSlow returns how many operations of the window failed, or took twice as long as nearly all did in the
// baseline. The wait for a free client does not count.
func (w *windowAnalysis) countFailedOrSlow() (n float64) {
	var usual [2]int64
	if w.baselineLoad != nil {
		usual = [2]int64{w.baselineLoad.service[0].Quantile(0.99), w.baselineLoad.service[1].Quantile(0.99)}
	}
	for op := range w.table.During(w.Start, w.End) {
		limit := 2 * cmp.Or(usual[readWriteIndex(op)], second)
		if op.Return > op.Call && (op.Outcome != history.OK || op.Return-op.Call > limit) {
			n++
		}
	}
	return n
}

func describeProxy(node string, d run.ProxyData) string {
	var done []string
	for _, part := range []struct {
		verb  string
		count int
	}{{"delayed", d.Delayed}, {"failed", d.Failed}, {"lost the replies to", d.Lost}} {
		if part.count > 0 {
			done = append(done, fmt.Sprintf("%s %d", part.verb, part.count))
		}
	}
	return fmt.Sprintf("the proxy in front of %s %s requests", node, strings.Join(done, " and "))
}
