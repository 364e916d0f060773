package net

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/sys/tcpdiag"
)

func (b *Bench) probeReset(context.Context) error { return tcpdiag.ProbeDestroy() }

// injectReset makes the kernel of each link's sender destroy its connections to the receiver.
func (b *Bench) injectReset(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("idle_ns") {
		return b.injectIdle(ctx, site, d, true)
	}
	watch, err := b.watchSelectedConns(site.Links, d)
	if err != nil {
		return nil, err
	}
	r := &resetInjection{watcher: watch, drops: &b.connDrops, done: make(chan struct{}), params: d}
	if err = ctx.Err(); err == nil {
		err = r.reset()
	}
	if err != nil {
		r.watcher.close()
		return nil, err
	}
	loopCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r.cancel = cancel
	go r.run(loopCtx, fault.NewIntervalGenerator(b.Seed, site.Names()))
	if d.Duration("every") <= 0 {
		return singleReset{r}, nil
	}
	return r, nil
}

// A resetInjection resets the selected connections, once or periodically.
type resetInjection struct {
	watcher *tcpWatcher
	drops   *connDropCounts
	params  fault.Dose
	cancel  context.CancelFunc
	done    chan struct{}
}

func (r *resetInjection) run(ctx context.Context, nextInterval fault.IntervalGenerator) {
	defer close(r.done)
	defer r.watcher.close()
	for due := time.Now(); ; {
		interval := nextInterval(r.params)
		due = due.Add(interval)
		if interval <= 0 || !fault.Sleep(ctx, time.Until(due)) {
			return
		}
		if time.Since(due) > interval { // skip the resets that were missed, instead of sending them in a burst
			due = time.Now()
		}
		_ = r.reset() // the error can be ignored, because the meter detects a missing reset
	}
}

// reset destroys all selected connections on the links. It is no error if a connection closes by itself in the
// meantime.
func (r *resetInjection) reset() error {
	var errs []error
	r.drops.addDropOfAll(r.watcher)
	for _, c := range r.watcher.linkConns() {
		if err := r.watcher.diagSockets[c.link.From].Destroy(c.Conn); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("%s: %w", c.link.From, err))
		}
	}
	return errors.Join(errs...)
}

// Set does nothing, since a reset has no intensity.
func (r *resetInjection) Set(context.Context, fault.Dose) error { return nil }

// Heal stops the periodic resets. The system under test has to reconnect by itself.
func (r *resetInjection) Heal(ctx context.Context) error {
	r.cancel()
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop the resets: %w", ctx.Err())
	}
}

// A singleReset is a reset that does not repeat, and so is done at once.
type singleReset struct{ *resetInjection }

func (r singleReset) Done() <-chan struct{} { return r.done }

// A resetMeter checks that probe connections end, and that they end with a reset.
type resetMeter struct {
	linkMeter
	interval time.Duration // the longest time between two resets; 0 for a single reset
	conns    *tcpProbeSet
}

func newResetMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if d.Has("idle_ns") {
		return newIdleMeter(b, site, d, true)
	}
	m, err := newConnMeter(b, site, d)
	m.controlLinks = nil
	return &resetMeter{linkMeter: m, interval: d.Interval().Max()}, err
}

func (m *resetMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.tcp = newTCPWatcher(m.b, m.links)
	m.tcp.filter = m.filter
	values := map[string]any{"n": len(m.links)}
	// do this before opening probe connections, so that only the target's connections are counted
	m.tcp.recordBaseline(values)
	var err error
	m.conns, err = startTCPProbes(ctx, m.b, m.links, m.filter.Ports[0])
	return fault.Reading{Values: values}, err
}

// Undone always returns "", because resets do not depend on the state of the switch.
func (m *resetMeter) Undone(context.Context, fault.Dose) string { return "" }

// resetNoticeTimeout is a generous limit on the time until both ends of a connection notice a reset.
const resetNoticeTimeout = time.Second

func (m *resetMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.interval > 0 {
		m.observe(ctx, d)
	} else { // a single reset has already happened, or is about to
		for end := time.Now().Add(resetNoticeTimeout); time.Now().Before(end) && m.minClosedConns() == 0; {
			fault.Sleep(context.WithoutCancel(ctx), tcpProbeRedialDelay)
		}
	}
	resets := 0
	orderlyCloses := 0
	fewest := -1
	measuredInterval := m.measuredSpans.Length() // time from one reset to the next
	var bad []string
	for _, c := range m.conns.probes {
		n := 0
		both := slices.Contains(m.links, fault.Link{From: c.link.To, To: c.link.From})
		c.mu.Lock()
		for _, e := range c.endings {
			if e.isReset(both) {
				n++
				continue
			}
			orderlyCloses++
			bad = append(bad, fmt.Sprintf("%s: a connection closed without a reset: %v locally, %v remotely", c.link,
				e.nearErr, e.farErr))
		}
		if last := len(c.endings) - 1; last > 0 {
			measuredInterval = c.endings[last].at.Sub(c.endings[0].at) / time.Duration(last)
		}
		c.mu.Unlock()
		resets += n
		if fewest < 0 || n < fewest {
			fewest = n
		}
		if n == 0 {
			bad = append(bad, fmt.Sprintf("%s: the probe connection was not reset", c.link))
		}
	}
	if want := int(m.measuredSpans.Length()/max(m.interval, 1)) * 2 / 3; m.interval > 0 && fewest < want {
		bad = append(bad, fmt.Sprintf("a probe connection had only %d resets in %s (requested every %s)", fewest,
			fault.FormatDuration(m.measuredSpans.Length()), fault.FormatInterval(d.Interval())))
	}
	left := len(m.tcp.survivingConns(m.tcp.conns()))
	if left > 0 {
		bad = append(bad, fmt.Sprintf("%d of the target's %d connections survived", left, len(m.tcp.baselineConns)))
	}
	values := map[string]any{
		"resets": resets, "looked_ns": int64(m.measuredSpans.Length()), "every_ns": int64(measuredInterval),
		"n": len(m.conns.probes), "tcp_conns": len(m.tcp.baselineConns), "tcp_gone": len(m.tcp.baselineConns) - left,
	}
	why := fmt.Sprintf("%s on %s; %d of the target's %d connections were closed",
		quantity.Plural(resets, "reset"), quantity.Plural(len(m.conns.probes), "probe connection"),
		len(m.tcp.baselineConns)-left,
		len(m.tcp.baselineConns))
	return fault.AnswerFromDeviations(values, why, bad)
}

// minClosedConns returns the lowest number of ended connections that any of the probes has recorded.
func (m *resetMeter) minClosedConns() int {
	fewest := -1
	for _, c := range m.conns.probes {
		c.mu.Lock()
		if n := len(c.endings); fewest < 0 || n < fewest {
			fewest = n
		}
		c.mu.Unlock()
	}
	return fewest
}

// Relapse waits for one more interval, and describes a reset that occurred in it or returns "". It waits only if resets
// are so rare that Healed may have checked between two resets.
func (m *resetMeter) Relapse(ctx context.Context) string {
	if m.interval <= time.Second/2 {
		return ""
	}
	from := time.Now()
	fault.Sleep(ctx, min(m.interval, fault.RecurrenceTimeout))
	for _, c := range m.conns.probes {
		c.mu.Lock()
		again := len(c.endings) > 0 && c.endings[len(c.endings)-1].at.After(from)
		c.mu.Unlock()
		if again {
			return fmt.Sprintf("%s: the probe connection was reset after the heal", c.link)
		}
	}
	return ""
}

func (m *resetMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	fault.Sleep(ctx, max(healCheckDuration, min(2*m.interval, time.Second)))
	w := fault.Spans{{From: from, To: time.Now()}}
	n := 0
	for _, c := range m.conns.probes {
		c.mu.Lock()
		echoed := w.Count(c.echoTimes)
		for _, e := range c.endings {
			if w.Contain(e.at, e.at) {
				echoed = 0
			}
		}
		c.mu.Unlock()
		if echoed == 0 {
			return fault.AnswerNo(map[string]any{"n": n}, "%s: the probe connection does not stay up", c.link)
		}
		n += echoed
	}
	return fault.AnswerYes(map[string]any{"n": n}, "new connections stay up (%d bytes echoed)", n)
}

func (m *resetMeter) Close() error {
	m.conns.close()
	return m.linkMeter.Close()
}
