package turns

import (
	"slices"

	"brownout/internal/run"
)

// Others are the shares of the host's CPU time that programs other than the testbed's took,
// by short parts of the run.
type Others []run.HostPart

// leastMore is how much more than usual of all CPU time other programs have to take for what
// was measured meanwhile to be theirs as well.
const leastMore = 0.08

// ReadOthers takes them from a run's events.
func ReadOthers(events []run.Event) (out Others, err error) {
	for _, e := range events {
		if e.Type != run.HostNoise {
			continue
		}
		d, err := run.Unpack[run.HostData](e)
		if err != nil {
			return nil, err
		}
		out = append(out, d.Parts...)
	}
	return out, nil
}

// Busy reports whether others took more of the CPUs than usual in a time.
func (o Others) Busy(start, end int64) bool {
	var all []float64
	for _, p := range o {
		all = append(all, p.ForeignCPU)
	}
	return o.Share(start, end) > Median(all)+leastMore
}

// Share returns how much of all CPU time others took in a time, 0..1.
func (o Others) Share(start, end int64) float64 {
	sum, n := 0.0, 0
	for _, p := range o {
		if p.Start < end && start < p.End {
			sum += p.ForeignCPU
			n++
		}
	}
	return sum / float64(max(n, 1))
}

// Median returns that of some numbers; 0 of none.
func Median(of []float64) float64 {
	if len(of) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(of))
	return (s[(len(s)-1)/2] + s[len(s)/2]) / 2
}
