package wire

import (
	"slices"
	"testing"
	"time"
)

// departureTimes pushes one frame of 1000 bytes for each filter mask at time 0, calls change, and returns the times at
// which the frames leave, in milliseconds.
func departureTimes(e *Engine, masks []uint8, change func()) (due []int64) {
	for _, mask := range masks {
		e.PushMatched(0, 1, mask, e.Alloc(virtioHeaderLen+1000), 0)
	}
	change()
	for f, ok := e.Pop(time.Minute); ok; f, ok = e.Pop(time.Minute) {
		due = append(due, f.Due.Round(time.Millisecond).Milliseconds())
	}
	return due
}

func TestFramesMatchingDifferentFiltersShareOneRateLimitQueue(t *testing.T) {
	e := New(1, 1<<20)
	e.Set(0, 1, Impairment{RateBitsPerSec: 8e6}, 0)
	e.SetStage(0, 1, 1, Impairment{Delay: 10 * time.Millisecond}, 0)
	e.SetStage(0, 1, 2, Impairment{Loss: 1}, 0)
	e.SetStage(0, 1, MaxFilters, Impairment{Delay: 100 * time.Millisecond}, 0)
	got := departureTimes(e, []uint8{0x01, 0, 0x81, 0x03, 0x80}, func() {})
	if want := []int64{2, 11, 105, 113}; !slices.Equal(got, want) {
		t.Errorf("frames leave at %v ms, want %v", got, want)
	}
}

func TestFramesQueuedAtNearZeroRateLeaveWhenRateRecovers(t *testing.T) {
	e := New(1, 1<<20)
	e.Set(0, 1, Impairment{RateBitsPerSec: 1}, 0)
	got := departureTimes(e, []uint8{0, 0}, func() { e.Set(0, 1, Impairment{RateBitsPerSec: 8e6}, 3*time.Second) })
	if want := []int64{3001, 3002}; !slices.Equal(got, want) {
		t.Errorf("frames leave at %v ms, want %v", got, want)
	}
}
