package kvserver

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

type unwritableLog struct{ raft.LogStore }

func (unwritableLog) StoreLogs([]*raft.Log) error { return errors.New("disk error") }

func TestNodeStartsAfterAnInterruptedBootstrap(t *testing.T) {
	t.Parallel()
	for _, log := range []string{"wal", "bolt"} {
		t.Run(log, func(t *testing.T) {
			configs := newTestConfigs(t, 1, func(c *Config) { c.Log, c.SegmentBytes = log, 1<<20 })
			s, err := openStorage(configs[0], hclog.NewNullLogger(), nil,
				func(l raft.LogStore) raft.LogStore { return unwritableLog{l} })
			if err != nil {
				t.Fatal(err)
			}
			conf := raft.DefaultConfig()
			conf.LocalID = "n1"
			peers := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}
			err = raft.BootstrapCluster(conf, s.logs, s.stable, s.snaps, nil, peers)
			if hasState, _ := raft.HasExistingState(s.logs, s.stable, s.snaps); err == nil || !hasState {
				t.Fatalf("the bootstrap did not fail halfway: %v", err)
			}
			if err := s.close(); err != nil {
				t.Fatal(err)
			}

			k := &testCluster{tb: t, configs: configs, nodes: make([]*testNode, 1)}
			k.startAll(nil)
			k.dial(k.waitForLeader()).mustReply("OK", "SET", "k", "v")
		})
	}
}
