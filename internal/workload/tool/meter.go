package tool

import (
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/workload"
)

// never is a time that is later than any real time.
const never = time.Duration(math.MaxInt64)

// A requestRecorder records the tool's requests. At first it takes them from the captured network traffic. Once the
// tool prints a line with measurements, it takes them from the tool's output instead. If the output has only interval
// summaries, it also keeps recording the captured round trips. Its times count from the creation of the [Load].
type requestRecorder struct {
	mu        sync.Mutex
	spoolPath string
	spool     *spool
	err       error
	source    run.Source
	// printedSource is the kind of measurement that the tool printed last, also before the timeline, or "" if none.
	printedSource run.Source
	// timelineStart and timelineEnd bound the period whose requests are recorded. Both equal [never] until the timeline
	// starts.
	timelineStart, timelineEnd time.Duration

	counts           run.LoadData
	liveMetrics      workload.LatencyMeter
	summaryIntervals []time.Duration
	lastSummaryAt    time.Duration // when the latest summary arrived

	roundTrips    int64         // the number of captured round trips since the latest summary
	roundTripTime time.Duration // total duration of the captured round trips since the latest summary
	// meanRoundTrip is the mean duration of the captured round trips in the latest interval that had any. It is 0
	// before that.
	meanRoundTrip     time.Duration
	usedMeanRoundTrip bool // a summary had no mean latency, so meanRoundTrip was used instead

	// successCount counts the successful requests of the tool's current process, including those outside the timeline.
	successCount     int
	firstSuccessCall time.Duration // call time of the current process's first successful request
	lastError        string
}

// add records a request from the given source. The caller must hold rr.mu.
func (rr *requestRecorder) add(source run.Source, r request) {
	if source == run.FromLink {
		rr.roundTrips++
		rr.roundTripTime += r.done - r.due
	} else {
		rr.printedSource = source
	}
	if r.outcome != history.OK {
		rr.lastError = r.err
	} else {
		rr.successCount++
		if rr.successCount == 1 {
			rr.firstSuccessCall = r.call
		}
	}
	if r.done < rr.timelineStart || r.due >= rr.timelineEnd {
		return
	}
	if rr.source == run.FromLink {
		rr.switchSource(source)
	}
	r.supplementary = source == run.FromLink && rr.source == run.FromIntervals
	if (source != rr.source && !r.supplementary) || rr.err != nil {
		return
	}
	r.due -= rr.timelineStart
	r.call -= rr.timelineStart
	r.done -= rr.timelineStart
	rr.spool.add(r)
	if r.supplementary {
		return
	}
	if r.err != history.DroppedByToolText {
		op := history.Op{Kind: history.ToolRequest, Outcome: r.outcome, Due: int64(r.due), Return: int64(r.done)}
		rr.liveMetrics.Add(opstats.LatencyRule{}.Latency(&op))
	}
	rr.counts.Sent++
	switch r.outcome {
	case history.OK:
		rr.counts.OK++
	case history.Fail:
		rr.counts.Fail++
	default:
		rr.counts.Unknown++
	}
}

// switchSource switches from the captured traffic to the tool's output. The round trips recorded so far are kept only
// if the output consists of summaries.
func (rr *requestRecorder) switchSource(source run.Source) {
	if source == rr.source || rr.err != nil {
		return
	}
	old := rr.spool
	defer old.file.Close()
	rr.source = source
	rr.counts = run.LoadData{}
	if rr.err = os.Remove(rr.spoolPath); rr.err != nil {
		return
	}
	rr.spool, rr.err = createSpool(rr.spoolPath)
	if rr.err == nil && source == run.FromIntervals {
		rr.err = old.copyAsSupplementary(rr.spool)
	}
}

// addLine parses one line of output and records its requests.
func (rr *requestRecorder) addLine(p *outputParser, text []byte, at time.Duration) {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	// Ignore a summary if the tool prints none until after the timeline. It covers the whole run, and is less
	// informative than the captured traffic.
	final := at >= rr.timelineEnd && rr.source == run.FromLink
	if rr.roundTrips > 0 {
		rr.meanRoundTrip = rr.roundTripTime / time.Duration(rr.roundTrips)
	}
	interval := p.parseLine(text, at, time.Now(), func(r request) {
		switch {
		case !r.fromSummary && r.err == history.DroppedByToolText:
			// Dropped requests alone must not replace the measurements from the link.
			if rr.printedSource != "" {
				rr.add(rr.printedSource, r)
			}
		case !r.fromSummary:
			rr.add(run.FromRequestLines, r)
		case final:
		case !r.noLatency:
			rr.add(run.FromIntervals, r)
		case rr.meanRoundTrip > 0:
			rr.usedMeanRoundTrip = true
			r.due = r.done - rr.meanRoundTrip
			r.call = r.due
			rr.add(run.FromIntervals, r)
		}
	})
	if interval > 0 {
		rr.summaryIntervals = append(rr.summaryIntervals, interval)
		rr.lastSummaryAt = at
		rr.roundTrips = 0
		rr.roundTripTime = 0
	}
}

// completeReport fills in the fields of t that describe the source of the measurements. t must already hold the packet
// counts of the capture.
func (rr *requestRecorder) completeReport(t run.Tool) run.Tool {
	t.Source = rr.source
	t.Interval = int64(rr.medianInterval())
	if rr.source == run.FromIntervals {
		intact := t.UnreliableLatency() == ""
		t.LinkMean = rr.usedMeanRoundTrip
		t.LinkLatency = rr.usedMeanRoundTrip || (rr.meanRoundTrip > 0 && intact)
	}
	if rr.source != run.FromLink && !t.LinkLatency { // The captured traffic was not used, so omit its statistics.
		t.Packets = 0
		t.Dropped = 0
		t.Multiplexed = false
		t.OpaqueReplies = false
	}
	return t
}

// medianInterval returns the median length of the summaries' intervals, or 0.
func (rr *requestRecorder) medianInterval() time.Duration {
	if rr.source != run.FromIntervals {
		return 0
	}
	slices.Sort(rr.summaryIntervals)
	return rr.summaryIntervals[len(rr.summaryIntervals)/2]
}

func (rr *requestRecorder) flush() error {
	if rr.err == nil {
		rr.err = rr.spool.rec.Flush()
	}
	return rr.err
}
