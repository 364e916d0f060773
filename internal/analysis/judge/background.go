package judge

import (
	"context"
	"errors"
	"io/fs"

	"brownout/internal/history"
)

// ForEachBackgroundOp calls visit for each operation of a run's watchers, lease holders and consumers, and for each
// latency that the run's checker derives, such as delivery. visit must not retain the operation.
func ForEachBackgroundOp(ctx context.Context, fsys fs.FS, visit func(*history.Op)) error {
	rec := &record{fsys: fsys, measuredOps: &history.Table{}, backgroundOps: &history.Table{}}
	err := rec.read()
	if err == nil {
		_, err = rec.runChecks(ctx, Options{})
	}
	for o := range rec.backgroundOps.All() {
		visit(o)
	}
	if rec.checker != nil {
		rec.checker.Close()
	}
	return errors.Join(err, rec.measuredOps.Close(), rec.backgroundOps.Close())
}
