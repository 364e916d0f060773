package kvserver

import (
	"testing"
	"time"
)

func TestWindowOverlapsMessagesOnlyOnALongLink(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		latency, linkDelay time.Duration
		oldestAge          time.Duration // when the newest message was sent
		want               time.Duration
	}{
		"long link: the window is spread evenly": {latency: 160 * ms, linkDelay: 159 * ms, want: 10 * ms},
		"long link and a disk":                   {latency: 60 * ms, linkDelay: 50 * ms, want: 20 * ms},
		"a disk that is as slow as the link":     {latency: 100 * ms, linkDelay: 50 * ms, want: 400 * ms},
		"slow disk, or little bandwidth":         {latency: 40 * ms, linkDelay: ms, want: 160 * ms},
		"a busy CPU, not a link":                 {latency: 3 * ms, linkDelay: 3 * ms, want: 12 * ms},
		"short link":                             {latency: 4 * ms, linkDelay: 4 * ms, want: ms},
		"fast link and a fast disk":              {latency: ms, want: 8 * ms},
		"answers are overdue":                    {latency: ms, oldestAge: 101 * ms, want: 50 * ms},
		"a full round trip is not overdue":       {latency: 160 * ms, linkDelay: 160 * ms, oldestAge: 150 * ms, want: 10 * ms},
	} {
		now := time.Now()
		w := window{limit: 16}
		for range w.latencies {
			w.recordSend(now)
			w.recordOutcome(now, now.Add(tt.latency), true)
		}
		w.recordSend(now.Add(-tt.oldestAge))
		w.recordSend(now)

		if got := w.waitTime(now.Add(time.Microsecond), tt.linkDelay); got != tt.want-time.Microsecond {
			t.Errorf("%s: the next message waits %v, want %v less 1µs", name, got, tt.want)
		}
	}
}

func TestWindowLatencyIgnoresFailuresAndAShortStall(t *testing.T) {
	now := time.Now()
	w := window{limit: 1}
	record := func(latency time.Duration, isAnswered bool) {
		w.recordSend(now)
		if !w.isFull() || w.isEmpty() {
			t.Fatal("a window of one is not full with one message")
		}
		w.recordOutcome(now, now.Add(latency), isAnswered)
	}

	for _, latency := range []time.Duration{9, 9, 9, 1, 2, 3, 1000, 1000} {
		record(latency, true)
		record(time.Hour, false)
	}
	if got := w.typicalLatency(); got != 3 || !w.isEmpty() || w.isFull() {
		t.Errorf("the typical latency is %v with %d messages in flight, want 3ns with none", got, len(w.sentAt))
	}
}
