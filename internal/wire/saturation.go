package wire

import "time"

// The link emulator is saturated during a saturationWindow if it has work for more than maxUtilization of that time,
// and causes more than maxLateShare of the frames' time in flight. A closed loop can saturate it without any stall,
// because the senders slow down before the backlog reaches [MinStallDuration].
const (
	saturationWindow = 100 * time.Millisecond
	maxUtilization   = 0.8
	maxLateShare     = 0.1
	maxSaturations   = 1000
)

// A Saturation is a period, by the host's monotonic clock, in which the link emulator's own speed limited the traffic.
type Saturation struct {
	Start time.Duration `json:"start_ns"`
	End   time.Duration `json:"end_ns"`
	// LateShare is the highest fraction of the frames' time in flight that no impairment requested.
	LateShare float64 `json:"late_share"`
}

// A saturationDetector finds the periods of saturation.
type saturationDetector struct {
	periods []Saturation // when the list is full, a new period extends the last entry

	windowStart    time.Duration
	waited         time.Duration // time in this window in which the loop had no work
	late, inFlight time.Duration // sums over the frames that were written in this window
}

func (d *saturationDetector) recordWait(length time.Duration) { d.waited += length }

func (d *saturationDetector) recordWrite(f *Frame, now time.Duration) {
	d.late += now - f.Due
	d.inFlight += now - f.Arrival
}

// advance judges the current window if it has ended, and starts the next one.
func (d *saturationDetector) advance(now time.Duration) {
	length := now - d.windowStart
	if length < saturationWindow {
		return
	}

	utilization := 1 - float64(d.waited)/float64(length)
	lateShare := float64(d.late) / float64(max(d.inFlight, 1))
	if utilization > maxUtilization && lateShare > maxLateShare {
		d.add(Saturation{d.windowStart, now, lateShare})
	}
	*d = saturationDetector{periods: d.periods, windowStart: now}
}

func (d *saturationDetector) add(s Saturation) {
	n := len(d.periods)
	extendsLast := n > 0 && d.periods[n-1].End == s.Start
	if !extendsLast && n < maxSaturations {
		d.periods = append(d.periods, s)
		return
	}

	last := &d.periods[n-1]
	last.End = s.End
	last.LateShare = max(last.LateShare, s.LateShare)
}
