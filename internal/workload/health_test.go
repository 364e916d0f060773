package workload

import (
	"testing"
	"time"
)

func TestStoreIsHealthyOnlyAfterConsecutiveSuccessfulRequests(t *testing.T) {
	for _, tt := range []struct {
		name     string
		requests string // one letter each: w and r are successful writes and reads, f fails, h hangs
		every    time.Duration
		want     Health
	}{
		{"no request", "", time.Second, Health{}},
		{"enough consecutive successful writes", "wwrwwwwww", time.Millisecond, Health{Served: true, Stable: true}},
		{"too few writes", "wrrrrrrrrrrr", time.Millisecond, Health{Served: true}},
		{"few requests that all succeed over a long time", "wrw", 300 * time.Millisecond, Health{Served: true, Stable: true}},
		{"one shard hangs", "wwhwwwwwwwwwwww", time.Millisecond, Health{Served: true}},
		{"one shard fails", "wwwfwwwwfwwwfww", time.Millisecond, Health{Served: true}},
		{"failures followed by enough successful writes", "hffwwwwwwww", time.Millisecond, Health{Served: true, Stable: true}},
		{"reads succeed and other requests fail", "rfrfr", time.Millisecond, Health{}},
		{"only reads, which all succeed", "rrr", 300 * time.Millisecond, Health{Served: true, Stable: true}},
		{"all requests fail", "ffff", time.Second, Health{}},
	} {
		var s successStreak
		const since = time.Second
		earlier := s.begin(since/2, true)
		s.healthSince(since, since)
		s.end(earlier, since/2, true, true)
		now := since
		for _, r := range tt.requests {
			now += tt.every
			if number := s.begin(now, r != 'r'); r != 'h' {
				s.end(number, now, r != 'r', r != 'f')
			}
		}
		if got := s.healthSince(since, now); got != tt.want {
			t.Errorf("%s: %+v", tt.name, got)
		}
	}
}
