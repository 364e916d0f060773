package wire

import (
	"time"

	"brownout/internal/stats"
)

// minBacklog is the wait at a rate limit from which a frame counts as backlogged. It is far above the timing error.
const minBacklog = 10 * time.Millisecond

// MinHold is the time at a rate limit, in its queue or on the link, from which a packet counts as held back. It is about
// the latency of a fast store.
const MinHold = 500 * time.Microsecond

// A Tally is what one stage of a link has done to packets since its impairment was set. It leaves out brownout's
// probes. Its times are measured when a packet leaves.
type Tally struct {
	Impairment Impairment    `json:"impairment,omitzero"`
	Since      time.Duration `json:"since_ns"` // when the impairment was set, on the engine's clock

	Packets      int   `json:"packets"` // packets that arrived
	Bytes        int64 `json:"bytes"`
	Lost         int   `json:"lost"` // by loss or partition, not by a full queue
	Duplicated   int   `json:"duplicated"`
	Admitted     int   `json:"admitted"` // packets and duplicates that found room in the queue
	Reordered    int   `json:"reordered"`
	Corrupted    int   `json:"corrupted"`
	Sent         int   `json:"sent"`
	Held         int   `json:"held"` // packets that the rate limit held back for at least [MinHold]
	QueueDropped int   `json:"queue_dropped"`

	// Delays is a sample of the times from the end of the rate limit's queue until a packet was sent.
	Delays []time.Duration `json:"delays_ns,omitempty"`
	// Queued adds up the sent packets, and the times that each spent at the rate limit.
	Queued Transfer `json:"queued"`
	// Backlogged is what the rate limit sent while it had a backlog, which is its real rate.
	Backlogged Transfer `json:"backlogged"`
}

// A Transfer is an amount of data, and the time that it took.
type Transfer struct {
	Bytes int64         `json:"bytes"`
	Time  time.Duration `json:"time_ns"`
}

// Add adds another transfer.
func (t *Transfer) Add(more Transfer) {
	t.Bytes += more.Bytes
	t.Time += more.Time
}

// BitsPerSec returns the rate of the transfer.
func (t Transfer) BitsPerSec() float64 { return float64(8*t.Bytes) / max(t.Time, 1).Seconds() }

// A runningTally is a [Tally] that is still being counted.
type runningTally struct {
	Tally
	delays      stats.Reservoir
	lastDequeue time.Duration
	lastOldSeq  uint64 // frames up to this number got an earlier impairment
	probes      Tally  // collects the counts of probes, which are discarded
}

func (t *runningTally) of(class trafficClass) *Tally {
	if class == ordinaryClass {
		return &t.Tally
	}
	return &t.probes
}

// RecordSent adds a frame that left its stage at the time now to that stage's tally.
func (e *Engine) RecordSent(f *Frame, now time.Duration) {
	t := &e.stage(f.Src, f.Dst, int(f.stage)).tally
	if f.class != ordinaryClass || f.seq <= t.lastOldSeq {
		return
	}
	t.Sent++
	t.delays.Add(now - f.dequeueTime)

	dequeued := f.dequeueTime + now - f.Due
	t.Queued.Add(Transfer{f.size, dequeued - f.Arrival})
	if f.isBacklogged && t.lastDequeue > f.Arrival {
		t.Backlogged.Add(Transfer{f.size, max(dequeued-t.lastDequeue, 0)})
	}
	t.lastDequeue = max(t.lastDequeue, dequeued)
}

// Tally returns the tally of one stage of a link.
func (e *Engine) Tally(src, dst, stage int) Tally {
	p := e.stage(src, dst, stage)
	t := p.tally.Tally
	t.Impairment = p.impairment
	t.Delays = p.tally.delays.Values()
	return t
}
