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
)

// An idleMeter verifies that silent probe connections are dropped: first a connection that was opened before the fault,
// and then new connections, one at a time. The [connFilterMeter] that wraps it checks that busy connections survive.
type idleMeter struct {
	linkMeter
	idle          time.Duration
	reset         bool
	silent        []*silentProbe
	droppedBefore int // number of the target's connections that were dropped before this fault
	stop          context.CancelFunc
	probing       sync.WaitGroup
}

// A silentProbe holds the silent connections of one link and counts their outcomes. Only the link's goroutine uses the
// field current.
type silentProbe struct {
	next, spare       *quietConn // current is the connection under test; spare stays silent until the heal
	dropped, survived atomic.Int64
}

const idleReplyTimeout = 150 * time.Millisecond // how long to wait for a byte on a healthy link

func meterIdle(b *Bench, site fault.Site, d fault.Dose, reset bool) (fault.Meter, error) {
	m, err := newConnMeter(b, site, d)
	return &idleMeter{linkMeter: m, idle: d.Duration("idle"), reset: reset}, err
}

// silenceTime returns how long a probe connection must stay silent to be certainly dropped.
func (m *idleMeter) silenceTime() time.Duration {
	return m.idle + 2*idlePollInterval(m.idle) + 250*time.Millisecond
}

func (m *idleMeter) Baseline(ctx context.Context) (r fault.Reading, err error) {
	for _, l := range m.links {
		p := new(silentProbe)
		m.silent = append(m.silent, p)
		if p.next, err = m.openQuietConn(ctx, l); err != nil {
			return r, err
		}
		if p.spare, err = m.openQuietConn(ctx, l); err != nil {
			return r, err
		}
	}
	m.Fires()
	return fault.Reading{Values: map[string]any{"n": len(m.links)}}, nil
}

func (m *idleMeter) Fires() { m.droppedBefore = m.b.drops.count(m.links, m.filter, m.idle) }

// isDropped sends a byte, and reports whether the connection was dropped in the way the fault requests: reset or
// blackholed.
func (m *idleMeter) isDropped(f *quietConn) bool {
	_, _ = f.near.Write([]byte{1}) // the read at the far end shows the outcome
	var err error
	for range 2 { // retry once, since the first deadline may pass while this process is stalled
		f.far.SetReadDeadline(time.Now().Add(idleReplyTimeout + m.b.linkDelay(f.c.link)))
		if _, err = f.far.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return m.reset && (errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.ECONNABORTED))
		}
	}
	return !m.reset
}

func (m *idleMeter) probe(ctx context.Context, l fault.Link, p *silentProbe) {
	for fault.Sleep(ctx, m.silenceTime()+m.b.linkDelay(l)) {
		switch {
		case p.next == nil:
		case m.isDropped(p.next):
			p.dropped.Add(1)
		default:
			p.survived.Add(1)
		}
		p.next.close()
		p.next, _ = m.openQuietConn(ctx, l) // another fault may prevent connecting; current is then nil
	}
}

func (m *idleMeter) Measure(ctx context.Context, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.stop == nil {
		probeCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
		m.stop = stop
		for i, p := range m.silent {
			m.probing.Go(func() { m.probe(probeCtx, m.links[i], p) })
		}
	}
	<-ctx.Done()
	var found fault.Findings
	var dropped, all int64
	for i, p := range m.silent {
		gone := p.dropped.Load()
		n := gone + p.survived.Load()
		dropped += gone
		all += n
		if n == 0 {
			found.TooFew(m.silenceTime()+time.Second, "%s: no probe connection was silent for long enough", m.links[i])
		} else if 2*gone <= n {
			found.Wrong("%s: %d of %d silent probe connections survived", m.links[i], n-gone, n)
		}
	}
	target := m.b.drops.count(m.links, m.filter, m.idle) - m.droppedBefore
	return found.Answer(map[string]any{"silent": dropped, "n": all, "tcp_dropped": target},
		fmt.Sprintf("dropped %d of the target's connections and %d of %d silent probes", target, dropped, all))
}

func (m *idleMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	values := map[string]any{"n": len(m.silent)}
	for i, p := range m.silent {
		var err error
		if p.spare == nil || m.reset {
			p.spare.close()
			p.spare, err = m.openQuietConn(ctx, m.links[i])
		}
		if err == nil {
			err = p.spare.echo()
		}
		if err != nil {
			return fault.No(values, "%s: a probe connection carries no data: %v", m.links[i], err)
		}
	}
	return fault.Yes(values, "all %d probe connections carry data again", len(m.silent))
}

// Relapse waits for one more idle timeout, unless that is too long, and checks that the silent connections survive it.
func (m *idleMeter) Relapse(ctx context.Context) string {
	if m.silenceTime() > fault.RelapseWithin || !fault.Sleep(ctx, m.silenceTime()) {
		return ""
	}
	for i, p := range m.silent {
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
	m.probing.Wait()
	for _, p := range m.silent {
		p.next.close()
		p.spare.close()
	}
	return m.linkMeter.Close()
}
