package turns

import (
	"cmp"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// ExternalCPUUsage is a time series of the share of host CPU time that processes outside the testbed used.
type ExternalCPUUsage []run.HostCPUInterval

// busyMargin is the share of host CPU time by which other processes must exceed their median share before they are
// assumed to have affected a measurement.
const busyMargin = 0.08

// ReadExternalCPUUsage extracts the CPU usage of other processes on the host from a run's events.
func ReadExternalCPUUsage(events []run.Event) (out ExternalCPUUsage, err error) {
	for _, e := range events {
		if e.Type != run.HostNoise {
			continue
		}
		d, err := run.Unpack[run.HostData](e)
		if err != nil {
			return nil, err
		}
		out = append(out, d.CPUIntervals...)
	}
	return out, nil
}

// Busy reports whether other processes used clearly more CPU from start to end than their median usage.
func (c ExternalCPUUsage) Busy(start, end int64) bool {
	var all []float64
	for _, p := range c {
		all = append(all, p.ForeignCPU)
	}
	return c.MeanShare(start, end) > stats.Median(all)+busyMargin
}

// MeanShare returns the share of CPU time that other processes used in an interval, from 0 to 1.
func (c ExternalCPUUsage) MeanShare(start, end int64) float64 {
	return c.mean(start, end, func(p run.HostCPUInterval) float64 { return p.ForeignCPU })
}

// MeanSteal returns the share of the demanded CPU time that the hypervisor took away in an interval, from 0 to 1.
func (c ExternalCPUUsage) MeanSteal(start, end int64) float64 {
	return c.mean(start, end, func(p run.HostCPUInterval) float64 { return p.StolenCPU })
}

// MeanOwnShare returns the share of the available CPU time that the nodes and brownout used from start to end.
func (c ExternalCPUUsage) MeanOwnShare(start, end int64) float64 {
	return c.mean(start, end, func(p run.HostCPUInterval) float64 {
		use := cmp.Or(p.ConfinedCPUUse, p.Use)
		if use == nil {
			return 0
		}
		return max(1-use.Idle-use.Stolen-p.ForeignCPU, 0)
	})
}

func (c ExternalCPUUsage) mean(start, end int64, value func(run.HostCPUInterval) float64) float64 {
	sum := 0.0
	n := 0
	for _, p := range c {
		if p.Start < end && start < p.End {
			sum += value(p)
			n++
		}
	}
	return sum / float64(max(n, 1))
}
