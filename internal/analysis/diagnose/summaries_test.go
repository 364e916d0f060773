package diagnose

import (
	"bytes"
	"testing"
	"testing/fstest"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestTimedRequestsRevealSlowdownThatLoadToolAveragesHide(t *testing.T) {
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
