package net

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/tcpdiag"
)

func (b *Bench) probeReset(context.Context) error { return tcpdiag.ProbeDestroy() }

// injectReset makes the kernel of each link's sender destroy its connections to the receiver.
func (b *Bench) injectReset(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if d.Has("idle_ns") {
		return b.injectIdle(ctx, site, d, true)
	}
	return fault.InjectIndependently(ctx, site, d, b.resetTogether)
}

func (b *Bench) resetTogether(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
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
		if interval <= 0 || !fault.AwaitRepetition(ctx, due, interval) {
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
	return &resetMeter{linkMeter: m, interval: d.Interval().Max()}, err
}

func (m *resetMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	r := m.watchConns(m.links) // before the probes connect, so that only the target's connections count
	var err error
	m.conns, err = startTCPProbes(ctx, m.b, m.links, m.filter.Ports[0])
	return r, err
}

// Undone always returns "", because resets do not depend on the state of the switch.
func (m *resetMeter) Undone(context.Context, fault.Dose) string { return "" }

// resetNoticeTimeout is a generous limit on the time until both ends of a connection notice a reset.
const resetNoticeTimeout = time.Second

func (m *resetMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if m.interval > 0 {
		m.observe(ctx)
	} else { // a single reset has already happened, or is about to
		for end := time.Now().Add(resetNoticeTimeout); time.Now().Before(end) && m.minClosedConns() == 0; {
			clock.Sleep(context.WithoutCancel(ctx), tcpProbeRedialDelay)
		}
	}

	s := resetSamples{Interval: m.interval, Duration: m.measuredSpans.Length()}
	for _, c := range m.conns.probes {
		s.Conns = append(s.Conns, c.sample(m.measuredSpans))
	}
	s.Survivors = m.tcp.countSurvivors()
	return fault.Judge(judgeReset, s, d)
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
	clock.Sleep(ctx, min(m.interval, fault.RecurrenceTimeout))
	for _, c := range m.conns.probes {
		c.mu.Lock()
		again := len(c.endings) > 0 && c.endings[len(c.endings)-1].At.After(from)
		c.mu.Unlock()
		if again {
			return fmt.Sprintf("%s: the probe connection was reset after the heal", c.link)
		}
	}
	return ""
}

func (m *resetMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	from := time.Now()
	clock.Sleep(ctx, max(healCheckDuration, min(2*m.interval, time.Second)))
	w := fault.Spans{{From: from, To: time.Now()}}

	var conns []connSample
	for _, c := range m.conns.probes {
		s := c.sample(w)
		s.Endings = slices.DeleteFunc(s.Endings, func(e connEnding) bool { return !w.Contain(e.At, e.At) })
		conns = append(conns, s)
	}
	return fault.JudgeHeal(judgeResetHeal, conns)
}

func (m *resetMeter) Close() error {
	m.conns.close()
	return m.linkMeter.Close()
}
