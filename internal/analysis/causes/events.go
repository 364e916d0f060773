package causes

import (
	"io/fs"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// runEvents holds the data from events.jsonl that the triggers need.
type runEvents struct {
	closedLoop    bool
	valueSize     int
	dropped       int64 // number of operations that the load dropped, which are not in the history
	clock         nodelog.Clock
	starts        map[string][]int64 // start times of each node's process, ascending
	exits         map[string][]int64 // exit times of each node's process, ascending
	leaderChanges []storeActivity    // instants at which a node became the leader
	oomKills      []run.Event
	proxyReports  []proxyReport
}

func readEvents(fsys fs.FS) *runEvents {
	all, _ := run.ReadEvents(fsys) // The error is ignored, because package diagnose reports a damaged events file.
	out := &runEvents{clock: nodelog.NewClock(all, 0), starts: map[string][]int64{}, exits: map[string][]int64{}}
	for _, election := range run.LeadershipOf(all).Elections() {
		instant := run.Span{Start: election.At, End: election.At}
		out.leaderChanges = append(out.leaderChanges, storeActivity{Span: instant, node: election.Node})
	}

	for _, e := range all {
		switch e.Type {
		case run.LoadStarted:
			d, err := run.Unpack[run.LoadStartData](e)
			out.closedLoop = err == nil && d.RatePerS == 0 && d.Clients > 0
			out.valueSize = d.ValueSize
		case run.LoadEnded:
			d, _ := run.Unpack[run.LoadData](e)
			out.dropped = d.Dropped
		case run.NodeOOM:
			out.oomKills = append(out.oomKills, e)
		case run.ProxyReport:
			d, _ := run.Unpack[run.ProxyData](e)
			out.proxyReports = append(out.proxyReports, proxyReport{run.Span{Start: e.T - second, End: e.T}, d, e.Node})
		case run.NodeStarted:
			out.starts[e.Node] = append(out.starts[e.Node], e.T)
		case run.NodeStalled:
			d, err := run.Unpack[run.StallData](e)
			if err == nil && d.Kind == run.NodeDown {
				out.exits[e.Node] = append(out.exits[e.Node], d.Start)
			}
		}
	}
	return out
}
