package html

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// maxWaterfallRows is the maximum number of rows in the waterfall of a request that was timed in the kernel.
const maxWaterfallRows = 40

// requestStateStyles holds the label of each request state, and the entry of stateStyles whose colour it uses.
var requestStateStyles = map[run.RequestState]struct {
	label    string
	colourOf run.State
}{
	run.StateUnread:       {"unread", run.Queued},
	run.StateQueued:       {"queued", run.Queued},
	run.StateBlocked:      {"blocked", run.OnLocks},
	run.StateCPU:          {"on CPU", run.OnCPU},
	run.StateRunnable:     {"runnable", run.Runnable},
	run.StateDisk:         {"in disk I/O", run.InDisk},
	run.StatePeer:         {"waiting for", run.OnDownstream},
	run.StateUnsent:       {"unsent", run.OnLink},
	run.StateUnattributed: {"unattributed", run.Unexplained},
}

// readWaterfall returns the waterfall of the slowest client request that arrived during a call graph's window, or nil
// if there is none.
func readWaterfall(fsys fs.FS, g *run.CallGraph) (*Waterfall, error) {
	var slowest run.SlowRequest
	for sample, err := range run.Requests(fsys) {
		if err != nil {
			return nil, err
		}
		for _, r := range sample.Slow {
			if r.Caller.Node == g.Nodes[0].Name && g.Start <= r.Start && r.Start < g.End && r.NS > slowest.NS {
				slowest = r
			}
		}
	}
	if slowest.NS == 0 {
		return nil, nil
	}
	j := &Waterfall{Title: fmt.Sprintf("at %s, from %s", text.FormatRunTime(slowest.Start), slowest.Caller.Addr)}
	j.Steps = requestRows(slowest, slowest, 0)
	if extra := len(j.Steps) - maxWaterfallRows; extra > 0 {
		j.Steps = j.Steps[:maxWaterfallRows]
		j.What = fmt.Sprintf("So are the last %d rows.", extra)
	}
	return j, nil
}

// requestRows returns a row for r, then its steps in order, each followed by the requests that it caused.
func requestRows(r, root run.SlowRequest, depth int) []Bar {
	row := func(indent int, label string, start, ns int64, colour int) Bar {
		return Bar{
			Text:  strings.Repeat("\u2003", indent) + label,
			Note:  quantity.Time(ns),
			From:  percent(start-root.Start, root.NS),
			Wide:  max(percent(ns, root.NS), 0.4),
			Class: fmt.Sprint("fill", colour),
		}
	}
	rows := []Bar{row(depth, fmt.Sprintf("%s:%s, %s", r.Node, r.Port, r.Command), r.Start, r.NS, totalColour)}
	callees := slices.SortedFunc(slices.Values(r.Callees), func(a, b run.SlowRequest) int {
		return cmp.Compare(a.Start, b.Start)
	})
	for i, s := range r.Steps {
		if float64(s.NS) >= minVisibleShare*float64(root.NS) {
			colour := stateStyles[requestStateStyles[s.State].colourOf].colour
			rows = append(rows, row(depth+1, stepLabel(s), s.Start, s.NS, colour))
		}
		// Order each downstream request by its midpoint instead of its start, because a nearby node can receive the
		// request before the caller begins to wait for it.
		for len(callees) > 0 && (callees[0].Start+callees[0].NS/2 < s.Start+s.NS || i == len(r.Steps)-1) {
			rows = append(rows, requestRows(callees[0], root, depth+2)...)
			callees = callees[1:]
		}
	}
	return rows
}

// stepLabel returns the label of a request's step, with the number of calls that were merged into the step.
func stepLabel(s run.RequestStep) string {
	if s.Calls > 1 {
		return fmt.Sprintf("%s, %d calls", waitLabel(s.RequestWait), s.Calls)
	}
	return waitLabel(s.RequestWait)
}

// queueLabels holds the label of a wait in each queue that the tracer recognizes.
var queueLabels = map[string]string{
	run.QueueGIL:       "waiting for the GIL",
	run.QueueEventLoop: "waiting for the event loop",
}

// waitLabel returns the label of a request's step, including the thread that the request waited for, if any.
func waitLabel(w run.RequestWait) string {
	name := func(state run.RequestState, why string) string {
		label := cmp.Or(requestStateStyles[state].label, string(state))
		if state == run.StatePeer {
			label += " " + cmp.Or(w.Peer.Node, w.Peer.Addr, "a peer")
		}
		if why != "" {
			label += " (" + why + ")"
		}
		return label
	}
	if w.WakerState == "" {
		return cmp.Or(queueLabels[w.Queue], name(w.State, w.Why))
	}
	return fmt.Sprintf("%s while %s is %s", cmp.Or(queueLabels[w.Queue], name(w.State, "")),
		cmp.Or(w.WakerName, "a thread"), name(w.WakerState, w.WakerWhy))
}
