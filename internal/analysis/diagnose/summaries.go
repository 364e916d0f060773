package diagnose

import (
	"io/fs"

	"brownout/internal/history"
	"brownout/internal/run"
)

// readTimedRoundTrips returns the requests that were timed on the clients' link while a load tool ran. They replace the
// tool's interval summaries, which hide most changes in latency. It returns nil if there are too few, or if the
// summaries contain errors, which the link does not show. The caller must close the table.
func readTimedRoundTrips(fsys fs.FS, summaries *history.Table, load run.Span) *history.Table {
	failed := 0
	for op := range summaries.All() {
		if op.Kind != history.IntervalMean {
			return nil
		}
		failed += btoi(op.Outcome != history.OK)
	}
	if 20*failed >= summaries.Len() {
		return nil
	}
	table := &history.Table{}
	_, err := history.Scan(fsys, func(op *history.Op) {
		if op.Kind == history.ToolRequest && op.Phase == history.Background && load.Start <= op.Due &&
			op.Due <= load.End {
			measured := *op
			measured.Phase = ""
			table.Add(&measured)
		}
	}, run.HistoryFile, run.SpoolFile)
	if err != nil || table.Len() < minQuantileOps {
		_ = table.Close() // the table is discarded, so a close error does not matter
		return nil
	}
	return table
}
