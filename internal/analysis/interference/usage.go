package interference

import (
	"cmp"
	"fmt"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// The testbed is starved while its CPUs are saturated and much of their time goes to brownout itself. The testbed's
// CPUs are those that it shares with the nodes or, on a larger host, its dedicated CPUs. A store that uses up the CPU
// time itself is not excused.
const (
	// minIdleShare is the idle fraction below which CPUs count as saturated. It is above 0 because threads that wait
	// for each other leave some time idle.
	minIdleShare = 0.20
	// maxTestbedShare is the fraction of the CPU time that the testbed and CPU steal may take together.
	maxTestbedShare = 0.30
	// minIdleShareForMoreClients is the smallest idle fraction at which the CPUs could serve more clients.
	minIdleShareForMoreClients = 0.35
)

// Intervals is a time series of the host's CPU use.
type Intervals []run.HostCPUInterval

// ReadIntervals extracts the host's CPU use from a run's events.
func ReadIntervals(events []run.Event) (all Intervals, err error) {
	for _, e := range events {
		if e.Type != run.HostNoise {
			continue
		}
		d, err := run.Unpack[run.HostData](e)
		if err != nil {
			return nil, err
		}
		all = append(all, d.CPUIntervals...)
	}
	return all, nil
}

// A Usage is the breakdown of the CPU time in a period. Each figure is a fraction.
type Usage struct {
	run.CPUUse            // of the CPU time that is available to the testbed
	Host       run.CPUUse // of the time of all CPUs of the run
	Known      bool       // the run recorded the two breakdowns
	Confined   bool       // the testbed can use only a part of the host's CPU time

	OtherPrograms  float64 // of the time of all CPUs
	StolenOfDemand float64
	Throttled      float64 // of the wall time
	Quota          string  // the quota that throttled
}

// Mean returns the time-weighted mean over spans, which must be sorted and disjoint.
func (all Intervals) Mean(spans ...run.Span) (mean Usage) {
	var total int64
	for _, in := range all {
		total += Overlap(spans, in.Span)
	}

	for _, in := range all {
		if overlap := Overlap(spans, in.Span); overlap > 0 {
			mean.add(in, float64(overlap)/float64(total))
		}
	}
	return mean
}

func (u *Usage) add(in run.HostCPUInterval, weight float64) {
	u.OtherPrograms += weight * in.ForeignCPU
	u.StolenOfDemand += weight * in.StolenCPU
	u.Throttled += weight * in.Throttled
	u.Quota = cmp.Or(in.Quota, u.Quota)
	if in.Use == nil {
		return
	}

	addUse := func(sum, part *run.CPUUse) {
		sum.Testbed += weight * part.Testbed
		sum.Stolen += weight * part.Stolen
		sum.Idle += weight * part.Idle
	}
	addUse(&u.Host, in.Use)
	addUse(&u.CPUUse, cmp.Or(in.ConfinedCPUUse, in.Use))
	u.Known = true
	u.Confined = u.Confined || in.ConfinedCPUUse != nil
}

// burstMargin is by how much the CPU share of other programs must exceed its median to count as a burst. It is above
// minShare, because both figures have that error.
const burstMargin = 0.08

// HasBurst reports whether other programs used clearly more CPU time in s than they typically did.
func (all Intervals) HasBurst(s run.Span) bool {
	var shares []float64
	for _, in := range all {
		shares = append(shares, in.ForeignCPU)
	}
	return all.Mean(s).OtherPrograms > stats.Median(shares)+burstMargin
}

// Own returns the share of the available CPU time that the nodes and brownout used.
func (u Usage) Own() float64 {
	if !u.Known {
		return 0
	}
	return max(1-u.Idle-u.Stolen-u.OtherPrograms, 0)
}

// WhyNoHeadroom returns why the CPUs could not have served more clients, or "". The busier of the testbed's CPUs and
// all CPUs decide.
func (u Usage) WhyNoHeadroom() string {
	if u.Host.Idle < u.Idle {
		u.CPUUse = u.Host
		u.Confined = false
	}
	if !u.Known || u.Idle >= minIdleShareForMoreClients {
		return ""
	}
	return fmt.Sprintf("%s were %.0f %% busy", u.cpuLabel(), 100*(1-u.Idle))
}

func (u Usage) cpuLabel() string {
	if u.Confined {
		return "the testbed's CPUs"
	}
	return "the CPUs"
}

// isStarved reports whether the CPUs would have been saturated even without other programs, and brownout took more of
// them than steal did.
func (u Usage) isStarved() bool {
	spare := u.Idle
	if !u.Confined {
		spare += max(u.OtherPrograms-minShare, 0)
	}
	return spare < minIdleShare && u.Testbed+u.Stolen > maxTestbedShare && u.Testbed >= u.Stolen
}

// starvationLosses returns the periods in which the testbed was starved. If a phase was starved on average, all of it
// counts.
func (r Recorded) starvationLosses() (losses []Loss) {
	for _, p := range r.Phases {
		all := Intervals(p.CPUIntervals)
		if len(all) == 0 {
			continue
		}

		whole := hull(all[0].Span, all[len(all)-1].Span)
		if mean := all.Mean(whole); mean.isStarved() {
			losses = append(losses, r.starvationLoss(whole, mean))
			continue
		}
		for _, in := range all {
			if usage := (Intervals{in}).Mean(in.Span); usage.isStarved() {
				losses = append(losses, r.starvationLoss(in.Span, usage))
			}
		}
	}
	return losses
}

// starvationLoss returns a stall, because the queue of an open loop grows without bound on saturated CPUs, and because
// a testbed that saturates CPUs of its own hides the store's speed. On shared CPUs, a closed loop only slows down.
func (r Recorded) starvationLoss(s run.Span, u Usage) Loss {
	what := fmt.Sprintf("%s were saturated, %.0f %% by brownout itself,", u.cpuLabel(), 100*u.Testbed)
	loss := NewStall(Starvation, s, what)
	loss.Measured = u.Testbed + u.Stolen
	if r.Requests.ClosedLoop && !u.Confined {
		loss.Cost = Cost{Share: min(loss.Measured, maxShare)}
	}
	return loss
}
