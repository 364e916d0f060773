package kvserver

import (
	"slices"
	"time"
)

// A window decides when a leader sends its next message, a log entry or a heartbeat for reads, while earlier ones are
// still in flight.
//
// A message's latency has two parts. The link's delay is the same for any number of messages, so waiting for it gains
// nothing. The rest is service time: CPU, fsync and bandwidth. Messages queue for that, and one large message costs
// less than several small ones. So if the link's delay is the larger part, the next message follows after twice the
// service time. Otherwise it waits for the answer, unless that is so late that the link may have become longer.
type window struct {
	limit  int         // the most messages in flight
	sentAt []time.Time // of the messages in flight, oldest first

	latencies  [5]time.Duration // of the last answered messages; their median ignores a short stall
	numAnswers int
}

// These keep the scheduler's noise on a fast link from splitting batches.
const (
	minSendGap    = time.Millisecond
	minLinkDelay  = 3 * time.Millisecond // a busy CPU delays a probe by about as much
	minLateAnswer = 8 * time.Millisecond
)

func (w *window) isEmpty() bool { return len(w.sentAt) == 0 }
func (w *window) isFull() bool  { return len(w.sentAt) >= w.limit }

// typicalLatency returns the median of the last latencies.
func (w *window) typicalLatency() time.Duration {
	sorted := w.latencies
	slices.Sort(sorted[:])
	return sorted[len(sorted)/2]
}

// waitTime returns how long the next message must wait, unless an answer arrives first. The window must be neither
// empty nor full.
func (w *window) waitTime(now time.Time, linkDelay time.Duration) time.Duration {
	latency := w.typicalLatency()
	serviceTime := latency - linkDelay
	gap := max(2*serviceTime, latency/time.Duration(w.limit))
	if waitsForLink := linkDelay > max(serviceTime, minLinkDelay); !waitsForLink {
		gap = max(4*latency, minLateAnswer)
	}

	// While answers are overdue, the gaps grow. TCP sends only ten segments until the first is acknowledged, and these
	// must last until the new latency is known.
	newest := w.sentAt[len(w.sentAt)-1]
	overdueBy := newest.Sub(w.sentAt[0]) - latency

	return newest.Add(max(gap, overdueBy/2, minSendGap)).Sub(now)
}

func (w *window) recordSend(now time.Time) { w.sentAt = append(w.sentAt, now) }

// recordOutcome frees the place of the message that was sent at sentAt.
func (w *window) recordOutcome(sentAt, now time.Time, isAnswered bool) {
	i := slices.Index(w.sentAt, sentAt)
	w.sentAt = slices.Delete(w.sentAt, i, i+1)

	if isAnswered {
		w.latencies[w.numAnswers%len(w.latencies)] = now.Sub(sentAt)
		w.numAnswers++
	}
}

// A sendTimer lets the goroutine that fills a window sleep.
type sendTimer struct{ timer *time.Timer }

// after returns a channel that is ready after d. If d is not positive, it never is.
func (s *sendTimer) after(d time.Duration) <-chan time.Time {
	switch {
	case d <= 0 && s.timer != nil:
		s.timer.Stop()
		return nil
	case d <= 0:
		return nil
	case s.timer == nil:
		s.timer = time.NewTimer(d)
	default:
		s.timer.Reset(d)
	}
	return s.timer.C
}
