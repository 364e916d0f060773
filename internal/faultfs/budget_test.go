package faultfs

import (
	"syscall"
	"testing"
	"time"
)

func TestNodeAndEachProbeHaveTheirOwnQueue(t *testing.T) {
	for _, rules := range []Rules{{Limit: []Limit{{Op: All, Ops: 1}}}, Volume{IOPS: 1}.addTo(Rules{})} {
		e := mustNewEngine(t, rules, nil)
		for i, tt := range []struct {
			file string
			want time.Duration
		}{
			{".bo-probe-1+7", 0},
			{".bo-probe-1+7", time.Second},
			{".bo-probe-2+7", 0},
			{".bo-probe-3", 0},
			{".bo-probe-3", 0},
			{"wal", 0},
			{"db", time.Second},
		} {
			call := Call{Op: Write, File: tt.file, Own: isNodeFile(tt.file), exemptParts: exemptVolumeParts(tt.file)}
			if got := e.decide(call, 0).QueuedUntil; got != tt.want {
				t.Errorf("call %d on %s waits until %v, want %v", i, tt.file, got, tt.want)
			}
		}
	}
}

func TestLargeWriteWaitsForItsOwnBytes(t *testing.T) {
	e := mustNewEngine(t, Rules{Limit: []Limit{{Op: All, Bytes: 1000}}}, nil)
	large := Call{Op: Write, Bytes: 1000, Own: true}
	d := e.decide(large, 0)
	if d.QueuedUntil != 900*time.Millisecond || !d.Throttled {
		t.Errorf("the large write: %+v", d)
	}
	d.countPassed(large)

	if d := e.decide(Call{Op: Write, Bytes: 1, Own: true}, d.QueuedUntil); d.QueuedUntil != 901*time.Millisecond {
		t.Errorf("the small write: %+v", d)
	}
	if got := e.limitStats("")[0]; got.Arrived != 1001 || got.Passed != 1000 {
		t.Errorf("counters: %+v", got)
	}
}

func TestProbeSpendsNeitherTheNodesSpaceNorItsSuccesses(t *testing.T) {
	e := mustNewEngine(t, Rules{Full: []Full{{Free: 2}}, Error: []Error{{Op: Write, Errno: syscall.EIO, After: 2}}}, nil)
	for i, tt := range []struct{ isNode, succeeds bool }{
		{true, true}, {false, true}, {false, false}, {true, true}, {true, false},
	} {
		call := Call{Op: Write, Own: tt.isNode}
		if got := e.reserveSpaceFor(call, 1); got != tt.succeeds {
			t.Errorf("call %d gets space: %t", i, got)
		}
		if errno := e.decide(call, 0).Errno; (errno == 0) != tt.succeeds {
			t.Errorf("call %d: errno %d", i, errno)
		}
	}
}
