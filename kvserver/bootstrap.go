package kvserver

import (
	"fmt"

	"github.com/hashicorp/raft"
)

// bootstrap sets g.isFirstStart. At the first start of a founding member, it stores the cluster's initial membership.
func (g *group) bootstrap(conf *raft.Config, peers raft.Configuration) error {
	// The library stores term 1 and then the membership. After a crash in between, it would take that term for a
	// finished bootstrap. No election is held in term 1, so hide it, and let the log and the snapshots decide.
	var votes raft.StableStore = g.store.stable
	if term, err := votes.GetUint64([]byte("CurrentTerm")); err == nil && term == 1 {
		votes = raft.NewInmemStore()
	}

	hasState, err := raft.HasExistingState(g.store.logs, votes, g.store.snaps)
	if err != nil {
		return fmt.Errorf("check for existing state: %w", err)
	}
	g.isFirstStart = !hasState
	if hasState || g.cfg.Join {
		return nil
	}
	return raft.BootstrapCluster(conf, g.store.logs, votes, g.store.snaps, g.trans, peers)
}
