package net

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// An idleMeter verifies that silent probe connections are dropped: first a connection that was opened before the fault,
// and then new connections, one at a time. The [connFilterMeter] that wraps it checks that busy connections survive.
type idleMeter struct {
	linkMeter
	idleTimeout     time.Duration
	expectReset     bool
	silentProbes    []*silentProbe
	droppedBefore   int // number of the target's connections that were dropped before this fault
	stop            context.CancelFunc
	probeGoroutines sync.WaitGroup
}

// A silentProbe holds the silent connections of one link and counts their outcomes. Only the link's goroutine uses the
// field current.
type silentProbe struct {
	current, spare    *quietConn // current is the connection under test; spare stays silent until the heal
	dropped, survived atomic.Int64
}

const idleReplyTimeout = 150 * time.Millisecond // how long to wait for a byte on a healthy link

func newIdleMeter(b *Bench, site fault.Site, d fault.Dose, reset bool) (fault.Meter, error) {
	m, err := newConnMeter(b, site, d)
	return &idleMeter{linkMeter: m, idleTimeout: d.Duration("idle"), expectReset: reset}, err
}

// silenceTime returns how long a probe connection must stay silent to be certainly dropped.
func (m *idleMeter) silenceTime() time.Duration {
	return m.idleTimeout + 2*idlePollInterval(m.idleTimeout) + 250*time.Millisecond
}

func (m *idleMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	for _, l := range m.links {
		p := new(silentProbe)
		m.silentProbes = append(m.silentProbes, p)
		if p.current, err = m.openQuietConn(ctx, l); err != nil {
			return r, err
		}
		if p.spare, err = m.openQuietConn(ctx, l); err != nil {
			return r, err
		}
	}
	m.Fires()
	return fault.Reading{Values: map[string]any{"n": len(m.links)}}, nil
}

func (m *idleMeter) Fires() { m.droppedBefore = m.b.connDrops.count(m.links, m.filter, m.idleTimeout) }

// isDropped sends a byte, and reports whether the connection was dropped in the way the fault requests: reset or
// blackholed.
func (m *idleMeter) isDropped(f *quietConn) bool {
	_, _ = f.near.Write([]byte{1}) // the read at the far end shows the outcome
	var err error
	for range 2 { // retry once, since the first deadline may pass while this process is stalled
		f.far.SetReadDeadline(time.Now().Add(idleReplyTimeout + m.b.linkDelay(f.probe.link)))
		if _, err = f.far.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return m.expectReset && (errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNABORTED))
		}
	}
	return !m.expectReset
}

func (m *idleMeter) runProbeLoop(ctx context.Context, l fault.Link, p *silentProbe) {
	for clock.Sleep(ctx, m.silenceTime()+m.b.linkDelay(l)) {
		switch {
		case p.current == nil:
		case m.isDropped(p.current):
			p.dropped.Add(1)
		default:
			p.survived.Add(1)
		}
		p.current.close()
		p.current, _ = m.openQuietConn(ctx, l) // another fault may prevent connecting; current is then nil
	}
}

func (m *idleMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.stop == nil {
		probeCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
		m.stop = stop
		for i, p := range m.silentProbes {
			m.probeGoroutines.Go(func() { m.runProbeLoop(probeCtx, m.links[i], p) })
		}
	}
	<-ctx.Done()

	s := idleSamples{SilenceTime: m.silenceTime()}
	for i, p := range m.silentProbes {
		s.Links = append(s.Links, idleLink{Link: m.links[i], Dropped: p.dropped.Load(), Survived: p.survived.Load()})
	}
	s.TargetDrops = m.b.connDrops.count(m.links, m.filter, m.idleTimeout) - m.droppedBefore
	return fault.Judge(judgeIdle, s, d)
}

func (m *idleMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	s := echoSamples{Conns: len(m.silentProbes)}
	for i, p := range m.silentProbes {
		var err error
		if p.spare == nil || m.expectReset {
			p.spare.close()
			p.spare, err = m.openQuietConn(ctx, m.links[i])
		}
		if err == nil {
			err = p.spare.echo()
		}
		if err != nil {
			s.FailedLink = m.links[i]
			s.Failure = err.Error()
			break
		}
	}
	return fault.JudgeHeal(judgeIdleHeal, s)
}

// Relapse waits for one more idle timeout, unless that is too long, and checks that the silent connections survive it.
func (m *idleMeter) Relapse(ctx context.Context) string {
	if m.silenceTime() > fault.RecurrenceTimeout || !clock.Sleep(ctx, m.silenceTime()) {
		return ""
	}
	for i, p := range m.silentProbes {
		if m.isDropped(p.spare) {
			return fmt.Sprintf("%s: a silent probe connection was dropped after the heal", m.links[i])
		}
	}
	return ""
}

func (m *idleMeter) Close() error {
	if m.stop != nil {
		m.stop()
	}
	m.probeGoroutines.Wait()
	for _, p := range m.silentProbes {
		p.current.close()
		p.spare.close()
	}
	return m.linkMeter.Close()
}
