package hunt

import (
	"slices"

	"brownout/internal/run"
)

// withoutFailStop returns a run as if the exits under disk.error had been requested. A store that exits after a failed
// call is correct, if it starts again and has kept what it acknowledged.
func withoutFailStop(res run.Result, events []run.Event) (run.Result, []run.Event) {
	excused := false
	events = slices.Clone(events)
	for i, e := range events {
		if exitedUnexpectedly(e) && underDiskError(events, e) {
			events[i].Data = run.Pack(run.ExitData{Expected: true})
			excused = true
		}
	}
	if !excused || res.Reason != run.NodeEnded {
		return res, events
	}
	res = rejudged(res, events)
	if res.Reason != "" {
		return res, events
	}
	// The judge does not blame a store for its recovery once a node has exited.
	if i := slices.IndexFunc(events, storeFailed); i >= 0 {
		if d, err := run.Unpack[run.FailureData](events[i]); err == nil && !d.Advancing {
			res.Verdict = run.Fail
			res.Reason = run.NotRecovered
			res.Why = Headline(events[i].Text)
		}
	}
	return res, events
}

// underDiskError reports whether a node exited with disk.error as its last fault.
func underDiskError(events []run.Event, exit run.Event) bool {
	var last run.Event
	for _, e := range events {
		// A failed call can end a process before its fault is recorded, but not before its trigger.
		hit := e.Type == run.TriggerFired && e.Kind == "disk.error" ||
			e.Type == run.FaultFired && slices.Contains(e.Nodes, exit.Node)
		if hit && last.T <= e.T && e.T <= exit.T {
			last = e
		}
	}
	return last.Kind == "disk.error"
}
