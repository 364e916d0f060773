package judge

import (
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The deliveries are not in the history file. The checker derives them from the watcher's polls.
func TestWatchEventDeliveriesAreListedAsBackgroundOperations(t *testing.T) {
	file := judgetest.OpLine(1, "watch", `"phase":"background","data":{"request":{"from":1,"watcher":"live"}}`) +
		judgetest.OpLine(2, "put", `"value":"v1","data":{"reply":{"revision":1}}`) +
		judgetest.OpLine(3, "poll",
			`"phase":"background","data":{"reply":{"events":[{"key":"k1","value":"v1","revision":1}]}}`)
	// Test both checkers of the workload: it uses a different one if linearizability is expected.
	for _, text := range []string{"linearizable", "errors = 0"} {
		st := newHealthyRun()
		st.plan.Load.Kind = "watch"
		st.plan.Load.Settings = map[string]string{"watchers": "1"}
		st.setExpectations(text)
		files := st.files(t)
		files[run.HistoryFile].Data = []byte(file)
		var got []history.Kind
		if err := ForEachBackgroundOp(t.Context(), files,
			func(o *history.Op) { got = append(got, o.Kind) }); err != nil {
			t.Fatal(err)
		}
		judgetest.AssertEqual(t, text, got, []history.Kind{history.Watch, history.Poll, history.Delivery})
	}
}

func TestReadingBackgroundOperationsFailsInAnEmptyDirectory(t *testing.T) {
	if err := ForEachBackgroundOp(t.Context(), fstest.MapFS{}, func(*history.Op) {}); err == nil {
		t.Error("no error")
	}
}
