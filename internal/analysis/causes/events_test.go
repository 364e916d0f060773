package causes

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"testing/fstest"

	"brownout/internal/run"
)

// jsonLinesFile returns a run directory with one file, which has one record on each line.
func jsonLinesFile[T any](t *testing.T, name string, records ...T) fstest.MapFS {
	t.Helper()
	var b bytes.Buffer
	for _, record := range records {
		if err := json.NewEncoder(&b).Encode(record); err != nil {
			t.Fatal(err)
		}
	}
	return fstest.MapFS{name: {Data: b.Bytes()}}
}

func TestLoadIsAClosedLoopIfItHasClientsAndNoRate(t *testing.T) {
	for data, want := range map[run.LoadStartData]bool{
		{Clients: 1}:              true,
		{Clients: 1, RatePerS: 1}: false,
		{}:                        false,
	} {
		files := jsonLinesFile(t, run.EventsFile, run.Event{Type: run.LoadStarted, Data: run.Pack(data)})
		if got := readEvents(files).closedLoop; got != want {
			t.Errorf("%+v: %v, want %v", data, got, want)
		}
	}
}

// Leader changes are tracked separately for each shard.
func TestNodeStallsAndLeaderChangesAreReadFromTheEventLog(t *testing.T) {
	stall := func(how run.StallKind, start int64) run.Event {
		data := run.StallData{Span: run.Span{Start: start, End: start + 1}, Kind: how}
		return run.Event{T: start + 1, Type: run.NodeStalled, Node: "n1", Data: run.Pack(data)}
	}
	leader := func(at int64, node string, term uint64, shard *int) run.Event {
		data := run.LeaderData{Term: term, Shard: shard}
		return run.Event{T: at, Type: run.LeaderChanged, Node: node, Data: run.Pack(data)}
	}
	got := readEvents(jsonLinesFile(t, run.EventsFile,
		run.Event{T: 1, Type: run.NodeStarted, Node: "n1"},
		stall(run.NodeDown, 2), stall(run.NodeStopped, 4), stall(run.NodeThrottled, 6), stall(run.SupervisorStalled, 8),
		leader(10, "n1", 1, nil), leader(11, "n2", 1, new(1)), leader(12, "", 1, nil), leader(13, "n1", 1, new(0)),
		leader(14, "n1", 2, new(0)), leader(15, "n3", 1, new(1)),
		run.Event{T: 16, Type: run.LoadEnded, Data: run.Pack(run.LoadData{Dropped: 7})},
		run.Event{T: 17, Type: run.NodeOOM, Node: "n2", Data: run.Pack(run.OOMData{})},
	))
	want := &runEvents{
		dropped: 7, clock: got.clock,
		starts: map[string][]int64{"n1": {1}}, exits: map[string][]int64{"n1": {2}},
		leaderChanges: []storeActivity{{Span: run.Span{Start: 14, End: 14}, node: "n1"}, {Span: run.Span{Start: 15, End: 15}, node: "n3"}},
		oomKills:      []run.Event{{T: 17, Type: run.NodeOOM, Node: "n2", Data: map[string]any{"limit_bytes": 0.0}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("\n got %+v\nwant %+v", got, want)
	}
}
