package neighbour

import (
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/faults/internal/fault"
)

// These are the tolerances of a neighbour's usage. For each resource, the larger one applies.
const (
	cpuToleranceFraction  = 0.1
	minCPUTolerancePoints = 3

	memoryToleranceFraction = 0.1
	minMemoryToleranceBytes = 4 << 20

	diskToleranceFraction       = 0.2
	minDiskToleranceBytesPerSec = 1 << 20

	netToleranceFraction      = 0.1
	minNetToleranceBitsPerSec = 1e5
)

// usageSamples are the resources that a neighbour used during a measurement.
type usageSamples struct {
	Elapsed         time.Duration
	CPUTime         time.Duration
	MemoryBytes     int64 // at the end
	DiskBytes       int64
	NetBytes        int64 // sent to all nodes together
	Nodes           int
	NodeWaitPercent float64 // the nodes' mean run-queue wait
}

// A comparison holds the requested and the measured usage of one resource.
type comparison struct {
	name      string
	key       string // of the measured value in the reading
	want, got float64

	toleranceFraction, minTolerance float64

	unit     string // for messages
	unitSize float64
}

func (s usageSamples) comparisons(d fault.Dose) []comparison {
	seconds := s.Elapsed.Seconds()
	return []comparison{
		{
			name: "cpu", key: "percent", unit: "%", unitSize: 1,
			want: d.Float("cpu"), got: 100 * s.CPUTime.Seconds() / seconds,
			toleranceFraction: cpuToleranceFraction, minTolerance: minCPUTolerancePoints,
		},
		{
			name: "memory", key: "memory_bytes", unit: " MiB", unitSize: 1 << 20,
			want: d.Float("memory_bytes"), got: float64(s.MemoryBytes),
			toleranceFraction: memoryToleranceFraction, minTolerance: minMemoryToleranceBytes,
		},
		{
			name: "disk", key: "bytes_per_s", unit: " MiB/s", unitSize: 1 << 20,
			want: d.Float("disk_bytes_per_s"), got: float64(s.DiskBytes) / seconds,
			toleranceFraction: diskToleranceFraction, minTolerance: minDiskToleranceBytesPerSec,
		},
		{
			name: "net", key: "bits_per_s", unit: " Mbit/s", unitSize: 1e6,
			want: d.Float("net_bits_per_s"), got: 8 * float64(s.NetBytes) / seconds / float64(s.Nodes),
			toleranceFraction: netToleranceFraction, minTolerance: minNetToleranceBitsPerSec,
		},
	}
}

// judgeUsage checks that the neighbour used the requested amount of each resource that d names.
func judgeUsage(s usageSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"n": 1, "node_wait_percent": fault.Round1(s.NodeWaitPercent)}
	var found fault.Findings
	var usages []string
	for _, c := range s.comparisons(d) {
		if c.want == 0 {
			continue
		}

		values[c.key] = fault.Round1(c.got)
		usages = append(usages, fmt.Sprintf("%s %.4g%s (requested %.4g%s)",
			c.name, c.got/c.unitSize, c.unit, c.want/c.unitSize, c.unit))
		if tolerance := max(c.toleranceFraction*c.want, c.minTolerance); math.Abs(c.got-c.want) > tolerance {
			found.Mismatch("%s: tolerance %.3g%s", c.name, tolerance/c.unitSize, c.unit)
		} else if !fault.ShowsEffect(c.got, c.want) {
			found.Mismatch("%s: less than half of the request", c.name)
		}
	}

	summary := fmt.Sprintf("the neighbour used %s; the node's run-queue wait was %.1f%%",
		strings.Join(usages, ", "), s.NodeWaitPercent)
	return found.Answer(values, summary)
}
