package session

import (
	"context"
	"time"

	"brownout/internal/run"
	"brownout/internal/wire"
)

// overrunPollInterval is how exactly a run knows when the kernel dropped a packet in front of the link emulator.
const overrunPollInterval = 500 * time.Millisecond

// An overrunLog records when the link emulator was too slow to read packets. The kernel only counts them.
type overrunLog struct {
	spans  []run.Span
	count  uint64
	readAt int64
}

// add records a reading of the counter.
func (l *overrunLog) add(count uint64, now int64) {
	if count > l.count {
		l.spans = append(l.spans, run.Span{Start: l.readAt, End: now})
	}
	l.count = count
	l.readAt = now
}

// watchOverruns fills s.overruns until ctx ends.
func (s *session) watchOverruns(ctx context.Context) {
	tick := time.NewTicker(overrunPollInterval)
	defer tick.Stop()

	for {
		// After an error, the next reading covers this interval too.
		if count, err := s.cluster.Switch().WireOverruns(); err == nil {
			s.overruns.add(count, int64(s.clock.Now()))
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// timesOfDrops returns the value of [run.WireData.Drops].
func (s *session) timesOfDrops(final wire.Stats) []run.Span {
	s.overruns.add(final.Overruns, int64(s.clock.Now()))

	drops := s.overruns.spans
	for _, d := range final.Drops {
		drops = append(drops, run.Span{Start: int64(d.Start) - s.clock.Zero(), End: int64(d.End) - s.clock.Zero()})
	}
	return drops
}
