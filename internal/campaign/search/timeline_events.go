package search

import (
	"cmp"
	"slices"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

// An entryLog pairs the events that begin and end timeline entries. An entry without an end lasts until runEnd.
type entryLog struct {
	entries []TimelineEntry
	open    map[string]int // index in entries, by the key that the two events share
	runEnd  int64
}

// begin adds an entry, and ends the previous one with the same key.
func (l *entryLog) begin(key string, at int64, entry TimelineEntry) {
	l.end(key, at)

	entry.Span = run.Span{Start: at, End: l.runEnd}
	l.open[key] = len(l.entries)
	l.entries = append(l.entries, entry)
}

func (l *entryLog) end(key string, at int64) {
	if i, isOpen := l.open[key]; isOpen {
		l.entries[i].End = at
		delete(l.open, key)
	}
}

// faultsAndActions returns the faults and the actions of a run, ordered by their start.
func faultsAndActions(events []run.Event, runEnd int64) []TimelineEntry {
	log := entryLog{open: map[string]int{}, runEnd: runEnd}
	newEntry := func(entryType string, e run.Event) TimelineEntry {
		params := text.FormatRequested(e.Kind, text.NonDefaultParams(e.Kind, e.Requested))
		return TimelineEntry{Type: entryType, Kind: e.Kind, Nodes: e.Nodes, Params: params}
	}

	for _, e := range events {
		switch e.Type {
		case run.FaultFired:
			log.begin(e.Fault, e.T, newEntry(faultEntry, e))
		case run.FaultChanged:
			if i, isOpen := log.open[e.Fault]; isOpen && len(e.Nodes) > 0 { // The fault followed a role.
				moved := log.entries[i]
				moved.Nodes = e.Nodes
				log.begin(e.Fault, e.T, moved)
			}
		case run.FaultHealed:
			log.end(e.Fault, e.T)
		case run.ActionStarted:
			log.begin(e.Fix, e.T, newEntry(actionEntry, e))
		case run.ActionEnded:
			log.end(e.Fix, e.T)
		}
	}

	slices.SortStableFunc(log.entries, func(a, b TimelineEntry) int { return cmp.Compare(a.Start, b.Start) })
	return log.entries
}

// nodeStates returns the periods in which a node was a leader or was down.
func nodeStates(events []run.Event, runEnd int64) []TimelineEntry {
	log := entryLog{open: map[string]int{}, runEnd: runEnd}
	loadEnd := firstEventTime(events, run.LoadEnded)

	for _, e := range events {
		switch e.Type {
		case run.LeaderChanged:
			d, _ := run.Unpack[run.LeaderData](e) // run.ReadEvents has validated the data.
			key := "the leader" + d.ShardSuffix()
			log.end(key, e.T)
			if e.Node != "" {
				log.begin(key, e.T, TimelineEntry{Type: stateEntry, Kind: "leader", Nodes: []string{e.Node}})
			}
		case run.NodeExited:
			if e.T < loadEnd || isUnexpectedExit(e) { // The testbed stops every node after the load.
				log.begin(e.Node, e.T, TimelineEntry{Type: stateEntry, Kind: "down", Nodes: []string{e.Node}})
			}
		case run.NodeReady:
			log.end(e.Node, e.T)
		}
	}
	return log.entries
}
