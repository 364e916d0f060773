package kvserver

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"
)

func TestWallClockAppliesOffsetAndDriftUntilReset(t *testing.T) {
	synctest.Test(t, checkWallClockFaults)
}

func checkWallClockFaults(t *testing.T) {
	var c wallClock
	post := func(body string) error {
		_, err := c.handleClockFault(t.Context(), json.RawMessage(body))
		return err
	}
	at := time.Now()
	if got := c.timeAt(at); got != at {
		t.Errorf("a clock that nobody set shows %v at %v", got, at)
	}
	for _, bad := range []string{"x", `{"rate":-1}`, `{"rate":11}`, `{"offset_ns":9000000000000000000}`} {
		if post(bad) == nil {
			t.Errorf("%s was taken", bad)
		}
	}
	if err := post(`{"offset_ns":-5000000000}`); err != nil {
		t.Fatal(err)
	}
	if got := c.timeAt(at).Sub(at.Round(0)); got != -5*time.Second {
		t.Errorf("it is off by %v, want -5s", got)
	}
	if err := post(`{"rate":0.5}`); err != nil {
		t.Fatal(err)
	}
	since := c.skew.Load().driftStart
	if got := c.timeAt(since.Add(10*time.Second)).Sub(since.Round(0)) - 10*time.Second; got != 5*time.Second {
		t.Errorf("in 10s it gained %v, want 5s", got)
	}
	c.skew.Store(&clockSkew{driftStart: time.Now().Add(-10 * time.Second), driftRate: 0.5})
	if err := post(`{"rate":-0.5}`); err != nil {
		t.Fatal(err)
	}
	if got := c.skew.Load().offset; got != 5*time.Second {
		t.Errorf("what it had gained at another rate became %v, want 5s", got)
	}
	was := c.timeAt(at.Add(time.Hour)).Sub(at)
	for range 3 { // a fault whose intensity ramps up sets the drift rate repeatedly
		time.Sleep(time.Second)
		if err := post(`{"rate":-0.5}`); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.timeAt(at.Add(time.Hour)).Sub(at); got != was {
		t.Errorf("told the same again, it shows %v after an hour, before %v", got, was)
	}
	if err := post(`{}`); err != nil {
		t.Fatal(err)
	}
	if got := c.timeAt(at); got != at {
		t.Errorf("a clock that is right again shows %v at %v", got, at)
	}
}

// TestSettingClockBackExtendsReadLease checks that a lease expires on an unskewed clock, but outlasts its duration on a
// clock that is set back.
func TestSettingClockBackExtendsReadLease(t *testing.T) {
	f := &readConfirmer{cfg: Config{Lease: Duration(100 * time.Millisecond)}, peersNeeded: 1, clock: new(wallClock)}
	sent := time.Now()
	f.peers = []*peerState{{lastAcceptedSentAt: f.clock.timeAt(sent)}}
	later := sent.Add(time.Second)
	if f.hasLease(f.clock.timeAt(later)) {
		t.Error("a lease of 100ms held for a second")
	}
	f.clock.skew.Store(&clockSkew{driftStart: sent, offset: -10 * time.Second})
	if !f.hasLease(f.clock.timeAt(later)) {
		t.Error("a clock that was set back by 10s did not prolong the lease")
	}
}
