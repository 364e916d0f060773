package beat

import (
	"testing"
	"time"
)

func TestTickersFireAtMultiplesOfThePeriod(t *testing.T) {
	const period = 30 * time.Millisecond
	first := New(period, 0)
	defer first.Stop()
	time.Sleep(3 * time.Millisecond) // a time.Ticker would keep this offset from the first ticker
	second := New(period, 0)
	defer second.Stop()
	for _, k := range []*Ticker{first, second, first, second} {
		due := <-k.C
		if d := time.Since(due); d < 0 {
			t.Errorf("%v early", -d)
		}
		if at := due.Sub(epoch); at%period != 0 {
			t.Errorf("due at %v, which is no multiple of %v", at, period)
		}
	}
}

func TestSharedTimerIsClosedAfterLastTickerStops(t *testing.T) {
	for range 20 { // some tickers start while dispatchTicks is about to return
		k := New(time.Millisecond, 0)
		<-k.C
		k.Stop()
	}
	for until := time.Now().Add(5 * time.Second); ; time.Sleep(time.Millisecond) {
		mu.Lock()
		ended := sharedAlarm == nil
		mu.Unlock()
		if ended {
			return
		}
		if time.Now().After(until) {
			t.Fatal("the alarm is still on")
		}
	}
}

func TestTickerDropsTicksForSlowReceiver(t *testing.T) {
	k := New(5*time.Millisecond, 0)
	defer k.Stop()
	time.Sleep(40 * time.Millisecond)
	resumed := time.Now()
	for range 3 { // one tick is buffered, one may be in flight, and one may be overdue
		<-k.C
	}
	if due := <-k.C; due.Before(resumed) {
		t.Errorf("a tick from %v before the reader resumed was kept", resumed.Sub(due))
	}
}

// The test also checks that Late reports a delay only after the ticker has fired.
func TestTickerFiresAtTheRequestedOffsetWithinEachPeriod(t *testing.T) {
	k := New(20*time.Millisecond, 25*time.Millisecond)
	defer k.Stop()
	idle := New(time.Hour, 0)
	defer idle.Stop()
	if _, ok := idle.Late(); ok {
		t.Error("late before it went off")
	}
	for range 3 {
		if at := (<-k.C).Sub(epoch) % (20 * time.Millisecond); at != 5*time.Millisecond {
			t.Errorf("due %v after a multiple of 20ms, want 5ms", at)
		}
	}
	if d, ok := k.Late(); !ok || d < 0 {
		t.Errorf("late by %v, %v", d, ok)
	}
}

// TestTickerKeepsFiring checks that no wake-up is lost, whether the alarm fires before or during the wait for it.
func TestTickerKeepsFiring(t *testing.T) {
	k := New(50*time.Microsecond, 0)
	defer k.Stop()
	for i := range 5000 {
		select {
		case <-k.C:
		case <-time.After(10 * time.Second):
			t.Fatalf("no tick after %d", i)
		}
		if i%100 == 0 {
			New(time.Millisecond, 0).Stop()
		}
	}
}
