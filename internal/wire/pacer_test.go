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

func TestWakeupsAreCoalescedOnlyUnderHeavyTraffic(t *testing.T) {
	for _, tt := range []struct {
		name            string
		gap             time.Duration // between the first 400 frames
		framesPerWakeup int
		want            int // coalesced wakeups, at most 100
	}{
		{"38 000 frames a second", 26 * us, 6, 0},
		{"42 000 frames a second", 24 * us, 6, 100},
		{"too few frames for each wakeup", 24 * us, 5, 7},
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
		for ; got < 100 && p.nextPause(now, 0, 0) == (pause{until: now + 100*us, ignoreTAP: true}); got++ {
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
