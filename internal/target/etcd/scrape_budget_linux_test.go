package etcd

import (
	"testing"
	"time"

	"brownout/internal/sys/cgroup"
)

func TestScrapesSpareANodeWithATightCPUQuota(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name                 string
		quota, elapsed, used time.Duration
		want                 bool
	}{
		{"no quota", -1, 1000 * ms, 2000 * ms, true},
		{"under 2% of the quota", 36 * ms, 1000 * ms, 0, true},
		{"over 2% of the quota", 34 * ms, 1000 * ms, 0, false},
		{"21 ms of headroom", 50 * ms, 1000 * ms, 290 * ms, true},
		{"less headroom", 50 * ms, 1000 * ms, 291 * ms, false},
		{"no headroom for 10 s", 50 * ms, 10000 * ms, 5000 * ms, true},
		{"no headroom for less", 50 * ms, 9999 * ms, 5000 * ms, false},
	} {
		if got := canAffordScrape(cgroup.Quota{Quota: tt.quota, Period: 100 * ms}, tt.elapsed, tt.used); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
