package kvserver

import "context"

// boundLog keeps the log from outgrowing the state. The library counts entries, of
// which each holds up to a whole batch of commands. So a snapshot is also made when
// the log behind the last one has more bytes than that snapshot, and more than
// Config.SnapshotBytes; and no more than this is kept in front of a snapshot: for a
// follower that needs more, the snapshot is the shorter way.
func (g *group) boundLog(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.store.logs.Grown:
		}
		if err := g.shortenLog(ctx); err != nil && ctx.Err() == nil {
			g.log.Warn("compact log", "error", err) // the next growth is the next attempt
		}
	}
}

func (g *group) shortenLog(ctx context.Context) error {
	index, limit, err := g.newestSnapshot()
	if err != nil {
		return err
	}
	if g.store.logs.BytesAfter(index) > limit {
		if err := g.snapshot(ctx); err != nil {
			return err
		}
		if index, limit, err = g.newestSnapshot(); err != nil {
			return err
		}
	}
	first, err := g.store.logs.FirstIndex()
	if to := min(index, g.store.logs.IndexWithin(limit)); err == nil && first != 0 && first <= to {
		return g.store.logs.DeleteRange(first, to)
	}
	return err
}

// newestSnapshot returns its last entry, and how many bytes of log are not too many beside it.
func (g *group) newestSnapshot() (index, limit uint64, err error) {
	limit = uint64(g.c.SnapshotBytes)
	all, err := g.store.snaps.List()
	if err != nil || len(all) == 0 {
		return 0, limit, err
	}
	return all[0].Index, max(limit, uint64(all[0].Size)), nil
}
