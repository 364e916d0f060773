package search

import (
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/internal/run/periods"
)

// faultsAndActions returns the faults and the actions of a run, ordered by their start.
func faultsAndActions(events []run.Event, runEnd int64) (entries []TimelineEntry) {
	for _, p := range periods.OfFaultsAndActions(events, runEnd) {
		e := p.Began
		entry := TimelineEntry{Span: p.Span, Type: faultEntry, Kind: e.Kind, Nodes: e.Nodes}
		entry.Params = text.FormatRequested(e.Kind, text.NonDefaultParams(e.Kind, e.Requested))
		if e.Type == run.ActionStarted {
			entry.Type = actionEntry
		}
		entries = append(entries, entry)
	}
	return entries
}

// nodeStates returns the periods in which a node was a leader or was down.
func nodeStates(events []run.Event, runEnd int64) (entries []TimelineEntry) {
	log := periods.Log{RunEnd: runEnd}
	loadEnd := firstEventTime(events, run.LoadEnded)

	for _, e := range events {
		switch e.Type {
		case run.LeaderChanged:
			d, _ := run.Unpack[run.LeaderData](e) // run.ReadEvents has validated the data.
			key := "the leader" + d.ShardSuffix()
			log.End(key, e.T)
			if e.Node != "" {
				log.Begin(key, e)
			}
		case run.NodeExited:
			if e.T < loadEnd || isUnexpectedExit(e) { // The testbed stops every node after the load.
				log.Begin(e.Node, e)
			}
		case run.NodeReady:
			log.End(e.Node, e.T)
		}
	}

	kinds := map[run.EventType]string{run.LeaderChanged: "leader", run.NodeExited: "down"}
	for _, p := range log.Periods {
		nodes := []string{p.Began.Node}
		entries = append(entries, TimelineEntry{Span: p.Span, Type: stateEntry, Kind: kinds[p.Began.Type], Nodes: nodes})
	}
	return entries
}
