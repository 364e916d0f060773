package diagnose

import (
	"bytes"
	"slices"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestSlowdownIsFoundEvenIfLoadGeneratorsAveragesHideIt(t *testing.T) {
	var spool bytes.Buffer
	rec := history.NewRecorder(&spool)
	log := rec.Log()
	for at := int64(0); at < runEnd; at += 1e7 {
		op := history.Op{
			ID: at + 1, Kind: history.IntervalMean, Outcome: history.OK, Due: at, Call: at, Return: at + 5e5,
			Data: history.Payload(history.ToolRequest, "", ""),
		}
		log.Add(&op)
		op.ID++
		op.Kind = history.ToolRequest
		op.Phase = history.Background
		op.Return += 5e6 * int64(btoi(faultStart <= at && at < faultEnd))
		log.Add(&op)
	}
	if err := rec.End(); err != nil {
		t.Fatal(err)
	}
	d, err := Run(fstest.MapFS{run.SpoolFile: {Data: spool.Bytes()}}, Options{})
	if err != nil || len(d.Slow) != 1 {
		t.Errorf("%s, %v; want one slowdown", d.Text, err)
	}
}

// The summaries are kept if they have many errors, or if too few round trips were measured.
func TestMeasuredRequestLatenciesReplaceLoadGeneratorsAverages(t *testing.T) {
	var spool bytes.Buffer
	rec := history.NewRecorder(&spool)
	log := rec.Log()
	for at := range int64(30) { // only the first of the three operations is a timed request
		for i, op := range []history.Op{
			{Kind: history.ToolRequest, Phase: history.Background},
			{Kind: history.ToolRequest},
			{Kind: history.IntervalMean, Phase: history.Background},
		} {
			op.ID = 3*at + int64(i) + 1
			op.Outcome = history.OK
			op.Data = history.Payload(history.ToolRequest, "", "")
			op.Due, op.Call, op.Return = at, at, at+1
			log.Add(&op)
		}
	}
	if err := rec.End(); err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{run.SpoolFile: {Data: spool.Bytes()}}
	for _, tt := range []struct {
		name      string
		kind      history.Kind
		summaries int // number of summary operations, of which the first failed
		load      run.Span
		want      int // number of timed requests; 0 if the summaries are kept
	}{
		{"just enough requests", history.IntervalMean, 21, run.Span{Start: 5, End: 24}, 20},
		{"too few requests", history.IntervalMean, 21, run.Span{Start: 5, End: 23}, 0},
		{"5 % of the summaries failed", history.IntervalMean, 20, run.Span{Start: 5, End: 24}, 0},
		{"the history has single operations", history.Get, 21, run.Span{Start: 5, End: 24}, 0},
	} {
		ops := slices.Repeat([]history.Op{{Kind: tt.kind, Outcome: history.OK}}, tt.summaries)
		ops[0].Outcome = history.Fail
		timed := readTimedRoundTrips(files, tableWithOps(t, ops...), tt.load)
		measured := 0
		if timed != nil {
			for op := range timed.All() {
				measured += btoi(op.Phase == "")
			}
			timed.Close()
		}
		assertEqual(t, tt.name, measured, tt.want)
	}
}
