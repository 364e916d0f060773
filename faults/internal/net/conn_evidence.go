package net

import (
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
)

const (
	minResetFraction = 2.0 / 3 // fraction of the periodic resets that each probe connection must get
	maxLateBytes     = 2       // bytes that may have arrived before a fault and be read only after it began
	// minHalfOpenPassRate is the fraction of the unaffected connection attempts that must
	// succeed.
	minHalfOpenPassRate = 0.8
)

// A connSample is what the probe connections on one link have seen.
type connSample struct {
	Link              fault.Link
	Delivered, Echoed int // bytes that arrived at the listening end, and back at the dialing end
	Endings           []connEnding
}

// A connEnding records when and how a probe connection ended.
type connEnding struct {
	At              time.Time
	NearErr, FarErr string // the errors that the dialing and the listening end received
	Reset           bool   // whether the listening end got an RST
	Aborted         bool   // whether the listening end's own kernel aborted the connection
}

// resetSamples are the samples of net.reset.
type resetSamples struct {
	Conns     []connSample
	Interval  time.Duration // the longest time between two resets; 0 for a single reset
	Duration  time.Duration // length of the measurement
	Survivors proportion    // the target's connections from the baseline that are still open
}

// judgeReset checks that probe connections were reset often enough, and that none of the target's survived.
func judgeReset(s resetSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	total, fewest := 0, math.MaxInt
	measuredInterval := s.Duration // time from one reset to the next
	for _, c := range s.Conns {
		resets := s.checkEndings(&f, c)
		total += resets
		fewest = min(fewest, resets)
		if last := len(c.Endings) - 1; last > 0 {
			measuredInterval = c.Endings[last].At.Sub(c.Endings[0].At) / time.Duration(last)
		}
	}

	if s.Interval > 0 && fewest < int(minResetFraction*float64(s.Duration/s.Interval)) {
		f.Mismatch("a probe connection had only %d resets in %s (requested every %s)", fewest,
			fault.FormatDuration(s.Duration), fault.FormatInterval(d.Interval()))
	}
	if s.Survivors.K > 0 {
		f.Mismatch("%d of the target's %d connections survived", s.Survivors.K, s.Survivors.N)
	}

	closed := s.Survivors.N - s.Survivors.K
	values := map[string]any{
		"resets": total, "looked_ns": int64(s.Duration), "every_ns": int64(measuredInterval),
		"n": len(s.Conns), "tcp_conns": s.Survivors.N, "tcp_gone": closed,
	}
	why := fmt.Sprintf("%s on %s; %d of the target's %d connections were closed",
		quantity.Plural(total, "reset"), quantity.Plural(len(s.Conns), "probe connection"), closed, s.Survivors.N)
	return f.Answer(values, why)
}

// checkEndings checks that the connections of one link ended with a reset, and returns how many did.
func (s resetSamples) checkEndings(f *fault.Findings, c connSample) (resets int) {
	// If the fault resets both ends, the kernel of the listening end may abort the connection before the RST arrives.
	reverse := fault.Link{From: c.Link.To, To: c.Link.From}
	resetsBothEnds := slices.ContainsFunc(s.Conns, func(other connSample) bool { return other.Link == reverse })

	for _, e := range c.Endings {
		if e.Reset || (resetsBothEnds && e.Aborted) {
			resets++
		} else {
			f.Mismatch("%s: a connection closed without a reset: %s locally, %s remotely", c.Link, e.NearErr, e.FarErr)
		}
	}
	if resets == 0 {
		f.Mismatch("%s: the probe connection was not reset", c.Link)
	}
	return resets
}

// judgeResetHeal checks that the probe connections have carried data and stayed open since the heal.
func judgeResetHeal(conns []connSample) (fault.Reading, fault.Answer, error) {
	echoed := 0
	for _, c := range conns {
		if c.Echoed == 0 || len(c.Endings) > 0 {
			return fault.AnswerNo(map[string]any{"n": echoed}, "%s: the probe connection does not stay up", c.Link)
		}
		echoed += c.Echoed
	}
	return fault.AnswerYes(map[string]any{"n": echoed}, "new connections stay up (%d bytes echoed)", echoed)
}

// halfOpenSamples are the samples of net.halfopen.
type halfOpenSamples struct {
	Conns     []connSample  // the probe connections that were opened before the fault
	Dials     proportion    // the attempts to open a new connection that succeeded
	Duration  time.Duration // length of the measurement
	Survivors proportion    // the target's connections from the baseline that are still open
}

// judgeHalfOpen checks that established connections stay open but carry no data, that new connections pass or fail as
// requested.
func judgeHalfOpen(s halfOpenSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	silent := 0
	for _, c := range s.Conns {
		switch {
		case c.Delivered > maxLateBytes:
			f.Mismatch("%s: an established connection still delivered %d bytes", c.Link, c.Delivered)
		case c.Echoed > maxLateBytes && !d.Bool("one_way"):
			f.Mismatch("%s: an established connection still returned %d bytes", c.Link, c.Echoed)
		case len(c.Endings) > 0:
			f.Mismatch("%s: an established connection was closed: %s locally, %s remotely", c.Link,
				c.Endings[0].NearErr, c.Endings[0].FarErr)
		default:
			silent++
		}
	}

	switch dropsNew := d.String("new") == "drop"; {
	case s.Dials.N == 0:
		needed := fault.EstimateSamplingTime(s.Duration, 0, 1)
		f.TooFewSamples(needed, "no connection attempt in %s", fault.FormatDuration(s.Duration))
	case dropsNew && s.Dials.K > 0:
		f.Mismatch("%d of %d connection attempts succeeded", s.Dials.K, s.Dials.N)
	case !dropsNew && float64(s.Dials.K) < minHalfOpenPassRate*float64(s.Dials.N):
		f.Mismatch("only %d of %d connection attempts succeeded", s.Dials.K, s.Dials.N)
	}

	values := map[string]any{
		"silent": silent, "n": len(s.Conns), "connects": s.Dials.K, "connects_n": s.Dials.N,
		"tcp_conns": s.Survivors.N, "tcp_open": s.Survivors.K,
	}
	why := fmt.Sprintf("%d of %d probe connections are half-open; %d of %d new connections succeeded, "+
		"%d of the target's %d connections are still open",
		silent, len(s.Conns), s.Dials.K, s.Dials.N, s.Survivors.K, s.Survivors.N)
	return f.Answer(values, why)
}

// echoSamples are the result of sending a byte on each probe connection after a heal, up to the first failure.
type echoSamples struct {
	Conns      int
	FailedLink fault.Link
	Failure    string // the error on FailedLink; "" if all connections carried the byte
}

func judgeHalfOpenHeal(s echoSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"n": s.Conns}
	if s.Failure != "" {
		return fault.AnswerNo(values, "%s: a blackholed connection still carries no data: %s", s.FailedLink, s.Failure)
	}
	return fault.AnswerYes(values, "all %d blackholed probe connections carry data again", s.Conns)
}

// idleSamples are the samples of a fault that drops idle connections.
type idleSamples struct {
	Links       []idleLink
	SilenceTime time.Duration // how long each probe connection stayed silent
	TargetDrops int           // number of the target's connections that the fault has dropped
}

// An idleLink counts the outcomes of the silent probe connections on one link.
type idleLink struct {
	Link              fault.Link
	Dropped, Survived int64
}

// judgeIdle checks that most of the silent connections on each link were dropped.
func judgeIdle(s idleSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var dropped, all int64
	for _, l := range s.Links {
		n := l.Dropped + l.Survived
		dropped += l.Dropped
		all += n
		if n == 0 {
			f.TooFewSamples(s.SilenceTime+time.Second, "%s: no probe connection was silent for long enough", l.Link)
		} else if l.Dropped <= l.Survived {
			f.Mismatch("%s: %d of %d silent probe connections survived", l.Link, l.Survived, n)
		}
	}

	why := fmt.Sprintf("dropped %d of the target's connections and %d of %d silent probes", s.TargetDrops, dropped, all)
	return f.Answer(map[string]any{"silent": dropped, "n": all, "tcp_dropped": s.TargetDrops}, why)
}

func judgeIdleHeal(s echoSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"n": s.Conns}
	if s.Failure != "" {
		return fault.AnswerNo(values, "%s: a probe connection carries no data: %s", s.FailedLink, s.Failure)
	}
	return fault.AnswerYes(values, "all %d probe connections carry data again", s.Conns)
}
