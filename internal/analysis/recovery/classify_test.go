package recovery

import (
	"container/heap"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A simulatedQueue is a first-in, first-out server that stalls once, and that also serves requests whose client has
// given up. Queueing theory predicts how it recovers: it is metastable if rate × (1 + retries) > capacity > rate and
// the stall is long.
type simulatedQueue struct {
	rate, capacity  float64
	capacityAfter   float64 // capacity after the stall; 0 if it is unchanged
	timeout         time.Duration
	retries         int
	clients         int // size of the client pool; 0 for no limit
	stall, recovery time.Duration
	reportsQueue    bool
}

const baselineEnd = int64(4 * time.Second)

// An attemptHeap is a min-heap of pending attempts, ordered by call time.
type attemptHeap []history.Op

func (a attemptHeap) Len() int           { return len(a) }
func (a attemptHeap) Less(i, k int) bool { return a[i].Call < a[k].Call }
func (a attemptHeap) Swap(i, k int)      { a[i], a[k] = a[k], a[i] }
func (a *attemptHeap) Push(x any)        { *a = append(*a, x.(history.Op)) }

func (a *attemptHeap) Pop() (x any) {
	x, *a = (*a)[len(*a)-1], (*a)[:len(*a)-1]
	return x
}

func (s simulatedQueue) classify(seed uint64) run.Recovery {
	random := rand.New(rand.NewPCG(seed, 1))
	healed := baselineEnd + int64(s.stall)
	end := healed + int64(s.recovery)
	var next attemptHeap
	for t, id := int64(0), int64(1); t < end; id++ {
		t += int64(random.ExpFloat64() * 1e9 / s.rate)
		next = append(next, history.Op{ID: id, Due: t, Call: t})
	}
	m, free, queue := NewTrafficCounter(s.timeout, end), int64(0), map[int64]float64{}
	var returns []int64
	for len(next) > 0 {
		o := heap.Pop(&next).(history.Op)
		if n := len(returns) - s.clients; s.clients > 0 && n >= 0 {
			o.Call = max(o.Call, returns[n])
		}
		capacity := s.capacity
		if free = max(free, o.Call); free >= baselineEnd {
			if free = max(free, healed); s.capacityAfter > 0 {
				capacity = s.capacityAfter
			}
		}
		free += int64(random.ExpFloat64() * 1e9 / capacity)
		queue[o.Call/binWidthNanos] = float64(free-o.Call) / 1e9 * capacity
		o.Return, o.Outcome = free, history.OK
		if limit := o.Call + int64(s.timeout); free > limit {
			o.Return, o.Outcome = limit, history.Unknown
			if o.ID/history.RetryIDStep < int64(s.retries) {
				heap.Push(&next, history.Op{ID: o.ID + history.RetryIDStep, Due: o.Due, Call: limit + int64(10e6)})
			}
		}
		returns = append(returns, o.Return)
		m.Add(&o)
	}
	r := RunInfo{Baseline: [2]int64{0, baselineEnd}, Start: healed, End: end, Clients: s.clients}
	r.Busy = max(free-slices.Max(returns), 0)
	if s.reportsQueue {
		r.Queue = func(start, end int64) (float64, bool) { return queue[(start+end)/2/binWidthNanos], true }
	}
	return m.Classify(r)
}

func TestRecoveryOfSimulatedServerMatchesQueueingTheory(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	for name, tt := range map[string]struct {
		simulatedQueue
		want     run.RecoveryClass
		why      string
		time     time.Duration // expected recovery time, which is stall × rate / (capacity − rate)
		poolFull bool
	}{
		"retries below the capacity": {
			simulatedQueue: simulatedQueue{rate: 100, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 2 * s, recovery: 10 * s},
			want:           run.Recovered,
		},
		"retry storm": {
			simulatedQueue: simulatedQueue{rate: 500, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 2 * s, recovery: 10 * s},
			want:           run.Metastable, why: "retries sustain",
		},
		"retry storm with a growing queue": {
			simulatedQueue: simulatedQueue{
				rate: 500, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 2 * s, recovery: 10 * s,
				reportsQueue: true,
			},
			want: run.Metastable, why: "retries sustain",
		},
		"retries just below the capacity": {
			simulatedQueue: simulatedQueue{
				rate: 215, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 4 * s, recovery: 10 * s,
				reportsQueue: true,
			},
			want: run.Draining, why: "store's queue",
		},
		"stall too short to start a retry storm": {
			simulatedQueue: simulatedQueue{rate: 500, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 100 * ms, recovery: 10 * s},
			want:           run.Recovered,
		},
		"backlog that has drained": {
			simulatedQueue: simulatedQueue{rate: 500, capacity: 1000, timeout: 30 * s, stall: 4 * s, recovery: 10 * s},
			want:           run.Recovered, time: 4 * s,
		},
		"backlog of clients with a long timeout": {
			simulatedQueue: simulatedQueue{rate: 800, capacity: 1000, timeout: 60 * s, stall: 6 * s, recovery: 10 * s},
			want:           run.Draining, time: 24 * s,
		},
		"backlog in the client pool": {
			simulatedQueue: simulatedQueue{rate: 800, capacity: 1000, timeout: 60 * s, clients: 64, stall: 6 * s, recovery: 10 * s},
			want:           run.Draining, why: "client pool was full", time: 24 * s, poolFull: true,
		},
		"backlog of abandoned requests": {
			simulatedQueue: simulatedQueue{rate: 800, capacity: 1000, timeout: 250 * ms, stall: 6 * s, recovery: 10 * s},
			want:           run.RecoveryUnknown, why: "lengthen timeline.recovery",
		},
		"backlog of abandoned requests, reported by the store": {
			simulatedQueue: simulatedQueue{
				rate: 800, capacity: 1000, timeout: 250 * ms, stall: 6 * s, recovery: 10 * s, reportsQueue: true,
			},
			want: run.Draining, why: "store's queue", time: 24 * s,
		},
		"lost capacity": {
			simulatedQueue: simulatedQueue{rate: 500, capacity: 1000, capacityAfter: 200, timeout: 250 * ms, stall: 500 * ms, recovery: 15 * s},
			want:           run.Metastable, why: "lost capacity",
		},
		"too few clients": {
			simulatedQueue: simulatedQueue{
				rate: 500, capacity: 1000, capacityAfter: 300, timeout: 5 * s, clients: 8, stall: s, recovery: 10 * s,
			},
			want: run.RecoveryUnknown, why: "client pool was full", poolFull: true,
		},
		"load above the capacity": {
			simulatedQueue: simulatedQueue{rate: 1300, capacity: 1000, timeout: 30 * s, stall: s, recovery: 10 * s},
			want:           run.Overloaded,
		},
		"short observation": {
			simulatedQueue: simulatedQueue{rate: 500, capacity: 1000, timeout: 250 * ms, retries: 3, stall: 2 * s, recovery: 2 * s},
			want:           run.RecoveryUnknown, why: "too short",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2) {
				r := tt.classify(seed)
				if r.Class != tt.want || !strings.Contains(r.Why, tt.why) || r.PoolFull != tt.poolFull {
					t.Errorf("seed %d: %s (%s), want %s (%s)", seed, r.Class, r.Why, tt.want, tt.why)
				}
				if got := time.Duration(r.Time); tt.time > 0 && (got < tt.time*2/3 || got > tt.time*3/2) {
					t.Errorf("seed %d: recovery takes %v, want about %v", seed, got, tt.time)
				}
			}
		})
	}
}

func TestDrainingQueueIsNeverClassifiedMetastable(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	between := func(low, high time.Duration) time.Duration {
		return low + time.Duration(random.Int64N(int64(high-low)))
	}
	for seed := range uint64(100) {
		s := simulatedQueue{
			capacity: 300, rate: 300 * (0.3 + 0.55*random.Float64()), clients: []int{0, 16}[random.IntN(2)],
			timeout: []time.Duration{250 * time.Millisecond, time.Second, time.Minute}[random.IntN(3)],
			stall:   between(time.Second, 8*time.Second), recovery: between(3*time.Second, 20*time.Second),
		}
		if s.clients > 0 {
			// Avoid timeouts, because a full client pool would then keep producing abandoned requests at its own rate.
			s.timeout = time.Minute
		} else {
			s.retries = int(seed % 3)
			s.rate /= float64(1 + s.retries)
		}
		if r := s.classify(seed); r.Class == run.Metastable || r.Class == run.Overloaded {
			t.Errorf("%+v: %s: %s", s, r.Class, r.Why)
		}
	}
}

func TestServiceCountsAsRecoveredDespiteShortStallAtEndOfRun(t *testing.T) {
	const end = int64(10 * time.Second)
	m := NewTrafficCounter(100*time.Millisecond, end)
	for due := int64(0); due < end; due += int64(5 * time.Millisecond) {
		o := history.Op{Due: due, Call: due, Return: due + 1e6, Outcome: history.OK}
		if due > end-int64(400*time.Millisecond) {
			o.Return, o.Outcome = due+100e6, history.Unknown
		}
		m.Add(&o)
	}
	if r := m.Classify(RunInfo{Baseline: [2]int64{0, baselineEnd}, Start: 5e9, End: end}); r.Class != run.Recovered ||
		r.Time != 0 {
		t.Errorf("%+v, want recovered at once", r)
	}
}

func TestAbortedTransactionsDoNotCountAsGoodput(t *testing.T) {
	const end = 3 * baselineEnd
	for _, tt := range []struct {
		before, after float64 // fraction of the attempts that abort during and after the baseline
		retries       int64
		want          run.RecoveryClass
	}{
		{0.3, 0.4, 0, run.Recovered},
		{0.6, 0.6, 0, run.Recovered},
		{0.5, 0.1, 3, run.Recovered},
		{0.1, 0.8, 0, run.Metastable},
		{0.1, 0.95, 3, run.Metastable},
	} {
		random := rand.New(rand.NewPCG(1, 1))
		m := NewTrafficCounter(time.Second, end)
		for due := int64(0); due < end; due += 5e6 {
			share := tt.before
			if due >= baselineEnd {
				share = tt.after
			}
			for try := range tt.retries + 1 {
				o := history.Op{ID: try * history.RetryIDStep, Due: due, Call: due, Return: due + 1e6, Outcome: history.OK}
				if random.Float64() < share {
					o.Error = history.ErrAborted.Error() // the outcome stays OK, as it does in a history.Table
				}
				m.Add(&o)
				if !o.Aborted() {
					break
				}
			}
		}
		got := m.Classify(RunInfo{Baseline: [2]int64{0, baselineEnd}, Start: baselineEnd, End: end})
		if got.Class != tt.want || got.GoodputPerS > got.OfferedPerS {
			t.Errorf("%+v: %s with a goodput of %.0f/s: %s", tt, got.Class, got.GoodputPerS, got.Why)
		}
	}
}

func TestClassifyDistinguishesOutageFromOverload(t *testing.T) {
	const (
		timeout = int64(time.Second)
		down    = int64(5 * time.Second)
		end     = int64(12 * time.Second)
	)
	for _, tt := range []struct {
		name       string
		outcome    history.Outcome
		ret        func(due int64) int64
		leaderless bool
		want       bool
	}{
		{"requests are refused until their timeout", history.Fail, func(due int64) int64 { return due + timeout }, false, true},
		{"requests are held until after the end", history.OK, func(int64) int64 { return end + timeout }, false, true},
		{"a backlog of requests that timed out", history.Unknown, func(due int64) int64 { return due + timeout }, false, false},
		{"requests time out without a leader", history.Unknown, func(due int64) int64 { return due + timeout }, true, true},
		{
			"requests are held, and then served at the usual rate", history.OK,
			func(due int64) int64 { return due + 6*timeout }, false, true,
		},
	} {
		m := NewTrafficCounter(time.Duration(timeout), end)
		for due := int64(0); due < end; due += int64(5 * time.Millisecond) {
			o := history.Op{Due: due, Call: due, Return: due + 1e6, Outcome: history.OK}
			if due >= down {
				o.Return = tt.ret(due)
				o.Outcome = tt.outcome
			}
			m.Add(&o)
		}
		r := m.Classify(RunInfo{Baseline: [2]int64{0, down}, Start: down, End: end, Leaderless: tt.leaderless})
		if (r.Class == run.Unavailable) != tt.want {
			t.Errorf("%s: %s: %s", tt.name, r.Class, r.Why)
		}
	}
}
