package tool

import (
	"math"
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/workload"
)

const never = time.Duration(math.MaxInt64)

// A meter records the requests of one source. It starts with the link, and changes to the tool's output for good at the
// first line with measurements. Its times count from the creation of the [Load].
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

	succeeded int           // requests of the current process, also outside the timeline
	firstCall time.Duration // of those
	lastError string
}

// add records a request; the caller holds the lock.
func (m *meter) add(source run.Source, r request) {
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
	if source != m.source || m.err != nil {
		return
	}
	r.due = r.due - m.zero
	r.call = r.call - m.zero
	r.done = r.done - m.zero
	m.spool.add(r)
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

// use discards what another source recorded.
func (m *meter) use(source run.Source) {
	if source == m.source || m.err != nil {
		return
	}
	_ = m.spool.file.Close() // its content is discarded
	m.source = source
	m.counts = run.LoadData{}
	m.spool, m.err = createSpool(m.path)
}

// line measures one line of output.
func (m *meter) line(p *parser, text []byte, at time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	final := at >= m.end && m.source == run.FromLink // one summary of the whole run says less than the link
	interval := p.parse(text, at, time.Now(), func(r request) {
		if !r.mean {
			m.add(run.FromRequests, r)
		} else if !final {
			m.add(run.FromIntervals, r)
		}
	})
	if interval > 0 {
		m.intervals = append(m.intervals, interval)
		m.summed = at
	}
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
