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

// A requestRecorder records the tool's requests from one source. It starts with the captured network traffic, and
// switches permanently to the tool's output at the first line with measurements. If the output has only interval
// summaries, it also keeps recording the captured round trips. Its times count from the creation of the [Load].
type requestRecorder struct {
	mu        sync.Mutex
	spoolPath string
	spool     *spool
	err       error
	source    run.Source
	// timelineStart and timelineEnd bound the period whose requests are recorded. Both are never until the timeline
	// starts.
	timelineStart, timelineEnd time.Duration

	counts        run.LoadData
	liveMetrics   workload.LatencyMeter
	intervals     []time.Duration
	lastSummaryAt time.Duration // when the latest summary arrived

	roundTrips    int64         // the number of captured round trips since the latest summary
	roundTripTime time.Duration // total duration of those round trips
	// meanRoundTrip is the mean duration of the captured round trips in the latest interval that had any. It is 0
	// before that.
	meanRoundTrip time.Duration
	usedLinkMean  bool // a summary used meanRoundTrip as its latency

	// succeeded counts the successful requests of the tool's current process, including those outside the timeline.
	succeeded int
	firstCall time.Duration // call time of the first of those requests
	lastError string
}

// add records a request from the given source. The caller must hold m.mu.
func (m *requestRecorder) add(source run.Source, r request) {
	if source == run.FromLink {
		m.roundTrips++
		m.roundTripTime += r.done - r.due
	}
	if r.outcome != history.OK {
		m.lastError = r.err
	} else {
		m.succeeded++
		if m.succeeded == 1 {
			m.firstCall = r.call
		}
	}
	if r.done < m.timelineStart || r.due >= m.timelineEnd {
		return
	}
	if m.source == run.FromLink {
		m.switchSource(source)
	}
	r.supplementary = source == run.FromLink && m.source == run.FromIntervals
	if (source != m.source && !r.supplementary) || m.err != nil {
		return
	}
	r.due -= m.timelineStart
	r.call -= m.timelineStart
	r.done -= m.timelineStart
	m.spool.add(r)
	if r.supplementary {
		return
	}
	m.liveMetrics.Add(r.outcome == history.OK, int64(r.done-r.due))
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

// switchSource switches from the captured traffic to the tool's output. The round trips recorded so far are kept only
// if the output consists of summaries.
func (m *requestRecorder) switchSource(source run.Source) {
	if source == m.source || m.err != nil {
		return
	}
	old := m.spool
	defer old.file.Close()
	m.source = source
	m.counts = run.LoadData{}
	if m.err = os.Remove(m.spoolPath); m.err != nil {
		return
	}
	m.spool, m.err = createSpool(m.spoolPath)
	if m.err == nil && source == run.FromIntervals {
		m.err = old.copyAsSupplementary(m.spool)
	}
}

// addLine parses one line of output and records its requests.
func (m *requestRecorder) addLine(p *outputParser, text []byte, at time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// A summary that first appears after the end of the timeline covers the whole run, and is less informative than the
	// captured traffic.
	final := at >= m.timelineEnd && m.source == run.FromLink
	if m.roundTrips > 0 {
		m.meanRoundTrip = m.roundTripTime / time.Duration(m.roundTrips)
	}
	interval := p.parseLine(text, at, time.Now(), func(r request) {
		switch {
		case !r.fromSummary:
			m.add(run.FromRequests, r)
		case final:
		case !r.noLatency:
			m.add(run.FromIntervals, r)
		case m.meanRoundTrip > 0:
			m.usedLinkMean = true
			r.due = r.done - m.meanRoundTrip
			r.call = r.due
			m.add(run.FromIntervals, r)
		}
	})
	if interval > 0 {
		m.intervals = append(m.intervals, interval)
		m.lastSummaryAt = at
		m.roundTrips = 0
		m.roundTripTime = 0
	}
}

// maxDroppedShare is the share of packets that the capture may drop. If it drops more and the tool prints summaries,
// the report omits the latency percentiles from the captured traffic.
const maxDroppedShare = 0.001

// completeReport fills in the fields of t that describe the source of the measurements. t must already hold the packet
// counts of the capture.
func (m *requestRecorder) completeReport(t run.Tool) run.Tool {
	t.Source = m.source
	t.Interval = int64(m.medianInterval())
	if m.source == run.FromIntervals {
		intact := !t.Multiplexed && float64(t.Dropped) <= maxDroppedShare*float64(t.Packets+t.Dropped)
		t.LinkMean = m.usedLinkMean
		t.LinkLatency = m.usedLinkMean || (m.meanRoundTrip > 0 && intact)
	}
	if m.source != run.FromLink && !t.LinkLatency { // no measurement depends on the capture
		t.Packets = 0
		t.Dropped = 0
		t.Multiplexed = false
	}
	return t
}

// medianInterval returns the median length of the summaries' intervals, or 0.
func (m *requestRecorder) medianInterval() time.Duration {
	if m.source != run.FromIntervals {
		return 0
	}
	slices.Sort(m.intervals)
	return m.intervals[len(m.intervals)/2]
}

func (m *requestRecorder) flush() error {
	if m.err == nil {
		m.err = m.spool.rec.Flush()
	}
	return m.err
}
