package kvserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Storage is the response to GET /storage. Its numbers are sums over the shards.
type Storage struct {
	SnapshotIndex uint64 `json:"snapshot_index"` // index of the newest snapshot's last entry
	FirstIndex    uint64 `json:"first_index"`    // index of the oldest entry in the log
	FileBytes     uint64 `json:"file_bytes"`     // size of the log's file; only with log "bolt"
	FileInode     uint64 `json:"file_inode"`     // changes when the file is rewritten; only with log "bolt"
}

func (s *server) handleStorage(context.Context, json.RawMessage) (any, error) {
	var out Storage
	for _, g := range s.groups {
		snapshot, _, err := g.newestSnapshot()
		if err != nil {
			return nil, err
		}
		first, err := g.store.logs.FirstIndex()
		if err != nil {
			return nil, err
		}
		out.SnapshotIndex += snapshot
		out.FirstIndex += first
		if g.store.file == nil {
			continue
		}
		info, err := g.store.file.Stat()
		if err != nil {
			return nil, err
		}
		out.FileBytes, out.FileInode = out.FileBytes+uint64(info.Size()), out.FileInode+inode(info)
	}
	return out, nil
}

// actionForAllShards returns an admin action that runs op on each shard in turn.
func (s *server) actionForAllShards(op func(*group, context.Context) error) adminAction {
	return func(ctx context.Context, _ json.RawMessage) (any, error) {
		var errs []error
		for _, g := range s.groups {
			errs = append(errs, op(g, ctx))
		}
		return okReply, errors.Join(errs...)
	}
}

// takeSnapshot takes a snapshot if the log has new entries. raft refuses one between the commit of a membership change
// and its application, so that refusal is retried.
func (g *group) takeSnapshot(ctx context.Context) error {
	const retryInterval, maxAttempts = 10 * time.Millisecond, 500

	for attempt := 1; ; attempt++ {
		err := awaitFuture(ctx, g.raft.Snapshot())
		if err == nil || errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return nil
		}
		awaitsMembership := strings.HasPrefix(err.Error(), "cannot take snapshot now") // raft has no value for it
		if !awaitsMembership || attempt == maxAttempts {
			return err
		}

		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return err
		}
	}
}

// compact takes a snapshot and deletes the log entries before the snapshot's last entry, regardless of
// Config.TrailingLogs.
func (g *group) compact(ctx context.Context) error {
	if err := g.takeSnapshot(ctx); err != nil {
		return err
	}
	index, _, err := g.newestSnapshot()
	if err != nil {
		return err
	}
	first, err := g.store.logs.FirstIndex()
	if err != nil || first == 0 || first >= index {
		return err
	}
	g.log.Info("compacting the log", "from", first, "to", index-1)
	return g.store.logs.DeleteRange(first, index-1)
}

// defragment rewrites the log's file without its free pages. The log is blocked meanwhile.
func (g *group) defragment(context.Context) error {
	if g.store.file == nil {
		return fmt.Errorf("%w: only log bolt has free pages to release, and this node has log %s",
			errors.ErrUnsupported, g.cfg.Log)
	}
	g.log.Info("defragmenting the log")
	if err := g.store.file.Defragment(); err != nil {
		return err
	}
	g.log.Info("finished defragmenting the log")
	return nil
}
