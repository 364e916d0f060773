package net

import (
	"math"
	"time"

	"brownout/internal/wire"
)

// A packetEffect is what a fault does to packets. Its value describes an affected packet in messages.
type packetEffect string

const (
	effectDelayed    packetEffect = "delayed"
	effectLimited    packetEffect = "limited"
	effectDropped    packetEffect = "dropped" // all that the fault selects
	effectLost       packetEffect = "lost"
	effectDuplicated packetEffect = "duplicated"
	effectReordered  packetEffect = "reordered"
	effectCorrupted  packetEffect = "corrupted"
)

// countIn returns how many packets the link emulator has affected, out of those that it could have affected.
func (e packetEffect) countIn(t wire.Tally) proportion {
	switch e {
	case effectDuplicated:
		return proportion{t.Duplicated, t.Packets - t.Lost}
	case effectReordered:
		return proportion{t.Reordered, t.Admitted}
	case effectCorrupted:
		return proportion{t.Corrupted, t.Admitted}
	}
	return proportion{t.Lost, t.Packets}
}

// enforcedRate returns the expected result of countIn under an impairment.
func (e packetEffect) enforcedRate(imp wire.Impairment) float64 {
	switch e {
	case effectDuplicated:
		return imp.Duplicate
	case effectReordered:
		return imp.Reorder
	case effectCorrupted:
		return imp.Corrupt
	}
	imp.Corrupt = 0
	return lossRate(imp)
}

// burstLen is the number of probes sent back to back.
const burstLen = 10

// count returns how many probes show the effect, out of those that could have shown it.
func (e packetEffect) count(ps []probeRecord) proportion {
	switch e {
	case effectDuplicated:
		duplicated := countProbes(ps, func(p *probeRecord) bool { return p.copies > 1 })
		return proportion{duplicated.K, countProbes(ps, (*probeRecord).arrived).K}
	case effectReordered:
		return countReordered(ps)
	}
	return countProbes(ps, (*probeRecord).lost)
}

// visibleRate returns the expected result of count under an impairment.
func (e packetEffect) visibleRate(imp wire.Impairment) float64 {
	switch e {
	case effectDuplicated:
		return duplicateRate(imp)
	case effectReordered:
		return visibleReorderRate(imp.Reorder)
	}
	return lossRate(imp)
}

// countReordered counts the probes that arrived before an earlier probe of the same burst. The first probe of a burst
// cannot overtake another probe, and is left out.
func countReordered(ps []probeRecord) (s proportion) {
	var latest time.Duration // latest arrival in this burst so far
	for i, p := range ps {
		if i == 0 || p.sentWall != ps[i-1].sentWall {
			latest = 0
		}
		if p.lost() {
			continue
		}
		if latest > 0 {
			s.N++
			if p.arrivedWall < latest {
				s.K++
			}
		}
		latest = max(latest, p.arrivedWall)
	}
	return s
}

// visibleReorderRate returns the expected result of countReordered if each packet skips the delay with probability p.
// Such a packet counts as reordered unless all earlier packets of its burst skipped the delay too.
func visibleReorderRate(p float64) (mean float64) {
	for i := 1; i < burstLen; i++ {
		mean += p * (1 - math.Pow(p, float64(i))) / (burstLen - 1)
	}
	return mean
}
