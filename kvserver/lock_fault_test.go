package kvserver

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// minLatency sends a command n times and returns the lowest latency.
func minLatency(c *testClient, n int, words ...string) time.Duration {
	fastest := time.Hour
	for range n {
		start := time.Now()
		c.do(words...)
		fastest = min(fastest, time.Since(start))
	}
	return fastest
}

func (tc *testCluster) setLockFault(r LockRequest) (status int, why string) {
	tc.tb.Helper()
	body, err := json.Marshal(r)
	if err != nil {
		tc.tb.Fatal(err)
	}
	var e struct{ Error string }
	status = tc.callAdmin(0, "POST", "/fault/lock", string(body), &e)
	return status, e.Error
}

// TestLockHoldFaultAddsRequestedLatency checks that no affected write or read is faster than the added hold time, and
// that commands are faster again after the fault ends.
func TestLockHoldFaultAddsRequestedLatency(t *testing.T) {
	t.Parallel()
	const add = 20 * time.Millisecond
	for _, mode := range lockModes {
		k := startCluster(t, 1, func(c *Config) { c.Log, c.Lock = "memory", mode }, nil)
		c := k.dial(0)
		c.mustReply("OK", "SET", "k", "v")
		for _, tt := range []struct {
			which       string
			busy        bool
			write, read bool // whether writes and reads are delayed
		}{{"apply", false, true, false}, {"apply", true, true, false}, {"read", false, false, true}, {"both", false, true, true}} {
			t.Run(fmt.Sprint(mode, " ", tt.which, " ", tt.busy), func(t *testing.T) {
				status, why := k.setLockFault(LockRequest{Holds: []LockHold{{AddNS: int64(add), Which: tt.which, Share: 100, Busy: tt.busy}}})
				if tt.read && mode == lockModeLockFree {
					if status != 409 || !strings.Contains(why, "readers hold no lock") {
						t.Errorf("status %d, %s", status, why)
					}
					return
				}
				if status != 200 {
					t.Fatal(status, why)
				}
				hold := k.nodes[0].srv.lockTimings.applyHold.summary().Count
				wantHeld := func(held bool, words ...string) {
					t.Helper()
					if !held {
						eventually(t, words[0]+" without a hold",
							func() bool { return minLatency(c, 3, words...) < add })
					} else if got := minLatency(c, 3, words...); got < add {
						t.Errorf("%s took only %v", words[0], got)
					}
				}
				wantHeld(tt.write, "SET", "k", "v")
				wantHeld(tt.read, "GET", "k")
				var m Metrics
				k.callAdmin(0, "GET", "/metrics", "", &m)
				if m.Locks.Mode != mode || m.Locks.ApplyHold.Count < hold+3 || (tt.write &&
					m.Locks.ApplyHold.MaxNS < int64(add)) || (tt.read && m.Locks.ReadHold.MaxNS < int64(add)) {
					t.Errorf("%+v", m.Locks)
				}
				if status, why := k.setLockFault(LockRequest{}); status != 200 {
					t.Fatal(status, why)
				}
				wantHeld(false, "SET", "k", "v")
			})
		}
	}
}

// TestLockFaultProlongsTheRequestedPercentageOfCriticalSections checks that the fault lengthens exactly the requested
// share of critical sections.
func TestLockFaultProlongsTheRequestedPercentageOfCriticalSections(t *testing.T) {
	for _, share := range []float64{1, 10, 33, 50, 100} {
		h := activeLockHold{LockHold: LockHold{Which: "read", Share: share}}
		n := 0
		for range 1000 {
			if h.shouldExtend(true) {
				t.Error("a turn of applying is to be held")
			}
			if h.shouldExtend(false) {
				n++
			}
		}
		if n != int(share*10) {
			t.Errorf("%v %% of 1000 are %d", share, n)
		}
	}
}

// TestLockMetricsIncludeEveryReadDuringLockFault checks that every critical section is timed while a hold fault is
// active, so that a few requests are enough to show the fraction that is extended.
func TestLockMetricsIncludeEveryReadDuringLockFault(t *testing.T) {
	const n, add = 10, 5 * time.Millisecond
	l := newLocks(Config{Lock: lockModeRW})
	l.faults.set(LockRequest{Holds: []LockHold{{AddNS: int64(add), Which: "read", Share: 50}}}, nil)
	defer l.faults.close()
	for range n {
		section := l.beginRead(false)
		l.end(&section)
	}
	got := l.timings.readHold.summary()
	if got.Count != n || time.Duration(got.SumNS) < n/2*add {
		t.Errorf("%d turns held for %v, want %d and %v at least", got.Count, time.Duration(got.SumNS), n, n/2*add)
	}
}

// TestLockConvoyDelaysWrites checks that a write that arrives during a convoy waits for its tasks, and that the server
// counts the wait.
func TestLockConvoyDelaysWrites(t *testing.T) {
	const hold, others = 10 * time.Millisecond, 3
	for _, mode := range lockModes {
		t.Run(mode, func(t *testing.T) {
			k := startCluster(t, 1, func(c *Config) {
				if c.Log, c.Lock = "memory", mode; mode == lockModeSharded {
					c.LockShards = 2
				}
			}, nil)
			c := k.dial(0)
			if status, why := k.setLockFault(LockRequest{Convoys: []LockConvoy{{HoldNS: int64(hold), PeriodNS: int64(100 * time.Millisecond), Contenders: others}}}); status != 200 {
				t.Fatal(status, why)
			}
			want := (1 + others) * hold / 2
			if mode == lockModeSharded {
				want /= 2
			}
			// The convoy's tasks queue only at the first of the two locks, and reach the second lock one at a time.
			// Keys map to locks at random, so the write has enough keys to be sure to need the first lock.
			write := []string{"MSET"}
			for i := range 32 {
				write = append(write, fmt.Sprint("k", i), "v")
			}
			worst := time.Duration(0)
			eventually(t, "long wait", func() bool {
				start := time.Now()
				c.mustReply("OK", write...)
				worst = max(worst, time.Since(start))
				return worst >= want && time.Duration(k.nodes[0].srv.lockTimings.applyWait.summary().MaxNS) >= want
			})
			if status, why := k.setLockFault(LockRequest{}); status != 200 {
				t.Fatal(status, why)
			}
			eventually(t, "period without a convoy", func() bool {
				before := k.nodes[0].srv.lockTimings.applyWait.summary()
				for began := time.Now(); time.Since(began) < 100*time.Millisecond; {
					c.mustReply("OK", write...)
				}
				return k.nodes[0].srv.lockTimings.applyWait.summary().SumNS-before.SumNS < int64(hold)
			})
		})
	}
}

func TestInvalidLockFaultRequestsAreRejected(t *testing.T) {
	k := startCluster(t, 1, func(c *Config) { c.Log = "memory" }, nil)
	ms := int64(time.Millisecond)
	for _, tt := range []struct {
		r    LockRequest
		want string
	}{
		{LockRequest{Holds: []LockHold{{AddNS: 0, Which: "apply", Share: 100}}}, "add_ns"},
		{LockRequest{Holds: []LockHold{{AddNS: 1 << 50, Which: "apply", Share: 100}}}, "add_ns"},
		{LockRequest{Holds: []LockHold{{AddNS: ms, Which: "all", Share: 100}}}, "not one of apply, read, both"},
		{LockRequest{Holds: []LockHold{{AddNS: ms, Which: "read", Share: 0}}}, "share"},
		{LockRequest{Convoys: []LockConvoy{{HoldNS: ms}}}, "period_ns"},
		{LockRequest{Convoys: []LockConvoy{{HoldNS: ms, PeriodNS: 10 * ms, Contenders: -1}}}, "contenders"},
		{LockRequest{Convoys: []LockConvoy{{HoldNS: 5 * ms, PeriodNS: 10 * ms, Contenders: 1}}}, "more than 90 %"},
	} {
		if status, why := k.setLockFault(tt.r); status != 400 || !strings.Contains(why, tt.want) {
			t.Errorf("%+v: %d, %s; want 400 and %q", tt.r, status, why, tt.want)
		}
	}
}
