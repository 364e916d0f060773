package faultfs

import (
	"testing"
	"time"
)

func TestTotalOperationTimeIncludesOperationsStillInProgress(t *testing.T) {
	const ms = time.Millisecond
	var w stopwatch
	want := func(at, total time.Duration) {
		t.Helper()
		if got := w.total(at); got != total {
			t.Errorf("after %v it says %v, want %v", at, got, total)
		}
	}
	w.begin(10 * ms)
	want(15*ms, 5*ms)
	w.begin(20 * ms) // overlaps with the first operation
	want(30*ms, 30*ms)
	w.end(40 * ms)
	want(40*ms, 50*ms)
	w.end(50 * ms)
	want(1000*ms, 60*ms)
}

func TestStopwatchIsNotReadWithoutLockDuringAnUpdate(t *testing.T) {
	var w stopwatch
	w.begin(10)
	if got, ok := w.totalWithoutLock(15); got != 5 || !ok {
		t.Errorf("between updates: got %v, %v; want 5ns, true", got, ok)
	}
	w.version.Add(1) // the server was preempted in adjust
	if _, ok := w.totalWithoutLock(15); ok {
		t.Error("the total counts as valid during an update")
	}
}
