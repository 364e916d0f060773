// Package neighbour implements neighbour.noisy, load processes that share the host with the nodes, and its meter.
package neighbour

import (
	"math"
	"strings"
	"time"

	"brownout/faults/internal/fault"
)

// A Bench holds the noisy neighbours of one cluster.
type Bench struct {
	*fault.Bench
	active activeNeighbours
}

// BenchOf returns the state of the noisy-neighbour faults on the cluster of b, and creates that state on first use.
func BenchOf(b *fault.Bench) *Bench {
	return fault.FamilyState(b, func(b *fault.Bench) *Bench { return &Bench{Bench: b} })
}

// Mechanisms is the table of noisy-neighbour faults.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "neighbour.noisy", Meter: newNeighbourMeter,
		Providers: fault.CgroupProviders((*Bench).probeCPUController, (*Bench).inject,
			fault.CheckByParsing(loadRequestOf)),
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Print: printNoisyNeighbour,
			Doses: []fault.Dose{
				{"cpu": 20.0},
				{"cpu": 50.0},
				{"memory_bytes": int64(64 << 20)},
				{"net_bits_per_s": int64(20e6)},
				{"disk_bytes_per_s": int64(8 << 20)},
				{
					"cpu": 50.0, "memory_bytes": int64(32 << 20), "net_bits_per_s": int64(10e6),
					"disk_bytes_per_s": int64(4 << 20),
				},
			},
		},
	},
})

// printNoisyNeighbour fills in a calibration row with the requested and the measured usage of each resource. The row's
// error is the largest relative error among them.
func printNoisyNeighbour(r *fault.Row, d, v fault.Dose) {
	for _, x := range []struct {
		name      string
		want, got float64
		print     func(float64) string
	}{
		{"cpu", d.Float("cpu"), v.Float("percent"), fault.UnitFormatter("%", 1)},
		{"memory", d.Float("memory_bytes"), v.Float("memory_bytes"), fault.UnitFormatter("MiB", 1<<20)},
		{"net", d.Float("net_bits_per_s"), v.Float("bits_per_s"), fault.FormatBitRate},
		{"disk", d.Float("disk_bytes_per_s"), v.Float("bytes_per_s"), fault.UnitFormatter("MiB/s", 1<<20)},
	} {
		if x.want == 0 {
			continue
		}
		r.Requested, r.MeasuredP50 = r.Requested+" "+x.name+" "+x.print(x.want), r.MeasuredP50+" "+x.name+" "+
			x.print(x.got)
		if e := fault.RelativeErrorPct(x.got, x.want); math.Abs(e) > math.Abs(r.ErrorPct) {
			r.ErrorPct = e
		}
	}
	r.Requested = strings.TrimSpace(r.Requested)
	r.MeasuredP50 = strings.TrimSpace(r.MeasuredP50)
}
