package kvserver

import "context"

// limitLogSize keeps the log from outgrowing the state, until ctx ends. The Raft library counts only entries, and one
// entry can hold a whole batch of commands. So a snapshot is also taken when the log after the last snapshot has more
// bytes than both that snapshot and Config.SnapshotBytes. Entries that a snapshot covers are kept only up to the same
// limit, because a follower that needs more catches up faster from the snapshot.
func (g *group) limitLogSize(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.store.logs.SizeCheckCh:
		}
		if err := g.compactIfTooLarge(ctx); err != nil && ctx.Err() == nil {
			g.log.Warn("compact log", "error", err) // compaction is tried again when the log next grows
		}
	}
}

func (g *group) compactIfTooLarge(ctx context.Context) error {
	index, limit, err := g.newestSnapshot()
	if err != nil {
		return err
	}
	if g.store.logs.BytesAfter(index) > limit {
		if err := g.takeSnapshot(ctx); err != nil {
			return err
		}
		if index, limit, err = g.newestSnapshot(); err != nil {
			return err
		}
	}
	first, err := g.store.logs.FirstIndex()
	if to := min(index, g.store.logs.CompactionIndex(limit)); err == nil && first != 0 && first <= to {
		return g.store.logs.DeleteRange(first, to)
	}
	return err
}

// newestSnapshot returns the index of the newest snapshot's last entry (0 if there is no snapshot), and the log size
// limit in bytes: the larger of the snapshot's size and Config.SnapshotBytes.
func (g *group) newestSnapshot() (index, limit uint64, err error) {
	limit = uint64(g.cfg.SnapshotBytes)
	all, err := g.store.snaps.List()
	if err != nil || len(all) == 0 {
		return 0, limit, err
	}
	return all[0].Index, max(limit, uint64(all[0].Size)), nil
}
