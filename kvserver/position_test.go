package kvserver

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestPositionIsTheLastEntryThatTheStateMachineApplied(t *testing.T) {
	f := newFSM(Config{})
	f.ApplyBatch([]*raft.Log{{Index: 6, Type: raft.LogConfiguration}, {Index: 7, Type: raft.LogConfiguration}})
	if got := f.position.Load(); got != 7 {
		t.Errorf("position %d, want 7", got)
	}
}
