package admin

import (
	"slices"
	"testing"
	"time"
)

func TestParseGCStatsReadsPausesFromAHeapProfile(t *testing.T) {
	const text = "heap profile: 1: 2 [3: 4] @ heap/1048576\n# runtime.MemStats\n# Alloc = 1\n# LastGC = 9\n# PauseNs = [100 200 300 0]\n# PauseEnd = [11 12 13 0]\n# NumGC = 3\n"
	stats, err := parseGCStats(text)
	if err != nil {
		t.Fatal(err)
	}
	if got := stats.Since(GCStats{Cycles: 1}, 150); !slices.Equal(got, []time.Duration{300, 200}) {
		t.Errorf("since cycle 1 = %v, want 300 and 200", got)
	}
	if got := stats.Since(GCStats{Cycles: 9}, 0); len(got) != 3 {
		t.Errorf("of a process that was restarted = %v, want all 3", got)
	}
	for _, bad := range []string{"", "# NumGC = x\n", "# NumGC = 1\n# PauseNs = [1]\n# PauseEnd = []\n"} {
		if _, err := parseGCStats(bad); err == nil {
			t.Errorf("%q was parsed", bad)
		}
	}
}

func FuzzParseGCAccount(f *testing.F) {
	f.Add("# PauseNs = [100 200 300 0]\n# PauseEnd = [11 12 13 0]\n# NumGC = 3\n")
	f.Add("# PauseNs = [1]\n# PauseEnd = [1]\n# NumGC = 9223372036854775807\n")
	f.Fuzz(func(t *testing.T, text string) {
		if acc, err := parseGCStats(text); err == nil && int64(len(acc.pauses)) > max(acc.Cycles, 0) {
			t.Fatalf("%d pauses of %d cycles", len(acc.pauses), acc.Cycles)
		}
	})
}
