package kvserver

import (
	"fmt"
	"strings"
	"testing"
)

// TestRaftLogIsCompactedWhenItExceedsByteLimit checks that a few large entries trigger a snapshot and are then deleted,
// including entries that were already in the log when the process started.
func TestRaftLogIsCompactedWhenItExceedsByteLimit(t *testing.T) {
	for _, log := range []string{"wal", "bolt", "memory"} {
		t.Run("log "+log, func(t *testing.T) {
			t.Parallel()
			const limit = 100 << 10
			k := startCluster(t, 1, func(c *Config) { c.Log, c.SnapshotBytes = log, limit }, nil)
			write := func(round string) {
				c := k.dial(0)
				for i := range 30 {
					c.mustReply("OK", "SET", "k", fmt.Sprint(round, i, strings.Repeat("x", 10<<10)))
				}
			}
			bounded := func() bool {
				g := k.nodes[0].srv.groups[0]
				first, err := g.store.logs.FirstIndex()
				return err == nil && first > 5 && g.store.logs.BytesAfter(first-1) < 2*limit
			}
			write("a")
			eventually(t, "log of few bytes", bounded)
			if log == "memory" {
				return
			}
			k.stop(0)
			k.start(0, nil)
			k.waitForLeader()
			if size := k.nodes[0].srv.groups[0].store.logs.BytesAfter(0); size == 0 {
				t.Error("the size of the log is not known after a restart")
			}
			write("b")
			eventually(t, "log of few bytes after a restart", bounded)
		})
	}
}
