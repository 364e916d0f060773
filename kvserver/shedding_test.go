package kvserver

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A testDisk delays the appends of one node's log.
type testDisk struct {
	delay  atomic.Int64
	hangMu sync.RWMutex
}

// hang blocks appends until heal is called or the test ends.
func (d *testDisk) hang(t *testing.T) (heal func()) {
	d.hangMu.Lock()
	heal = sync.OnceFunc(d.hangMu.Unlock)
	t.Cleanup(heal)
	return heal
}

type delayedLog struct {
	raft.LogStore
	disk *testDisk
}

func (l delayedLog) StoreLogs(logs []*raft.Log) error {
	l.disk.hangMu.RLock()
	defer l.disk.hangMu.RUnlock()
	time.Sleep(time.Duration(l.disk.delay.Load()))
	return l.LogStore.StoreLogs(logs)
}

func TestWritesDroppedByLoadSheddingAreNotApplied(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		tune  func(*Config)
		close bool
		want  Defences
	}{
		"abandoned": {func(c *Config) { c.DropAbandoned = true }, true, Defences{Abandoned: 2}},
		"overdue":   {func(c *Config) { c.MaxQueueWait = Duration(time.Second) }, false, Defences{Overdue: 2}},
		"off":       {func(*Config) {}, true, Defences{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var disk testDisk
			k := startClusterWithStore(t, 1, func(c *Config) {
				c.Log, c.MaxBatch, c.Timeout = "memory", 1, Duration(testTimeout)
				tt.tune(c)
			}, nil, func(s raft.LogStore) raft.LogStore { return delayedLog{s, &disk} })
			s, c := k.nodes[0].srv, k.dial(0)
			heal := disk.hang(t)
			// Send three writes in one pipeline. The first is proposed, and the other two stay queued.
			c.conn.Write([]byte("SET a 1\r\nSET b 1\r\nSET c 1\r\n"))
			eventually(t, "write in flight", func() bool {
				return s.groups[0].writes.queueLength() == 2 || s.defenceCounts() != Defences{}
			})
			if tt.close {
				c.conn.(*net.TCPConn).CloseWrite()
			}
			eventually(t, "shed writes", func() bool { return s.defenceCounts() == tt.want })
			heal()
			shed := tt.want != Defences{}
			for i := range 3 {
				if got, err := c.readReply(); err != nil || isErrorReply(got, "UNAVAIL") != (shed && i > 0) {
					t.Errorf("reply %d = %s, %v", i, got, err)
				}
			}
			other := k.dial(0)
			other.mustReply("OK", "SET", "d", "1")
			other.mustReply(map[bool]string{true: "(integer) 1", false: "(integer) 3"}[shed], "EXISTS", "a", "b", "c")
		})
	}
}

// TestLoadSheddingRefusesOverdueReads also checks that a new read, and a read whose heartbeat is already in flight, are
// not refused.
func TestLoadSheddingRefusesOverdueReads(t *testing.T) {
	f := &readConfirmer{cfg: Config{MaxQueueWait: Duration(time.Second)}, sentSeq: 1}
	now := time.Now()
	var calls []*call
	// The three ages are those of a read whose heartbeat is in flight, a read that has waited too long, and a new read.
	for i, age := range []time.Duration{3 * time.Second, 2 * time.Second, 0} {
		c := &call{results: make([]result, 1)}
		calls = append(calls, c)
		f.waiting, f.waitingSeqs = append(f.waiting, pendingOp{call: c, generation: c.begin(1), queuedAt: now.Add(-age)}), append(f.waitingSeqs,
			uint64(i+1))
	}
	f.shed(now)
	for i, c := range calls {
		if refused := c.results[0].text == replyQueueWaitExceeded; refused != (i == 1) {
			t.Errorf("read %d: refused = %v", i, refused)
		}
	}
	if len(f.waiting) != 2 || f.waitingSeqs[1] != 3 {
		t.Errorf("the reads %v still wait, want 1 and 3", f.waitingSeqs)
	}
}
