package telemetry

import (
	"context"
	"slices"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/beat"
)

// timerInterval is the period of the probe's timer. It equals stallPollInterval, so the timer causes no extra wake-ups.
const timerInterval = stallPollInterval

// FsyncProbeInterval is the mean pause between the probe's fsyncs in a run that measures latency.
const FsyncProbeInterval = 50 * time.Millisecond

// A Probe detects host stalls that also affect the nodes. It measures how late a timer fires, and it periodically
// syncs a small file on the same device and journal as the nodes' data.
type Probe struct {
	fsyncLoop *fsyncLoop
	startErr  error // the reason why the fsync probe could not start; if it is set, fsyncLoop is nil

	timer *beat.Ticker
}

// StartProbe starts a probe that runs until ctx ends. It syncs an unlinked file in dir.
func StartProbe(ctx context.Context, dir string, fsyncInterval time.Duration) *Probe {
	p := &Probe{timer: beat.New(timerInterval, 0)}
	context.AfterFunc(ctx, p.timer.Stop)
	p.fsyncLoop, p.startErr = startFsyncLoop(ctx, dir, fsyncInterval)
	return p
}

// MeasureDiskStalls waits until ctx ends and returns the disk stalls and the longest fsync in that time. A pending
// fsync counts with its duration so far.
func (p *Probe) MeasureDiskStalls(ctx context.Context) (DiskStalls, error) {
	end := p.startTally()
	<-ctx.Done()
	t, err := end()
	if err != nil {
		return DiskStalls{}, err
	}
	return t.stalls(time.Since(t.start)), nil
}

// startTally counts the probe's fsyncs until end is called.
func (p *Probe) startTally() (end func() (*fsyncTally, error)) {
	if p.startErr != nil {
		return func() (*fsyncTally, error) { return &fsyncTally{}, p.startErr }
	}

	s := p.fsyncLoop
	t := &fsyncTally{start: time.Now()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tallies = append(s.tallies, t)

	return func() (*fsyncTally, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tallies = slices.DeleteFunc(s.tallies, func(other *fsyncTally) bool { return other == t })
		if !s.pendingSince.IsZero() {
			t.add(FsyncTiming{s.pendingSince, time.Since(s.pendingSince)})
		}
		return t, s.err
	}
}

// addMetrics adds to v the longest fsync and the longest timer delay since the previous call.
func (p *Probe) addMetrics(v map[string]float64) {
	if late, ok := p.timer.Late(); ok {
		v[run.HostTimerDelay] = float64(late)
	}
	if p.startErr != nil {
		return
	}
	s := p.fsyncLoop
	s.mu.Lock()
	defer s.mu.Unlock()
	longest := s.longestFsync
	s.longestFsync = 0
	if !s.pendingSince.IsZero() {
		longest = max(longest, time.Since(s.pendingSince))
	}
	if longest > 0 {
		v[run.HostFsyncLatency] = float64(longest)
	}
}
