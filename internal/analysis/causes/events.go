package causes

import (
	"cmp"
	"io/fs"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
)

// events holds what the detectors need of events.jsonl.
type events struct {
	closedLoop bool
	valueSize  int
	dropped    int64 // operations that are not in the history
	clock      nodelog.Clock
	starts     map[string][]int64 // of each node's processes, in order
	exits      map[string][]int64 // the same for their ends
	elected    []activity         // a node became leader
	stalls     []Span             // a node was down, stopped or unreachable
	oomKills   []run.Event
}

func readEvents(fsys fs.FS) *events {
	all, _ := run.ReadEvents(fsys) // the diagnosis reports damaged events
	out := &events{clock: nodelog.ClockOf(all, 0), starts: map[string][]int64{}, exits: map[string][]int64{}}
	type leader struct {
		node string
		term uint64
	}
	leaders := map[int]leader{} // by shard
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
		case run.NodeStarted:
			out.starts[e.Node] = append(out.starts[e.Node], e.T)
			out.stalls = append(out.stalls, Span{e.T, e.T}) // a quick restart has no event for its downtime
		case run.LeaderChanged:
			d, err := run.Unpack[run.LeaderData](e)
			if err != nil || e.Node == "" {
				continue
			}
			shard := *cmp.Or(d.Shard, new(0))
			now := leader{e.Node, d.Term}
			if before, known := leaders[shard]; known && before != now { // else the leader had only missed a poll
				out.elected = append(out.elected, activity{Span: Span{e.T, e.T}, node: e.Node})
			}
			leaders[shard] = now
		case run.NodeStood:
			d, err := run.Unpack[run.StoodData](e)
			if err == nil && d.How != run.NodesUnwatched && d.How != run.NodeThrottled {
				out.stalls = append(out.stalls, Span{d.Start, d.End})
			}
			if err == nil && d.How == run.NodeDown {
				out.exits[e.Node] = append(out.exits[e.Node], d.Start)
			}
		}
	}
	return out
}
