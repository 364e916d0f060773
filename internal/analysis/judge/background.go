package judge

import (
	"context"
	"errors"
	"io/fs"

	"brownout/internal/history"
)

// EachBackground calls visit for each operation of a run's watchers, lease holders and consumers, and for each latency
// that the run's checker derives, such as delivery. visit must not retain the operation.
func EachBackground(ctx context.Context, fsys fs.FS, take func(*history.Op)) error {
	rec := &record{fsys: fsys, table: &history.Table{}, beside: &history.Table{}}
	err := rec.read()
	if err == nil {
		_, err = rec.check(ctx, Options{})
	}
	for o := range rec.beside.All() {
		take(o)
	}
	if rec.checker != nil {
		rec.checker.Close()
	}
	return errors.Join(err, rec.table.Close(), rec.beside.Close())
}
