package wire

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// newNumberedFrame returns an IPv4 frame of size bytes, not counting the virtio-net header, that carries the given
// number.
func newNumberedFrame(e *Engine, size, number int) []byte {
	b := e.Alloc(virtioHeaderLen + size)
	clear(b)
	b[virtioHeaderLen+12] = 0x08
	nativeEndian.PutUint32(b[virtioHeaderLen+16:], uint32(number))
	return b
}

func frameNumber(f Frame) int { return int(nativeEndian.Uint32(f.Data[virtioHeaderLen+16:])) }

// sendFrames pushes n frames of size bytes, one every gap from time 0, and returns the frames that the engine emits, in
// order.
func sendFrames(e *Engine, n, size int, gap time.Duration) (out []Frame) {
	pop := func(now time.Duration) {
		for {
			f, ok := e.Pop(now)
			if !ok {
				return
			}
			out = append(out, f)
		}
	}
	for i := range n {
		at := time.Duration(i) * gap
		pop(at)
		e.Push(0, 1, newNumberedFrame(e, size, i), at)
	}
	pop(math.MaxInt64)
	return out
}

func newTestEngine(imp Impairment) *Engine {
	e := New(42, 1<<30)
	e.Set(0, 1, imp, 0)
	return e
}

// checkBinomial fails the test if got is more than four standard deviations from the mean of n draws with probability
// p.
func checkBinomial(t *testing.T, what string, got uint64, n, p float64) {
	t.Helper()
	if sigma := math.Sqrt(n * p * (1 - p)); math.Abs(float64(got)-n*p) > 4*sigma {
		t.Errorf("%s = %d of %.0f, want %.0f ± %.0f", what, got, n, n*p, sigma)
	}
}

func TestConstantDelayIsExactAndKeepsFramesInOrder(t *testing.T) {
	out := sendFrames(newTestEngine(Impairment{Delay: 7 * ms}), 1000, 100, 10*time.Microsecond)
	if len(out) != 1000 {
		t.Fatalf("%d of 1000 came out", len(out))
	}
	for i, f := range out {
		if frameNumber(f) != i || f.Due-f.Arrival != 7*ms || !f.Delayed {
			t.Fatalf("frame %d: number %d, held for %v", i, frameNumber(f), f.Due-f.Arrival)
		}
	}
}

func TestLinkWithoutFaultsForwardsFramesWithoutDelay(t *testing.T) {
	for i, f := range sendFrames(newTestEngine(Impairment{}), 10, 100, 1) {
		if frameNumber(f) != i || f.Due != f.Arrival || f.Delayed {
			t.Errorf("frame %d: %+v", i, f)
		}
	}
}

func TestRandomPacketFaultsOccurWithRequestedProbability(t *testing.T) {
	const n = 100_000
	for _, tt := range []struct {
		name  string
		imp   Impairment
		p     float64
		count func(Counters) uint64
	}{
		{"loss", Impairment{Loss: 0.03}, 0.03, func(c Counters) uint64 { return c.Dropped }},
		{"duplication", Impairment{Duplicate: 0.02}, 0.02, func(c Counters) uint64 { return c.Duplicated }},
		{"reordering", Impairment{Delay: ms, Reorder: 0.25}, 0.25, func(c Counters) uint64 { return c.Reordered }},
		{"corruption", Impairment{Corrupt: 0.1}, 0.1, func(c Counters) uint64 { return c.Corrupted }},
		{"certain loss", Impairment{Loss: 1}, 1, func(c Counters) uint64 { return c.Dropped }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(tt.imp)
			out := sendFrames(e, n, 60, time.Microsecond)
			c := e.Counters(0, 1)
			checkBinomial(t, tt.name, tt.count(c), n, tt.p)
			if want := n - c.Dropped + c.Duplicated; c.Seen != n || uint64(len(out)) != want {
				t.Errorf("%d came out, want %d; counters %+v", len(out), want, c)
			}
		})
	}
}

// TestGilbertElliottModelDropsPacketsInBursts checks the mean loss rate and the mean burst length. The mean burst
// length is 1/ToGood, because the bad state drops every packet.
func TestGilbertElliottModelDropsPacketsInBursts(t *testing.T) {
	const n = 200_000
	g := GE{ToBad: 0.02, ToGood: 0.25, LossBad: 1}
	out := sendFrames(newTestEngine(Impairment{GE: g}), n, 60, time.Microsecond)
	bursts, next := 0, 0
	for _, f := range out {
		if frameNumber(f) != next {
			bursts++
		}
		next = frameNumber(f) + 1
	}
	lost := n - len(out)
	// Losses in a Markov chain are correlated, which multiplies the variance by (1+c)/(1-c), where c = 1-ToBad-ToGood.
	mean, c := g.Mean(), 1-g.ToBad-g.ToGood
	if sigma := math.Sqrt(n * mean * (1 - mean) * (1 + c) / (1 - c)); math.Abs(float64(lost)-n*mean) > 4*sigma {
		t.Errorf("lost %d of %d, want %.0f ± %.0f", lost, n, n*mean, sigma)
	}
	if length := float64(lost) / float64(bursts); math.Abs(length-4) > 0.2 {
		t.Errorf("mean burst = %.2f packets, want 4", length)
	}
}

func TestDeterministicLossDropsExactlyEveryNthOrFirstNPackets(t *testing.T) {
	for _, tt := range []struct {
		imp  Impairment
		lost []int // the numbers of the lost packets among the first 12
	}{
		{Impairment{LossEvery: 4}, []int{3, 7, 11}},
		{Impairment{LossFirst: 3}, []int{0, 1, 2}},
		{Impairment{LossFirst: 2, LossEvery: 5}, []int{0, 1, 4, 9}},
	} {
		out := sendFrames(newTestEngine(tt.imp), 12, 60, time.Microsecond)
		var lost []int
		next := 0
		for _, f := range out {
			for ; next < frameNumber(f); next++ {
				lost = append(lost, next)
			}
			next++
		}
		for ; next < 12; next++ {
			lost = append(lost, next)
		}
		if !slices.Equal(lost, tt.lost) {
			t.Errorf("%+v lost %v, want %v", tt.imp, lost, tt.lost)
		}
	}
	// Changing another impairment of the link does not restart the packet count of LossFirst.
	e := newTestEngine(Impairment{LossFirst: 5})
	first := len(sendFrames(e, 3, 60, time.Microsecond))
	e.Set(0, 1, Impairment{LossFirst: 5, Duplicate: 1e-9}, 0)
	if then := len(sendFrames(e, 5, 60, time.Microsecond)); first != 0 || then != 3 {
		t.Errorf("%d of 3 and %d of 5 came through, want 0 and 3", first, then)
	}
}

func TestRecordedDelaysWithAnIntervalAreAppliedByTime(t *testing.T) {
	imp := Impairment{Trace: EncodeTrace([]time.Duration{5 * ms, 20 * ms}), TraceInterval: 300 * ms}

	var held []time.Duration
	for _, f := range sendFrames(newTestEngine(imp), 7, 60, 100*ms) {
		held = append(held, (f.Due-f.Arrival)/ms)
	}
	if want := []time.Duration{5, 5, 5, 20, 20, 20, 5}; !slices.Equal(held, want) {
		t.Errorf("held for %d ms, want %d", held, want)
	}
}

func TestRecordedDelaysAreAppliedToPacketsInOrder(t *testing.T) {
	trace := []time.Duration{5 * ms, 20 * ms, 0, 1 * ms}
	imp := Impairment{Trace: EncodeTrace(trace), Delay: 2 * ms}
	if err := imp.Validate(); err != nil {
		t.Fatal(err)
	}
	out := sendFrames(newTestEngine(imp), 9, 60, 100*ms)
	for i, f := range out {
		if got, want := f.Due-f.Arrival, trace[i%4]+2*ms; got != want {
			t.Errorf("packet %d held for %v, want %v", i, got, want)
		}
	}
	if len(out) != 9 {
		t.Errorf("%d of 9 came through", len(out))
	}
	for _, bad := range []string{"x", "5,", "-1", "5,1e3", strings.Repeat("1,", maxTraceLen) + "1"} {
		if (Impairment{Trace: bad}).Validate() == nil {
			t.Errorf("trace %.10q is accepted", bad)
		}
	}
}

func TestJitterFollowsRequestedDistribution(t *testing.T) {
	const n = 100_000
	for _, tt := range []struct {
		dist     Dist
		sd       float64 // standard deviation, as a multiple of Jitter
		min, max time.Duration
	}{
		{Uniform, 1 / math.Sqrt(3), 15 * ms, 25 * ms},
		{Normal, 1, 0, 50 * ms},
		// This Pareto distribution has infinite kurtosis, so the sample's standard deviation converges slowly.
		{Pareto, 1, 17100 * time.Microsecond, 10 * time.Second},
	} {
		t.Run(string(tt.dist), func(t *testing.T) {
			out := sendFrames(newTestEngine(Impairment{Delay: 20 * ms, Jitter: 5 * ms, Dist: tt.dist}), n, 60,
				time.Microsecond)
			var sum, squares float64
			for _, f := range out {
				d := f.Due - f.Arrival
				if d < tt.min || d > tt.max {
					t.Fatalf("delay %v is not in %v..%v", d, tt.min, tt.max)
				}
				x := (d - 20*ms).Seconds() * 1e3
				sum, squares = sum+x, squares+x*x
			}
			mean := sum / n
			sd := math.Sqrt(squares/n - mean*mean)
			want := 5 * tt.sd
			if math.Abs(mean) > 4*want/math.Sqrt(n) {
				t.Errorf("mean is %.4f ms off", mean)
			}
			if tolerance := map[bool]float64{true: 0.25, false: 0.02}[tt.dist == Pareto]; math.Abs(sd/want-1) > tolerance {
				t.Errorf("deviation = %.3f ms, want %.3f", sd, want)
			}
		})
	}
}

func TestJitterHasRequestedAutocorrelation(t *testing.T) {
	const n, corr = 100_000, 0.3
	e := newTestEngine(Impairment{Delay: 20 * ms, Jitter: ms, Dist: Normal, Corr: corr})
	out := sendFrames(e, n, 60, time.Microsecond)
	x := make([]float64, n)
	for _, f := range out {
		x[frameNumber(f)] = float64(f.Due - f.Arrival - 20*ms)
	}
	var now, next float64
	for i := range n - 1 {
		now, next = now+x[i]*x[i], next+x[i]*x[i+1]
	}
	if got := next / now; math.Abs(got-corr) > 4/math.Sqrt(n) {
		t.Errorf("autocorrelation = %.4f, want %v ± %.4f", got, corr, 1/math.Sqrt(n))
	}
}

func TestJitterReordersFramesUnlessOrderingIsRequested(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		out := sendFrames(newTestEngine(Impairment{Delay: 20 * ms, Jitter: 5 * ms, Ordered: ordered}), 1000, 60,
			100*time.Microsecond)
		sorted := slices.IsSortedFunc(out, func(a, b Frame) int { return frameNumber(a) - frameNumber(b) })
		if sorted != ordered {
			t.Errorf("ordered %v: in order: %v", ordered, sorted)
		}
	}
}

func TestRateLimitSpacesFramesByTheirTransmitTime(t *testing.T) {
	const n, size = 1000, 1250 // one frame takes 1 ms at 10 Mbit/s
	e := newTestEngine(Impairment{RateBitsPerSec: 10e6, QueueBytes: 10 * size})
	out := sendFrames(e, n, size, ms/2) // send at twice the rate limit
	for i := 1; i < len(out); i++ {
		if gap := out[i].Due - out[i-1].Due; gap != ms {
			t.Fatalf("frame %d came %v after the one before, want 1ms", i, gap)
		}
	}
	c := e.Counters(0, 1)
	// 500 frames leave during the 500 ms of sending, and the 10 queued frames leave afterwards.
	if len(out) < 509 || len(out) > 511 || int(c.QueueDropped) != n-len(out) {
		t.Errorf("%d came out and %d found no room, want about 510 of %d and the rest", len(out), c.QueueDropped, n)
	}
	if longest := out[len(out)-1]; longest.Due-longest.Arrival > 10*ms {
		t.Errorf("a frame waited for %v in a queue of 10ms", longest.Due-longest.Arrival)
	}
}

func TestPartitionDropsNewAndInFlightFrames(t *testing.T) {
	e := newTestEngine(Impairment{Delay: time.Second})
	for i := range 10 {
		e.Push(0, 1, newNumberedFrame(e, 60, i), 0)
		e.Push(1, 0, newNumberedFrame(e, 60, i), 0)
	}
	e.Set(0, 1, Impairment{Partition: true}, ms)
	e.Push(0, 1, newNumberedFrame(e, 60, 11), ms)
	n := 0
	for {
		f, ok := e.Pop(time.Minute)
		if !ok {
			break
		}
		if n++; f.Src != 1 {
			t.Errorf("frame %d passed the partition", frameNumber(f))
		}
	}
	if c := e.Counters(0, 1); n != 10 || c.Dropped != 11 {
		t.Errorf("%d passed on the other pair, want 10; counters %+v", n, c)
	}
}

func TestChangingTheDelayNeverReordersFrames(t *testing.T) {
	for _, tt := range []struct {
		name string
		to   Impairment
		last time.Duration // due time of the last frame that was sent before the change
	}{
		{"removing the delay releases all queued frames at once", Impairment{}, 50 * ms},
		{"a shorter delay releases queued frames earlier", Impairment{Delay: 10 * ms}, 60 * ms},
		{"a longer delay does not affect queued frames", Impairment{Delay: time.Second}, 149 * ms},
		{"adding a rate limit does not affect queued frames", Impairment{Delay: 100 * ms, RateBitsPerSec: 1e9}, 149 * ms},
		{"replacing the delay with a rate limit releases all queued frames", Impairment{RateBitsPerSec: 1e9}, 50 * ms},
		{"adding jitter does not affect queued frames", Impairment{Delay: 100 * ms, Jitter: ms, Ordered: true}, 149 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(Impairment{Delay: 100 * ms})
			for i := range 50 {
				e.Push(0, 1, newNumberedFrame(e, 60, i), time.Duration(i)*ms)
			}
			e.Set(0, 1, tt.to, 50*ms)
			for i := 50; i < 100; i++ {
				e.Push(0, 1, newNumberedFrame(e, 60, i), time.Duration(i)*ms)
			}
			for i := range 100 {
				f, ok := e.Pop(math.MaxInt64)
				if !ok || frameNumber(f) != i {
					t.Fatalf("frame %d came out in place %d", frameNumber(f), i)
				}
				if i == 49 && f.Due != tt.last {
					t.Errorf("the last frame from before is due at %v, want %v", f.Due, tt.last)
				}
			}
		})
	}
}

// TestRateChangeAppliesToQueuedFrames queues 100 frames that leave 10 ms apart, and changes the rate halfway through.
func TestRateChangeAppliesToQueuedFrames(t *testing.T) {
	const size, queue = 1250, 1 << 20
	at := func(bits int64) Impairment { return Impairment{RateBitsPerSec: bits, QueueBytes: queue, Delay: 5 * ms} }
	for _, tt := range []struct {
		name string
		to   Impairment
		last time.Duration // due time of the last frame
	}{
		{"ten times as fast", at(1e7), 505*ms + 51*ms},
		{"half as fast", at(5e5), 505*ms + 1020*ms},
		{"no limit", Impairment{Delay: 5 * ms}, 505 * ms},
		{"unchanged rate", at(1e6), 1015 * ms},
		{"no limit and no delay", Impairment{}, 500 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(at(1e6))
			for i := range 100 {
				e.Push(0, 1, newNumberedFrame(e, size, i), 0)
			}
			for i := range 49 { // the frames that are due before the change at 500 ms
				if f, ok := e.Pop(500 * ms); !ok || frameNumber(f) != i || f.Due != time.Duration(i+1)*10*ms+5*ms {
					t.Fatalf("frame %d due at %v in place %d", frameNumber(f), f.Due, i)
				}
			}
			e.Set(0, 1, tt.to, 500*ms)
			e.Push(0, 1, newNumberedFrame(e, size, 100), 500*ms)
			var due time.Duration
			for i := 49; i <= 100; i++ {
				f, ok := e.Pop(math.MaxInt64)
				if !ok || frameNumber(f) != i {
					t.Fatalf("frame %d came out in place %d", frameNumber(f), i)
				}
				due = f.Due
			}
			if due != tt.last {
				t.Errorf("the last is due at %v, want %v", due, tt.last)
			}
		})
	}
}

func TestReorderedPacketIsStillDelayedByOtherFaultsOnTheLink(t *testing.T) {
	for _, tt := range []struct {
		name       string
		imp        Impairment
		overtaking time.Duration // expected delay of a reordered packet
	}{
		{"no other fault", Impairment{Delay: 5 * ms, Reorder: 0.25}, 0},
		{"combined with another delay", Compose(Impairment{Delay: 5 * ms, Reorder: 0.25}, Impairment{Delay: 20 * ms}), 20 * ms},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(tt.imp)
			overtaking := 0
			for _, f := range sendFrames(e, 20_000, 60, time.Millisecond) {
				switch f.Due - f.Arrival {
				case tt.overtaking:
					overtaking++
				case tt.imp.Delay:
				default:
					t.Fatalf("frame %d was held for %v", frameNumber(f), f.Due-f.Arrival)
				}
			}
			if c := e.Counters(0, 1); uint64(overtaking) != c.Reordered {
				t.Errorf("%d passed, counters %+v", overtaking, c)
			}
			checkBinomial(t, "overtaking", uint64(overtaking), 20_000, 0.25)
		})
	}
}

func TestPacketOutcomesDependOnSeedButNotOnTrafficOfOtherLinks(t *testing.T) {
	run := func(seed uint64, other bool) (outcomes []string) {
		e := New(seed, 1<<30)
		imp := Impairment{Delay: 5 * ms, Jitter: ms, Loss: 0.1, Duplicate: 0.1, Reorder: 0.1, Corrupt: 0.1}
		e.Set(0, 1, imp, 0)
		e.Set(1, 0, imp, 0)
		for i := range 300 {
			e.Push(0, 1, newNumberedFrame(e, 60, i), time.Duration(i))
			if other {
				e.Push(1, 0, newNumberedFrame(e, 60, i), time.Duration(i))
			}
		}
		for {
			f, ok := e.Pop(math.MaxInt64)
			if !ok {
				return outcomes
			}
			if f.Src == 0 {
				outcomes = append(outcomes, fmt.Sprint(f.Due, f.Data))
			}
		}
	}
	if !slices.Equal(run(1, false), run(1, true)) {
		t.Error("traffic on another pair changed the fate of packets")
	}
	if slices.Equal(run(1, false), run(2, false)) {
		t.Error("two seeds gave the same fate")
	}
}

func TestEngineDropsFramesBeyondItsBufferLimit(t *testing.T) {
	for _, tt := range []struct{ room, packet int }{{256, 60}, {1024, 1000}} {
		e := New(1, int64(10*tt.room))
		e.Set(0, 1, Impairment{Delay: time.Hour}, 0)
		for i := range 25 {
			e.Push(0, 1, newNumberedFrame(e, tt.packet, i), 0)
		}
		if c := e.Counters(0, 1); e.QueuedFrames() != 10 || c.Overflowed != 15 {
			t.Errorf("%d held, counters %+v; want 10 held and 15 overflowed", e.QueuedFrames(), c)
		}
		e.Set(0, 1, Impairment{}, 0)
		if f, ok := e.Pop(0); !ok || frameNumber(f) != 0 {
			t.Error("the first frame does not come out")
		}
		e.Push(0, 1, newNumberedFrame(e, tt.packet, 99), 0)
		if e.QueuedFrames() != 10 {
			t.Errorf("%d held; want room for one again", e.QueuedFrames())
		}
	}
}

func TestForwardingFramesDoesNotAllocateAfterWarmUp(t *testing.T) {
	e := newTestEngine(Impairment{Delay: ms, Jitter: ms / 2, Loss: 0.1, Duplicate: 0.1, Corrupt: 0.1, RateBitsPerSec: 1e9})
	now := time.Duration(0)
	step := func() {
		now += 10 * time.Microsecond
		e.Push(0, 1, newNumberedFrame(e, 1000, 1), now)
		for {
			f, ok := e.Pop(now)
			if !ok {
				return
			}
			e.Free(f.Data)
		}
	}
	for range 10_000 {
		step()
	}
	if n := testing.AllocsPerRun(1000, step); n > 0.01 {
		t.Errorf("%v allocations a frame", n)
	}
}

func TestDelaysAndLossesOfSeveralFaultsOnOneLinkAreCombined(t *testing.T) {
	burst, rare := GE{ToBad: 0.1, ToGood: 0.1, LossBad: 1}, GE{ToBad: 0.1, ToGood: 0.9, LossBad: 1}
	for _, tt := range []struct {
		name string
		in   []Impairment
		want Impairment
	}{
		{"no faults give a healthy link", nil, Impairment{}},
		{"delays add", []Impairment{{Delay: 2 * ms}, {Delay: 3 * ms}}, Impairment{Delay: 5 * ms}},
		{
			"jitters add in quadrature, with the distribution of the largest",
			[]Impairment{{Jitter: 3 * ms, Dist: Normal}, {Jitter: 4 * ms, Dist: Pareto, Corr: 0.5}},
			Impairment{Jitter: 5 * ms, Dist: Pareto, Corr: 0.5},
		},
		{
			"a reordered packet skips only the delay of its own fault",
			[]Impairment{{Delay: 20 * ms}, {Delay: 5 * ms, Reorder: 0.5}},
			Impairment{Delay: 25 * ms, Reorder: 0.5, Ahead: 5 * ms},
		},
		{"without other delays it skips the whole delay", []Impairment{{}, {Delay: 5 * ms, Reorder: 0.5}}, Impairment{Delay: 5 * ms, Reorder: 0.5}},
		{"losses are independent", []Impairment{{Loss: 0.5}, {Loss: 0.5}}, Impairment{Loss: 0.75}},
		{
			"the lowest rate wins with its queue",
			[]Impairment{{RateBitsPerSec: 10, QueueBytes: 1}, {RateBitsPerSec: 5, QueueBytes: 2}, {Delay: ms}},
			Impairment{RateBitsPerSec: 5, QueueBytes: 2, Delay: ms},
		},
		{
			"unordered jitter overrides ordered jitter",
			[]Impairment{{Delay: ms, Jitter: 3 * ms, Ordered: true}, {Delay: ms, Jitter: 4 * ms, Dist: Normal}},
			Impairment{Delay: 2 * ms, Jitter: 5 * ms, Dist: Normal},
		},
		{
			"faults without jitter keep the link ordered",
			[]Impairment{{Delay: ms, Jitter: ms, Ordered: true}, {Delay: ms}, {Loss: 0.5}},
			Impairment{Delay: 2 * ms, Jitter: ms, Ordered: true, Loss: 0.5},
		},
		{"a partition is kept", []Impairment{{Partition: true}, {Delay: ms}}, Impairment{Partition: true, Delay: ms}},
		{"the burst model with most loss is kept", []Impairment{{GE: rare}, {GE: burst}}, Impairment{GE: burst, Loss: rare.Mean()}},
		{"the same burst model is kept in reverse order", []Impairment{{GE: burst}, {GE: rare}}, Impairment{GE: burst, Loss: rare.Mean()}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := Compose(tt.in...); got != tt.want {
				t.Errorf("Compose(%+v) =\n%+v, want\n%+v", tt.in, got, tt.want)
			}
		})
	}
}

func TestValidateReportsEveryInvalidField(t *testing.T) {
	err := Impairment{Delay: -1, Loss: math.NaN(), Dist: "gauss", Reorder: 0.1, Jitter: 2 * time.Hour}.Validate()
	want := "impairment: loss: NaN is not in 0..1\n" +
		"delay: -1ns is not in 0..1h0m0s\n" +
		"jitter: 2h0m0s is not in 0..1h0m0s\n" +
		`dist: "gauss" is not uniform, normal or pareto`
	if err == nil || err.Error() != want {
		t.Errorf("err = %v\nwant  %s", err, want)
	}
}

func BenchmarkEngineDelay(b *testing.B) {
	e := newTestEngine(Impairment{Delay: ms})
	now := time.Duration(0)
	for b.Loop() {
		now += time.Microsecond
		e.Push(0, 1, newNumberedFrame(e, 100, 1), now)
		if f, ok := e.Pop(now); ok {
			e.Free(f.Data)
		}
	}
}
