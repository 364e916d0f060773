package suspects

import (
	"bytes"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestPowerLossIsASuspectOnlyIfTheStoreDidNotRestartFromIt(t *testing.T) {
	const s = int64(1e9)
	powerLoss := run.Fault{Kind: "power.loss", Nodes: []string{"n1"}, Start: 2 * s, End: 3 * s}
	started := run.Event{T: 3 * s, Type: run.NodeStarted, Node: "n1"}
	ready := run.Event{T: 3 * s, Type: run.NodeReady, Node: "n1"}
	exit := func(node string, at int64, data run.ExitData) run.Event {
		return run.Event{T: at, Type: run.NodeExited, Node: node, Data: run.Pack(data)}
	}
	crash := func(node string, at int64) run.Event { return exit(node, at, run.ExitData{ExitCode: 2}) }
	planned := exit("n1", 2*s, run.ExitData{Expected: true})

	for name, tt := range map[string]struct {
		reason    run.Reason
		events    []run.Event
		stall     run.Progress
		isSuspect bool
	}{
		"a crash before it":        {run.NodeEnded, []run.Event{crash("n1", s), started, ready}, run.Progress{}, false},
		"a crash at the restart":   {run.NodeEnded, []run.Event{started, ready, crash("n1", 4*s)}, run.Progress{}, true},
		"a crash of another node":  {run.NodeEnded, []run.Event{started, ready, crash("n2", 4*s)}, run.Progress{}, false},
		"a crash much later":       {run.NodeEnded, []run.Event{planned, started, ready, crash("n1", 9*s)}, run.Progress{}, false},
		"a crash in a slow start":  {run.NodeEnded, []run.Event{started, crash("n1", 9*s), ready}, run.Progress{}, true},
		"never ready":              {run.NotRecovered, []run.Event{started}, run.Progress{}, true},
		"a hang from then on":      {run.Hang, []run.Event{started, ready}, run.Progress{Start: 3 * s, End: 9 * s}, true},
		"no recovery from then on": {run.NotRecovered, []run.Event{started, ready}, run.Progress{Start: 2 * s, End: 9 * s}, true},
		"a later hang":             {run.Hang, []run.Event{started, ready}, run.Progress{Start: 5 * s, End: 11 * s}, false},
		"an earlier hang":          {run.Hang, []run.Event{started, ready}, run.Progress{End: 2 * s}, false},
		"a stall and a data race":  {run.DataRace, []run.Event{started, ready}, run.Progress{Start: 3 * s, End: 9 * s}, false},
		"a check of the data":      {run.CheckFailed, []run.Event{started, ready}, run.Progress{}, true},
	} {
		got := OfFailure(tt.events, tt.stall, tt.reason, []run.Fault{powerLoss})
		if isSuspect := len(got) == 1; isSuspect != tt.isSuspect {
			t.Errorf("%s: the power loss is a suspect: %t, want %t", name, isSuspect, tt.isSuspect)
		}
	}
}

func TestSuspectsOfAViolationFollowTheWriteThatItsCheckMissed(t *testing.T) {
	const early, late, confirmed, replaced, miss = 1, 2, 3, 7, 5 // the IDs of four writes and a read
	ops := []history.Op{
		{ID: early, Kind: history.Put, Value: new("v1"), Return: 10},
		{ID: replaced, Kind: history.Put, Value: new("v0"), Return: 1},
		{ID: confirmed, Kind: history.Put, Value: new("v3"), Call: 2, Return: 10},
		{ID: 4, Kind: history.Get, Result: new("v3"), Call: 31, Return: 32},
		{ID: late, Kind: history.Put, Value: new("v2"), Call: 35, Return: 40},
		{ID: miss, Kind: history.Get, Call: 50, Return: 51},
		{ID: 6, Kind: history.Get, Result: new("v1"), Call: 60, Return: 61},
	}
	var lines []byte
	for _, o := range ops {
		o.Key = "k1"
		o.Outcome = history.OK
		lines = append(bytes.TrimSpace(history.AppendJSON(lines, &o)), '\n')
	}
	rec := &record.Record{Fsys: fstest.MapFS{run.HistoryFile: {Data: lines}}}
	between := []run.Fault{{Start: 20, End: 30}}

	for _, tt := range []struct {
		check           string
		lost, overtaken int64
		wantSuspects    int
	}{
		{run.DurableCheck, early, late, 1},
		{run.DurableCheck, late, early, 0},
		{run.LinearizableCheck, late, early, 1},
		{run.LinearizableCheck, early, late, 0},
		{run.DurableCheck, confirmed, early, 0},
		{run.LinearizableCheck, early, confirmed, 0},
		{run.DurableCheck, replaced, early, 0},
		{"another check", late, late, 1},
	} {
		res := &run.Result{}
		res.Durability.Lost = []run.LostWrite{{Key: "k1", Op: tt.lost, Read: miss}}
		missed := &run.Overtaken{Op: miss, Write: tt.overtaken}
		res.Consistency.Violations = []run.Conflict{{Key: "k1", Overtaken: missed}}

		if got := OfViolation(rec, res, tt.check, between); len(got) != tt.wantSuspects {
			t.Errorf("%+v: got %d suspects", tt, len(got))
		}
	}
}

func TestPowerLossCannotLoseAWriteThatIsOlderThanAllItDiscarded(t *testing.T) {
	const acknowledgedAt = 60
	for age, want := range map[float64]bool{0: true, 39: false, 40: true} {
		f := run.Fault{Start: 100, End: 200, Measured: map[string]any{run.LostDataAgeKey: age}}
		if got := MayHaveLost(nil, f, run.Span{End: acknowledgedAt}); got != want {
			t.Errorf("with the age %v: %t, want %t", age, got, want)
		}
	}
}

func TestPowerLossCannotLoseAWriteThatWasSentWhileItsNodesWereDown(t *testing.T) {
	f := run.Fault{Nodes: []string{"n1", "n2"}, Start: 100, End: 200}
	events := []run.Event{
		{T: 105, Type: run.NodeExited, Node: "n1"},
		{T: 110, Type: run.NodeExited, Node: "n2"},
		{T: 150, Type: run.NodeExited, Node: "n3"},
		{T: 300, Type: run.NodeExited, Node: "n1"},
	}
	for sentAt, want := range map[int64]bool{90: true, 108: true, 120: false} {
		if got := MayHaveLost(events, f, run.Span{Start: sentAt, End: 130}); got != want {
			t.Errorf("sent at %d: %t, want %t", sentAt, got, want)
		}
	}
}
