package search

import (
	"fmt"
	"slices"
	"testing"

	"brownout/internal/run"
)

// thirtyPlans returns the events of a run in which plan i has one fault, from 10i+1 s to 10i+3 s.
func thirtyPlans() (events []run.Event) {
	for i := range int64(30) {
		id := fmt.Sprint("f", i)
		events = append(events,
			run.Event{T: i * 10e9, Type: run.TrialStarted},
			run.Event{T: i*10e9 + 1e9, Type: run.FaultFired, Fault: id, Kind: id, Nodes: []string{"n1"}},
			run.Event{T: i*10e9 + 3e9, Type: run.FaultHealed, Fault: id})
	}
	return append(events, run.Event{T: 300e9, Type: run.LoadEnded}, run.Event{T: 305e9, Type: run.RunEnded})
}

func TestTimelineHasTheFaultsThatLedToTheFailure(t *testing.T) {
	for want, outcome := range map[string]Outcome{
		"f0 to f1, 0 omitted, failed at 20s":     {Broken: Safety, At: 20e9},
		"f0 to f2, 0 omitted, failed at 20s":     {Stuck: true, At: 20e9},
		"f6 to f15, 6 omitted, failed at 152s":   {Broken: Uptime, At: 152e9},
		"f20 to f29, 20 omitted, failed at 300s": {Broken: Safety, At: AtEnd},
		"f5 to f14, 20 omitted, failed at 300s":  {Broken: Safety, At: AtEnd, LostFrom: 50e9},
	} {
		timeline := RunResult{Outcome: outcome, Events: thirtyPlans()}.Finding("run-1", 0, 0).Timeline

		entries := timeline.Entries
		got := fmt.Sprintf("%s to %s, %d omitted, failed at %ds", entries[0].Kind, entries[len(entries)-1].Kind,
			timeline.Omitted, timeline.FailedAt/1e9)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTimelineDrawsFaultsActionsAndStatesAtTheirNodes(t *testing.T) {
	events := []run.Event{
		{T: 1, Type: run.LeaderChanged, Node: "n1"},
		{T: 2, Type: run.FaultFired, Fault: "f1", Kind: "net.delay", Nodes: []string{"n1>n2", "n1>n3"}},
		{T: 3, Type: run.ActionStarted, Fix: "a1", Kind: "leader.move", Nodes: []string{"n1"}},
		{T: 4, Type: run.ActionEnded, Fix: "a1"},
		{T: 4, Type: run.LeaderChanged, Node: "n2"},
		{T: 5, Type: run.FaultChanged, Fault: "f1", Nodes: []string{"n2>n1", "n2>n3"}},
		{T: 6, Type: run.NodeExited, Node: "n3"},
		{T: 7, Type: run.NodeReady, Node: "n3"},
		{T: 9, Type: run.RunEnded},
	}

	var got []string
	for _, bar := range NewTimeline(events, Outcome{At: 8}).ForPage("stale read").Bars {
		got = append(got, fmt.Sprintf("%s %s %d-%d", bar.Node, bar.Label, bar.Start, bar.End))
	}

	want := []string{
		"n1 net.delay 2-5", "n1 leader.move 3-4", "n2 net.delay 5-9", "n1 leader 1-4", "n2 leader 4-9", "n3 down 6-7",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
