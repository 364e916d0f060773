package kvserver

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"time"

	"brownout/kvserver/internal/resp"
)

// A wallClock is the node's time of day, used by the TIME command, INFO and read leases. It equals the host's clock
// until a fault gives it an offset or a drift.
//
// A lease should use a monotonic clock. Without a fault it does, because the times of an unskewed wallClock carry Go's
// monotonic reading.
type wallClock struct{ skew atomic.Pointer[clockSkew] }

// A clockSkew is the offset and drift of a wallClock from the host's clock.
type clockSkew struct {
	driftStart      time.Time     // when the drift began
	offset          time.Duration // the total offset at the moment when the drift began
	requestedOffset time.Duration // the part of offset that a ClockRequest set; the rest is earlier drift
	driftRate       float64       // drift rate; 0.1 runs 10 % fast
}

// timeAt returns the clock's reading at the host's time t.
func (c *wallClock) timeAt(t time.Time) time.Time {
	s := c.skew.Load()
	if s == nil {
		return t
	}
	// Round(0) strips the monotonic reading, which Go would otherwise use in comparisons.
	return t.Round(0).Add(s.offsetAt(t))
}

// offsetAt returns the offset, including drift, at the host's time t.
func (s *clockSkew) offsetAt(t time.Time) time.Duration {
	return s.offset + time.Duration(float64(t.Sub(s.driftStart))*s.driftRate)
}

func (c *wallClock) now() time.Time { return c.timeAt(time.Now()) }

// These are the largest offset and drift rate that a ClockRequest may set.
const (
	maxClockOffset    = 100 * 365 * 24 * time.Hour
	maxClockDriftRate = 10.0
)

// ClockRequest sets the offset and drift of a node's wall clock. The zero value restores the clock.
type ClockRequest struct {
	OffsetNS int64   `json:"offset_ns"`
	Rate     float64 `json:"rate"` // drift: 0.1 runs 10 % fast; must be above -1
}

// handleClockFault handles POST /fault/clock.
func (c *wallClock) handleClockFault(_ context.Context, in json.RawMessage) (any, error) {
	var req ClockRequest
	if err := json.Unmarshal(in, &req); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if off := time.Duration(req.OffsetNS); off > maxClockOffset || off < -maxClockOffset || req.Rate <= -1 ||
		req.Rate > maxClockDriftRate {
		return nil, fmt.Errorf("%w: offset_ns must be within ±%d, rate above -1 and up to %v", errBadRequest,
			int64(maxClockOffset), maxClockDriftRate)
	}
	if req == (ClockRequest{}) {
		c.skew.Store(nil)
		return okReply, nil
	}
	now := time.Now()
	next := &clockSkew{
		driftStart: now, offset: time.Duration(req.OffsetNS), requestedOffset: time.Duration(req.OffsetNS),
		driftRate: req.Rate,
	}
	// When the drift rate changes, the clock keeps the drift accumulated so far.
	if previous := c.skew.Load(); previous != nil && previous.driftRate != 0 && req.Rate != 0 {
		next.offset += previous.offsetAt(now) - previous.requestedOffset
	}
	c.skew.Store(next)
	return okReply, nil
}

// Clocks holds the clock readings of a node's process.
type Clocks struct {
	WallNS      int64 `json:"wall_ns"`
	MonotonicNS int64 `json:"monotonic_ns"` // CLOCK_MONOTONIC; 0 on platforms other than Linux
	BoottimeNS  int64 `json:"boottime_ns"`  // CLOCK_BOOTTIME
}

// handleClockReadings handles GET /clock.
func (c *wallClock) handleClockReadings(context.Context, json.RawMessage) (any, error) {
	mono, boot := readKernelClocks()
	return Clocks{c.now().UnixNano(), mono, boot}, nil
}

// timeCommand answers TIME as Redis does: Unix seconds, and microseconds within that second.
func timeCommand(f *frontEnd, w *resp.Writer, _ *client, _ [][]byte) {
	now := f.clock.now()
	w.Array(2)
	w.Bulk(fmt.Sprint(now.Unix()))
	w.Bulk(fmt.Sprint(now.Nanosecond() / 1000))
}
