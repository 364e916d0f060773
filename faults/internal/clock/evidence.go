package clock

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

// DriftToleranceFraction is the relative tolerance of a measured drift rate.
const DriftToleranceFraction = 0.05

// OffsetTolerance is the absolute tolerance of a clock offset, which is added to a sample's uncertainty.
const OffsetTolerance = 2 * time.Millisecond

// InProcessOffsetTolerance is the absolute tolerance of a clock offset that was read inside the node's processes, by
// [Bench.ReadWallClockOffset]. It replaces [OffsetTolerance] for such a sample.
const InProcessOffsetTolerance = 100 * time.Microsecond

// RequestedOffset returns the clock offset that the fault parameters d request. It is negative for "direction: back".
func RequestedOffset(d fault.Dose) time.Duration {
	if d.String("direction") == "back" {
		return -d.Duration("add")
	}
	return d.Duration("add")
}

// A Sample is one measurement of a clock's offset.
type Sample struct {
	When time.Time
	// Off is how far the measured clock is ahead of the host's clock.
	Off time.Duration
	Err time.Duration // the uncertainty of Off, such as half of the round-trip time of the request

	Processes int // the number of processes that agree on Off; set only by [Bench.ReadWallClockOffset]
}

// CheckEffect records a finding if the sample is nearer to no offset than to the requested one. The finding is
// inconclusive if the sample's uncertainty explains that.
func (s Sample) CheckEffect(found *fault.Findings, node string, want time.Duration) {
	if fault.ShowsEffect(s.Off, want) {
		return
	}

	if (s.Off - want).Abs() <= s.Err {
		found.Unknown(run.CauseProbeStarved, "%s: the reading is uncertain by %s", node, fault.FormatDuration(s.Err))
	} else {
		found.Mismatch("%s: clock offset %s, less than half of the request", node, fault.FormatDuration(s.Off))
	}
}

// StillShows reports whether the sample shows the offset of a healed fault, beyond its own uncertainty.
func (s Sample) StillShows(healed time.Duration) bool {
	return healed != 0 && fault.ShowsEffect(s.Off, healed) && s.Off.Abs() > s.Err
}

// ReadsPerSample is the number of times that [ReadOffset] reads a clock.
const ReadsPerSample = 15

// consistentSample returns the most precise reading, or an error if another reading contradicts it.
func consistentSample(all []tracer.Reading, rate float64) (Sample, error) {
	for _, r := range all {
		if r.Problem != "" {
			return Sample{}, fmt.Errorf("cannot skew the clock of %s (process %d): %s", r.Name, r.PID, r.Problem)
		}
	}
	all = slices.DeleteFunc(all, func(r tracer.Reading) bool { return r.Host == 0 })
	if len(all) == 0 {
		return Sample{}, nil
	}
	uncertainty := func(r tracer.Reading) time.Duration {
		return time.Duration(float64(r.Within) * (1 + math.Abs(rate)))
	}
	best := slices.MinFunc(all, func(a, b tracer.Reading) int { return cmp.Compare(a.Within, b.Within) })
	seen := tracer.Skew{Offset: best.Offset, Rate: rate, Since: best.Host}
	for _, r := range all {
		if (r.Offset - seen.At(r.Host)).Abs() > 2*uncertainty(r)+InProcessOffsetTolerance {
			return Sample{}, fmt.Errorf("%s has the clock offset %s, but %s has %s", best.Name,
				fault.FormatDuration(best.Offset), r.Name, fault.FormatDuration(r.Offset))
		}
	}
	return Sample{When: time.Unix(0, best.Host), Off: best.Offset, Err: uncertainty(best), Processes: len(all)}, nil
}
