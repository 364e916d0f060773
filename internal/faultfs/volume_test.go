package faultfs

import (
	"testing"
	"time"
)

// The delays and limits of a fault apply in addition to the volume's own latency and IOPS limit.
func TestDiskFaultsApplyOnTopOfTheBaselineDiskSpeed(t *testing.T) {
	const ms = time.Millisecond
	v := Volume{Latency: 2 * ms, IOPS: 100}
	slow := Rules{Delay: map[Op][]Delay{All: {{Add: 5 * ms}}}}
	for _, tt := range []struct {
		name         string
		rules        Rules
		op           Op
		file         string
		delay, queue time.Duration // expected delay and queueing time of the second of two operations at time 0
		bound        bool
	}{
		{"no fault", Rules{}, Fsync, "wal", 2 * ms, 10 * ms, false},
		{"a read", Rules{}, Read, "wal", 2 * ms, 10 * ms, false},
		{"a write has no latency", Rules{}, Write, "wal", 0, 10 * ms, false},
		{"delays add up", slow, Fsync, "wal", 7 * ms, 10 * ms, false},
		{"fault with a lower IOPS limit than the volume", Rules{Limit: []Limit{{ID: 1, Op: All, Ops: 10}}}, Write, "wal", 0, 100 * ms, true},
		{"probe is not subject to the IOPS limit by default", slow, Fsync, ProbeFilePrefix + "-1", 7 * ms, 0, false},
		{"probe that opts in to the IOPS limit", Rules{}, Fsync, ProbeFilePrefix + "-1" + IOPS.Suffix(), 0, 10 * ms, false},
		{"probe that opts out of all volume limits", Rules{}, Fsync, ProbeFilePrefix + "-1" + Parts(0).Suffix(), 0, 0, false},
		{"file of the store cannot opt out of the limits", Rules{}, Fsync, "wal" + Parts(0).Suffix(), 2 * ms, 10 * ms, false},
	} {
		e := mustNewEngine(t, v.addTo(tt.rules), nil)
		call := Call{Op: tt.op, Own: isNodeFile(tt.file), exemptParts: exemptVolumeParts(tt.file)}
		e.decide(call, 0)
		if d := e.decide(call, 0); d.Delay != tt.delay || d.QueuedUntil != tt.queue || d.Throttled != tt.bound {
			t.Errorf("%s: %+v", tt.name, d)
		}
	}
}
