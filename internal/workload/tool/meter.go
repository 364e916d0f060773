package tool

import (
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/workload"
)

const never = time.Duration(math.MaxInt64)

// A meter records the requests of one source. It starts with the link, and changes to the tool's output for good at the
// first line with measurements. Beside summaries it goes on recording the link.
// Its times count from the creation of the [Load].
type meter struct {
	mu        sync.Mutex
	path      string
	spool     *spool
	err       error
	source    run.Source
	zero, end time.Duration // of the timeline; never until it starts

	counts    run.LoadData
	live      workload.Meter
	intervals []time.Duration
	summed    time.Duration // arrival of the latest summary

	trips    int64         // round trips on the link since the latest summary
	tripTime time.Duration // their sum
	tripMean time.Duration // of the latest summary that had any; 0 if none had
	linkMean bool          // a summary took tripMean as its latency

	succeeded int           // requests of the current process, also outside the timeline
	firstCall time.Duration // of those
	lastError string
}

// add records a request; the caller holds the lock.
func (m *meter) add(source run.Source, r request) {
	if source == run.FromLink {
		m.trips++
		m.tripTime += r.done - r.due
	}
	if r.outcome != history.OK {
		m.lastError = r.err
	} else {
		m.succeeded++
		if m.succeeded == 1 {
			m.firstCall = r.call
		}
	}
	if r.done < m.zero || r.due >= m.end {
		return
	}
	if m.source == run.FromLink {
		m.use(source)
	}
	r.beside = source == run.FromLink && m.source == run.FromIntervals
	if source != m.source && !r.beside || m.err != nil {
		return
	}
	r.due -= m.zero
	r.call -= m.zero
	r.done -= m.zero
	m.spool.add(r)
	if r.beside {
		return
	}
	m.live.Add(r.outcome == history.OK, int64(r.done-r.due))
	m.counts.Sent++
	switch r.outcome {
	case history.OK:
		m.counts.OK++
	case history.Fail:
		m.counts.Fail++
	default:
		m.counts.Unknown++
	}
}

// use changes from the link to the output. The round trips so far are kept only beside summaries.
func (m *meter) use(source run.Source) {
	if source == m.source || m.err != nil {
		return
	}
	old := m.spool
	defer old.file.Close()
	m.source = source
	m.counts = run.LoadData{}
	if m.err = os.Remove(m.path); m.err != nil {
		return
	}
	m.spool, m.err = createSpool(m.path)
	if m.err == nil && source == run.FromIntervals {
		m.err = old.copyBeside(m.spool)
	}
}

// line measures one line of output.
func (m *meter) line(p *parser, text []byte, at time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	final := at >= m.end && m.source == run.FromLink // one summary of the whole run says less than the link
	if m.trips > 0 {
		m.tripMean = m.tripTime / time.Duration(m.trips)
	}
	interval := p.parse(text, at, time.Now(), func(r request) {
		switch {
		case !r.mean:
			m.add(run.FromRequests, r)
		case final:
		case !r.untimed:
			m.add(run.FromIntervals, r)
		case m.tripMean > 0:
			m.linkMean = true
			r.due = r.done - m.tripMean
			r.call = r.due
			m.add(run.FromIntervals, r)
		}
	})
	if interval > 0 {
		m.intervals = append(m.intervals, interval)
		m.summed = at
		m.trips = 0
		m.tripTime = 0
	}
}

// maxUncaptured is the share of dropped packets beyond which the link's percentiles are not offered beside summaries.
const maxUncaptured = 0.001

// describe completes the report of a capture with the sources of the measurements.
func (m *meter) describe(t run.Tool) run.Tool {
	t.Source = m.source
	t.Interval = int64(m.interval())
	if m.source == run.FromIntervals {
		intact := !t.Multiplexed && float64(t.Dropped) <= maxUncaptured*float64(t.Packets+t.Dropped)
		t.LinkMean = m.linkMean
		t.LinkLatency = m.linkMean || m.tripMean > 0 && intact
	}
	if m.source != run.FromLink && !t.LinkLatency { // no measurement depends on the capture
		t.Packets = 0
		t.Dropped = 0
		t.Multiplexed = false
	}
	return t
}

// interval returns the median length of the summaries' intervals, or 0.
func (m *meter) interval() time.Duration {
	if m.source != run.FromIntervals {
		return 0
	}
	slices.Sort(m.intervals)
	return m.intervals[len(m.intervals)/2]
}

func (m *meter) flush() error {
	if m.err == nil {
		m.err = m.spool.rec.Flush()
	}
	return m.err
}
