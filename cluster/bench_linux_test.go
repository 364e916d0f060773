package cluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// BenchmarkUpDown reports the median duration of each stage of a cluster's start, in ms. The nodes run this test
// binary, which holds no leader election, so the times are brownout's own overhead.
func BenchmarkUpDown(b *testing.B) {
	needs.Host(b, needs.Root)
	for _, nodes := range []int{3, 5} {
		b.Run(fmt.Sprintf("%d nodes", nodes), func(b *testing.B) {
			durations := map[string][]time.Duration{}
			// The directory is removed only at the end, because ext4 is slow to create files where others were just
			// removed.
			dir := b.TempDir()
			for b.Loop() {
				cfg, _ := testConfigIn(b, filepath.Join(dir, fmt.Sprint(lastTestID.Add(1))), nodes, testTarget{})
				cfg.Emit = func(run.Event) {}
				began := time.Now()
				c, err := Up(b.Context(), cfg)
				if err != nil {
					b.Fatal(err)
				}
				upAt := time.Now()
				stopCluster(b, c)
				durations["up"] = append(durations["up"], upAt.Sub(began))
				durations["down"] = append(durations["down"], time.Since(upAt))
				for _, s := range c.stages {
					durations[s.name] = append(durations[s.name], s.duration)
				}
			}
			for name, ts := range durations {
				slices.Sort(ts)
				b.ReportMetric(float64(ts[len(ts)/2].Microseconds())/1000, name+"-ms")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
