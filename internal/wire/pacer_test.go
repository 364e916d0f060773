package wire

import (
	"testing"
	"time"
)

const us = time.Microsecond

func TestLoopSpinsOnlyShortlyBeforeAFrameIsDue(t *testing.T) {
	for _, tt := range []struct {
		name          string
		pacer         pacer
		due, minDelay time.Duration
		want          pause
	}{
		{"no frame in flight", pacer{}, 0, 0, pause{}},
		{"too short for a sleep", pacer{}, 9 * us, 0, pause{until: 9 * us, spin: true}},
		{"long enough for a sleep", pacer{}, 11 * us, 0, pause{until: 11 * us}},
		{"a late timer", pacer{earlyWake: 30 * us, spinBudget: ms}, 100 * us, 0, pause{until: 70 * us}},
		{"after an early wakeup", pacer{earlyWake: 30 * us, spinBudget: ms}, 25 * us, 0, pause{until: 10 * us, spin: true}},
		{"no budget for spinning", pacer{earlyWake: 30 * us}, 25 * us, 0, pause{until: 25 * us}},
		{"traffic with long delays", pacer{readSinceSleep: true}, 3 * ms, 3 * ms, pause{until: ms, ignoreTAP: true}},
		{"traffic with a short delay", pacer{readSinceSleep: true}, 3 * ms, 2 * ms, pause{until: 3 * ms}},
	} {
		if got := tt.pacer.nextPause(0, tt.due, tt.minDelay); got != tt.want {
			t.Errorf("%s: pause = %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestWakeupsAreCoalescedOnlyWhileHeavyTrafficGainsFromIt(t *testing.T) {
	for _, tt := range []struct {
		name            string
		gap             time.Duration // between the first 400 frames
		framesPerWakeup int
		want            int // coalesced wakeups
	}{
		{"7900 frames a second", 126 * us, 6, 0},
		{"8100 frames a second, then 20 000", 124 * us, 2, 5001},
		{"the rate rises by 29 %", 43 * us, 3, 5001},
		{"the rate rises by 20 %", 40 * us, 3, 26},
		{"a steady 70 000 frames a second", 14 * us, 7, 5001},
		{"a steady 50 000 frames a second", 20 * us, 5, 7},
		{"one slow connection", 124 * us, 1, 6},
		{"one fast connection", 10 * us, 1, 3},
	} {
		var p pacer
		var now time.Duration
		for range 400 {
			now += tt.gap
			p.recordWakeup(now)
			p.recordFrame(now)
		}

		got := 0
		for ; got < 10_000 && p.nextPause(now, 0, 0) == (pause{until: now + 100*us, ignoreTAP: true}); got++ {
			now += 100 * us
			p.recordWakeup(now)
			for range tt.framesPerWakeup {
				p.recordFrame(now)
			}
		}
		if got != tt.want {
			t.Errorf("%s: %d coalesced wakeups, want %d", tt.name, got, tt.want)
		}
	}
}
