package faultfs

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Stats are a server's own counters since it was mounted.
type Stats struct {
	Ops         map[Op]OpStats `json:"ops"`
	Waiting     int64          `json:"waiting"`     // operations that are being delayed now
	Killed      uint64         `json:"killed"`      // waits ended because the caller was killed
	Released    uint64         `json:"released"`    // waits ended by Rules.Release or by the release of a trigger
	Passthrough int64          `json:"passthrough"` // open files whose reads and writes bypass slowfs
	Panics      uint64         `json:"panics"`      // request handlers that panicked after a power loss
	// files of the store whose last write is unsynced, and so could be torn
	Unsynced int `json:"unsynced"`
	// Locking counts the store's operations that are being delayed now, while the kernel may hold their file's lock.
	Locking int64 `json:"locking,omitempty"`

	PassesThrough bool `json:"passes_through,omitempty"` // files that are opened now bypass slowfs

	Limits []LimitStats      `json:"limits,omitempty"`
	Misses map[string][]Miss `json:"misses,omitempty"` // see [Engine.Misses]
}

// OpStats are the counters of one operation class.
type OpStats struct {
	// number of operations; during a fault, a call that the kernel splits counts once
	N          uint64        `json:"n"`
	Errors     uint64        `json:"errors"` // injected errors and those of the backing file system
	Bytes      uint64        `json:"bytes"`  // bytes read or written
	Delayed    uint64        `json:"delayed"`
	Delay      time.Duration `json:"delay_ns"` // total injected delay, as measured
	MaxDelay   time.Duration `json:"max_delay_ns"`
	Backing    time.Duration `json:"backing_ns"` // total time in the backing file system
	MaxBacking time.Duration `json:"max_backing_ns"`
	Delays     Histogram     `json:"delays,omitempty"`
	Backings   Histogram     `json:"backings,omitempty"`

	Own Own `json:"own,omitzero"`
	// OwnTook is the total latency of the operations of the store under test, including those in progress.
	OwnTook time.Duration `json:"own_took_ns,omitzero"`

	// latency histogram of the store's completed operations; only for Fsync
	OwnTooks Histogram `json:"own_tooks,omitempty"`

	Total Own `json:"total,omitzero"` // the counts in Own plus those of earlier mounts, from [Options.PreviousStats]
}

// Own counts the operations of one class that the store under test has made, which shows whether a fault affected the
// store. It leaves out the operations of brownout's probes, whose file names begin with [ProbeFilePrefix].
type Own struct {
	N    uint64 `json:"n"`
	Held uint64 `json:"held,omitempty"` // operations that hung or were delayed
	// Bound counts the operations that the rate limit of a fault delayed.
	Bound   uint64 `json:"bound,omitempty"`
	Failed  uint64 `json:"failed,omitempty"`   // operations that failed, for any reason
	NoSpace uint64 `json:"no_space,omitempty"` // failed operations whose cause was a full disk
	Flipped uint64 `json:"flipped,omitempty"`  // corrupted reads
}

// Plus returns the sum of two counts.
func (o Own) Plus(p Own) Own {
	return Own{
		N: o.N + p.N, Held: o.Held + p.Held, Bound: o.Bound + p.Bound,
		Failed: o.Failed + p.Failed, NoSpace: o.NoSpace + p.NoSpace, Flipped: o.Flipped + p.Flipped,
	}
}

// ProbeFilePrefix is the name prefix of the files that brownout's probes use to verify a fault.
const ProbeFilePrefix = ".bo-probe"

// A Histogram counts durations in ascending buckets, eight per power of two. Empty buckets are left out.
type Histogram []Bucket

// A Bucket is one bucket of a [Histogram]. Below is its exclusive upper bound, and N is its number of durations.
type Bucket struct {
	Below time.Duration `json:"below_ns"`
	N     uint64        `json:"n"`
}

// Sub returns the counts that were added since an earlier snapshot of the histogram.
func (h Histogram) Sub(earlier Histogram) Histogram {
	before := map[time.Duration]uint64{}
	for _, b := range earlier {
		before[b.Below] = b.N
	}
	var d Histogram
	for _, b := range h {
		if n := b.N - before[b.Below]; n > 0 {
			d = append(d, Bucket{b.Below, n})
		}
	}
	return d
}

// Quantile returns the upper bound of the q-quantile's bucket, at most 1/8 too high, or 0 for an empty histogram.
func (h Histogram) Quantile(q float64) time.Duration {
	var n uint64
	for _, b := range h {
		n += b.N
	}
	rank := uint64(q * float64(n))
	for _, b := range h {
		if b.N > rank {
			return b.Below
		}
		rank -= b.N
	}
	if len(h) == 0 {
		return 0
	}
	return h[len(h)-1].Below
}

// These constants give the range of the histogram buckets, as powers of two in nanoseconds. Durations under 1 µs fall
// into the first bucket, and those over 18 minutes into the last.
const (
	minBucketExponent = 10
	maxBucketExponent = 40
	numBuckets        = 1 + (maxBucketExponent-minBucketExponent)*8 + 1
)

func bucketOf(d time.Duration) int {
	if d < 1<<minBucketExponent {
		return 0
	}
	e := bits.Len64(uint64(d)) - 1
	if e >= maxBucketExponent {
		return numBuckets - 1
	}
	return 1 + (e-minBucketExponent)*8 + int(d>>(e-3))&7
}

// bucketUpperBound returns the exclusive upper bound of bucket i.
func bucketUpperBound(i int) time.Duration {
	if i == 0 {
		return 1 << minBucketExponent
	}
	i--
	e := i/8 + minBucketExponent
	sub := i % 8
	return time.Duration(8+sub+1) << (e - 3)
}

// An atomicHistogram is a histogram of durations with their sum and maximum. It is safe for concurrent use.
type atomicHistogram struct {
	n, sum, max atomic.Int64
	counts      [numBuckets]atomic.Uint64
}

func (a *atomicHistogram) add(d time.Duration) {
	a.n.Add(1)
	a.sum.Add(int64(d))
	a.counts[bucketOf(d)].Add(1)
	for {
		m := a.max.Load()
		if int64(d) <= m || a.max.CompareAndSwap(m, int64(d)) {
			return
		}
	}
}

func (a *atomicHistogram) histogram() Histogram {
	if a.n.Load() == 0 {
		return nil
	}
	var h Histogram
	for i := range a.counts {
		if n := a.counts[i].Load(); n > 0 {
			h = append(h, Bucket{bucketUpperBound(i), n})
		}
	}
	return h
}

// classCounters holds the statistics of one class of operations. It is safe for concurrent use.
type classCounters struct {
	n, errors, bytes     atomic.Uint64
	delays, backingTimes atomicHistogram
	storeCounts          StoreOpCounter
	storeTotalTime       stopwatch
	storeLatencies       atomicHistogram
}

// A stopwatch sums the durations of concurrent operations. The total includes operations in progress, so a hung
// operation shows up before it ends.
type stopwatch struct {
	mu         sync.Mutex    // serializes updates
	version    atomic.Uint64 // incremented before and after each update
	inProgress atomic.Int64
	sum        atomic.Int64 // durations of the finished operations, minus the start times of those in progress
}

func (s *stopwatch) begin(at time.Duration) { s.adjust(1, -at) }
func (s *stopwatch) end(at time.Duration)   { s.adjust(-1, at) }

func (s *stopwatch) adjust(countDelta int64, sumDelta time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version.Add(1)
	s.inProgress.Add(countDelta)
	s.sum.Add(int64(sumDelta))
	s.version.Add(1)
}

func (s *stopwatch) total(at time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	total, _ := s.totalWithoutLock(at)
	return total
}

// totalWithoutLock is like total, for a process that cannot take the lock. ok is false if an update interfered.
func (s *stopwatch) totalWithoutLock(at time.Duration) (total time.Duration, ok bool) {
	version := s.version.Load()
	total = time.Duration(s.sum.Load()) + time.Duration(s.inProgress.Load())*at
	return total, version%2 == 0 && s.version.Load() == version
}

// StoreOpCounter counts the operations of the store under test. Its counters correspond to the fields of [Own]. It is
// safe for concurrent use.
type StoreOpCounter struct{ n, delayed, throttled, failed, noSpace, flipped atomic.Uint64 }

// Begin counts the start of an operation, and whether the decision d delays or throttles it.
func (c *StoreOpCounter) Begin(call Call, d Decision) {
	if !call.Part {
		c.n.Add(1)
	}
	if d.Hang || d.Delay > 0 {
		c.delayed.Add(1)
	}
	if d.Throttled {
		c.throttled.Add(1)
	}
}

// End counts an operation's result.
func (c *StoreOpCounter) End(d Decision, errno syscall.Errno) {
	switch {
	case errno == syscall.EINTR: // the caller was killed, which is not a failure
	case errno != 0:
		c.failed.Add(1)
		if errno == syscall.ENOSPC && d.Errno == 0 {
			c.noSpace.Add(1)
		}
	case d.FlipBits != nil:
		c.flipped.Add(1)
	}
}

// Stats returns the current counts.
func (c *StoreOpCounter) Stats() Own {
	return Own{
		N: c.n.Load(), Held: c.delayed.Load(), Bound: c.throttled.Load(),
		Failed: c.failed.Load(), NoSpace: c.noSpace.Load(), Flipped: c.flipped.Load(),
	}
}

func (c *classCounters) stats(now time.Duration) OpStats {
	o := c.counts()
	o.Delays = c.delays.histogram()
	o.Backings = c.backingTimes.histogram()
	o.OwnTook = c.storeTotalTime.total(now)
	return o
}

// counts returns the statistics that are cheap to read and need no lock.
func (c *classCounters) counts() OpStats {
	return OpStats{
		N: c.n.Load(), Errors: c.errors.Load(), Bytes: c.bytes.Load(),
		Delayed: uint64(c.delays.n.Load()), Delay: time.Duration(c.delays.sum.Load()),
		MaxDelay: time.Duration(c.delays.max.Load()),
		Backing:  time.Duration(c.backingTimes.sum.Load()), MaxBacking: time.Duration(c.backingTimes.max.Load()),
		Own: c.storeCounts.Stats(), OwnTooks: c.storeLatencies.histogram(),
	}
}
