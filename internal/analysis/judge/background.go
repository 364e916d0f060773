package judge

import (
	"context"
	"errors"
	"io/fs"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
)

// ForEachBackgroundOp calls visit for each operation of a run's watchers, lease holders and consumers, and for each
// latency that the run's checker derives, such as delivery. visit must not retain the operation.
func ForEachBackgroundOp(ctx context.Context, fsys fs.FS, visit func(*history.Op)) error {
	rec := &record.Record{Fsys: fsys, MeasuredOps: &history.Table{}, BackgroundOps: &history.Table{}}
	err := readRecord(rec)
	if err == nil {
		_, _, err = runChecks(ctx, rec, Options{})
	}
	for o := range rec.BackgroundOps.All() {
		visit(o)
	}
	if rec.Checker != nil {
		rec.Checker.Close()
	}
	return errors.Join(err, rec.MeasuredOps.Close(), rec.BackgroundOps.Close())
}
