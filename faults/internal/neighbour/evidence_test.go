package neighbour

import (
	"fmt"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
)

const mib = 1 << 20

// usageOf returns the samples of a neighbour of two nodes that used the resources in d for four seconds.
func usageOf(d fault.Dose) usageSamples {
	return usageSamples{
		Elapsed:         4 * time.Second,
		CPUTime:         time.Duration(d.Float("cpu") * 4e7),
		MemoryBytes:     int64(d.Float("memory_bytes")),
		DiskBytes:       int64(4 * d.Float("disk_bytes_per_s")),
		NetBytes:        int64(4 * 2 * d.Float("net_bits_per_s") / 8),
		Nodes:           2,
		NodeWaitPercent: 12.34,
	}
}

func TestUsageIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		param                       string
		requested                   float64
		lowestInside, highestInside float64
		step                        float64 // from just inside to just outside
		why                         string
	}{
		{"cpu", 2, 1.001, 4.999, 0.002, "cpu: "},
		{"memory_bytes", 4 * mib, 2 * mib, 8 * mib, 1, "memory: "},
		{"disk_bytes_per_s", mib, mib / 2, 2 * mib, 1, "disk: "},
		{"net_bits_per_s", 1e5, 5e4, 2e5, 1, "net: "},

		{"cpu", 20, 17.001, 22.999, 0.002, "cpu: tolerance 3%"},
		{"cpu", 80, 72.001, 87.999, 0.002, "cpu: tolerance 8%"},
		{"memory_bytes", 16 * mib, 12 * mib, 20 * mib, 1, "memory: tolerance 4 MiB"},
		{"memory_bytes", 100 * mib, 90 * mib, 110 * mib, 1, "memory: tolerance 10 MiB"},
		{"disk_bytes_per_s", 3 * mib, 2 * mib, 4 * mib, 1, "disk: tolerance 1 MiB/s"},
		{"disk_bytes_per_s", 50 * mib, 40 * mib, 60 * mib, 1, "disk: tolerance 10 MiB/s"},
		{"net_bits_per_s", 5e5, 4e5, 6e5, 1, "net: tolerance 0.1 Mbit/s"},
		{"net_bits_per_s", 20e6, 18e6, 22e6, 1, "net: tolerance 2 Mbit/s"},
	} {
		check := func(used float64, want evidencetest.Want) {
			t.Run(fmt.Sprint(tt.param, " ", used, " of ", tt.requested), func(t *testing.T) {
				samples := usageOf(fault.Dose{tt.param: used})
				reading, answer, err := judgeUsage(samples, fault.Dose{tt.param: tt.requested})
				want.Check(t, reading, answer, err)
			})
		}

		for _, used := range []float64{tt.lowestInside, tt.highestInside} {
			check(used, evidencetest.Want{Verdict: evidencetest.Yes})
		}
		for _, used := range []float64{0, tt.lowestInside - tt.step, tt.highestInside + tt.step} {
			check(used, evidencetest.Want{Verdict: evidencetest.No, Why: tt.why})
		}
	}
}

func TestReadingHasEachRequestedResource(t *testing.T) {
	requested := fault.Dose{"cpu": 50, "memory_bytes": 32 * mib, "disk_bytes_per_s": 4 * mib, "net_bits_per_s": 10e6}
	used := fault.Dose{"cpu": 51, "memory_bytes": 33 * mib, "disk_bytes_per_s": 5 * mib, "net_bits_per_s": 9.5e6}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why: "the neighbour used cpu 51% (requested 50%), memory 33 MiB (requested 32 MiB), " +
			"disk 5 MiB/s (requested 4 MiB/s), net 9.5 Mbit/s (requested 10 Mbit/s); " +
			"the node's run-queue wait was 12.3%",
		Values: map[string]any{
			"percent": 51.0, "memory_bytes": 33.0 * mib, "bytes_per_s": 5.0 * mib, "bits_per_s": 9.5e6,
			"node_wait_percent": 12.3, "n": 1,
		},
	}

	reading, answer, err := judgeUsage(usageOf(used), requested)
	want.Check(t, reading, answer, err)
}

func TestOtherResourcesAreIgnored(t *testing.T) {
	used := fault.Dose{"cpu": 50, "memory_bytes": 33 * mib}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "used cpu 50% (requested 50%);",
		Values:  map[string]any{"memory_bytes": nil},
	}

	reading, answer, err := judgeUsage(usageOf(used), fault.Dose{"cpu": 50})
	want.Check(t, reading, answer, err)
}
