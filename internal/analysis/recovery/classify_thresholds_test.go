package recovery

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
)

// usualRates are the rates of a healthy baseline at 1000 requests per second.
var usualRates = rates{due: 1000, goodput: 1000, sent: 1000, returned: 1000, ok: 1000}

// windowOf returns a window that begins at 5 s and has no backlog, with the given counts for each 100 ms.
func windowOf(parts ...[]binCounts) binWindow {
	bins := slices.Concat(parts...)
	return binWindow{first: 50, bins: bins, backlog: make([]float64, len(bins))}
}

// windowOfPattern returns a window with n × 100 ms for each character of pattern. All requests succeed during an H, and
// none during a dot.
func windowOfPattern(pattern string, n int) binWindow {
	var bins []binCounts
	for _, state := range pattern {
		bin := healthyBin
		if state == '.' {
			bin = binWithRefusals(0, 100)
		}
		bins = append(bins, slices.Repeat([]binCounts{bin}, n)...)
	}
	return windowOf(bins)
}

// A baseline is overloaded if most of its requests fail, or if its backlog keeps growing.
func TestOverloadedBaselineIsDetected(t *testing.T) {
	growing := [3]float64{60, 120, 251}
	for _, tt := range []struct {
		name       string
		secondHalf binCounts  // nothing succeeds in the first half, which may be a warm-up
		backlog    [3]float64 // in each third
		closed     bool
		want       bool
	}{
		{name: "all requests succeed", secondHalf: healthyBin},
		{name: "half of the requests succeed", secondHalf: binWithRefusals(50, 100)},
		{name: "most requests fail", secondHalf: binWithRefusals(49, 100), want: true},
		{name: "no requests", secondHalf: binCounts{}},
		{name: "all transactions abort", secondHalf: binWithAborts(100), want: true},
		{name: "one transaction commits", secondHalf: binWithAborts(99)},
		{name: "the backlog keeps growing", secondHalf: binWithRefusals(94, 100), backlog: growing, want: true},
		{name: "a closed loop", secondHalf: binWithRefusals(94, 100), backlog: growing, closed: true},
		{name: "the store completes 95 % of the load", secondHalf: binWithRefusals(95, 100), backlog: growing},
		{name: "the backlog grows only at first", secondHalf: binWithRefusals(94, 100), backlog: [3]float64{60, 300, 300}},
		{name: "the backlog grows only at last", secondHalf: binWithRefusals(94, 100), backlog: [3]float64{60, 60, 300}},
		{name: "the backlog stays within 250 ms", secondHalf: binWithRefusals(94, 100), backlog: [3]float64{60, 120, 250}},
	} {
		w := windowOf(repeatForSeconds(0.5, binWithRefusals(0, 100)), repeatForSeconds(0.5, tt.secondHalf))
		a, b, c := tt.backlog[0], tt.backlog[1], tt.backlog[2]
		w.backlog = []float64{a, a, a, b, b, b, c, c, c, c}
		if got := (&classifier{RunInfo: RunInfo{ClosedLoop: tt.closed}}).wasBaselineOverloaded(w); got != tt.want {
			t.Errorf("%s: overloaded = %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestHealthyGoodputAndBacklogAreRelativeToBaselineAndOfferedLoad(t *testing.T) {
	lossy := rates{due: 1000, goodput: 800}
	contended := rates{due: 1000, goodput: 600, aborted: 400}
	queueing := rates{due: 1000, goodput: 1000, backlog: 30}
	for _, tt := range []struct {
		name     string
		baseline rates
		bin      binCounts
		backlog  float64
		closed   bool
		want     bool
	}{
		{name: "90 % of the goodput", baseline: usualRates, bin: binWithRefusals(90, 100), want: true},
		{name: "less goodput", baseline: usualRates, bin: binWithRefusals(89, 100)},
		{name: "90 % of a lossy baseline at twice the load", baseline: lossy, bin: binWithRefusals(144, 200), want: true},
		{name: "less than that", baseline: lossy, bin: binWithRefusals(143, 200)},
		// The limit is twice the baseline's backlog, 100 ms of load and one request.
		{name: "the largest tolerated backlog", baseline: queueing, bin: healthyBin, backlog: 161, want: true},
		{name: "a larger backlog", baseline: queueing, bin: healthyBin, backlog: 162},
		{name: "half as many commits", baseline: contended, bin: binWithAborts(70), want: true},
		{name: "fewer commits", baseline: contended, bin: binWithAborts(71)},
		{name: "a closed loop at 70 %", baseline: usualRates, bin: binWithRefusals(70, 100), closed: true, want: true},
		{name: "a slower closed loop", baseline: usualRates, bin: binWithRefusals(69, 69), closed: true},
		{name: "a closed loop with few commits", baseline: contended, bin: binWithAborts(71), closed: true},
	} {
		c := classifier{RunInfo: RunInfo{ClosedLoop: tt.closed}, baselineRates: tt.baseline}
		w := binWindow{bins: []binCounts{tt.bin}, backlog: []float64{tt.backlog}}
		if got := c.isHealthy(w); got != tt.want {
			t.Errorf("%s: healthy = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// The recovery starts with a healthy second, after which few half seconds may be unhealthy.
func TestRecoveryToleratesShortRelapses(t *testing.T) {
	for _, tt := range []struct {
		name      string
		slots     string // half a second for each character
		since     string // the suffix of the pattern that the returned window must cover
		recovered bool
	}{
		{"healthy at once", "HH", "HH", true},
		{"healthy after one slot", ".HH", "HH", true},
		{"never healthy", "....", "....", false},
		{"never healthy for a second", "H.H.H.H", "H.H.H.H", false},
		{"a single healthy slot before the recovery", "H.HH", "HH", true},
		{"a short relapse", ".HH.HH", "HH.HH", true},
		{"a long relapse", "HH...HH", "HH", true},
		{"a long relapse in a long healthy time", ".HHH...HHHHHH", "HHH...HHHHHH", true},
		{"the last of four slots is unhealthy", ".HHH.", "HHH.", true},
		{"the last two of eight slots are unhealthy", ".HHHHHH..", "HHHHHH..", true},
		{"the last two of seven slots are unhealthy", "HHHHH..", "..", false},
		{"an unhealthy second before and after a healthy one", "HH..HH..", "..", false},
		{"the last three slots are unhealthy", "HHHHHHHHHHHH...", "...", false},
		{"three of the last four slots are unhealthy", "HHHHHHHHHHHH.H..", ".H..", false},
	} {
		c := classifier{baselineRates: usualRates, observed: windowOfPattern(tt.slots, binsPerHalfSecond)}
		since, recovered := c.findRecovery()
		if want := len(tt.since) * binsPerHalfSecond; len(since.bins) != want || recovered != tt.recovered {
			t.Errorf("%s: recovered = %t for %d bins, want %t for %d", tt.name, recovered, len(since.bins),
				tt.recovered, want)
		}
	}
}

func TestFailureAtTheEndIsMetastableOnlyIfItLastsThreeSeconds(t *testing.T) {
	for bad, want := range map[float64]run.RecoveryClass{
		1: run.RecoveryUnknown, 2.5: run.RecoveryUnknown, 3: run.Metastable,
	} {
		observed := append(repeatForSeconds(2.5, healthyBin), repeatForSeconds(bad, binWithRefusals(10, 100))...)
		counter, info := recoveryCase{observed: observed}.counterAndRunInfo()
		if got := counter.Classify(info); got.Class != want {
			t.Errorf("%v bad seconds: %s: %s; want %s", bad, got.Class, got.Why, want)
		}
	}
}

func TestImprovementWithinABriefRelapseIsNoTrend(t *testing.T) {
	for healthy, want := range map[float64]run.RecoveryClass{0: run.Draining, 2: run.RecoveryUnknown} {
		observed := repeatForSeconds(healthy, healthyBin)
		for i := range int32(15) {
			observed = append(observed, binWithRefusals(5*i, 100))
		}
		counter, info := recoveryCase{observed: observed}.counterAndRunInfo()
		if got := counter.Classify(info); got.Class != want {
			t.Errorf("after %v healthy seconds: %s: %s; want %s", healthy, got.Class, got.Why, want)
		}
	}
}

// At most a quarter of the time after a recovery may be unhealthy.
func TestFrequentRelapsesDoNotCountAsRecovery(t *testing.T) {
	for _, slots := range []string{"HH.", ".HHHHH.."} {
		c := classifier{baselineRates: usualRates, observed: windowOfPattern(slots, binsPerHalfSecond)}
		if _, recovered := c.findRecovery(); recovered {
			t.Errorf("%s counts as recovered", slots)
		}
	}
}

// Health is judged in half seconds, counted from the end. The 400 ms that are left at the start are not judged.
func TestRecoveryWithinHalfSecondCountsAsImmediate(t *testing.T) {
	c := classifier{baselineRates: usualRates, observed: windowOfPattern("....HHHHHHHHHH", 1)}
	if since, recovered := c.findRecovery(); !recovered || since.start() != c.observed.start() {
		t.Errorf("recovered = %t since %d ns, want true since %d ns", recovered, since.start(), c.observed.start())
	}
}

// In an outage no request succeeds, for a visible reason other than load.
func TestOutageMeansThatNoRequestSucceedsForAReasonOtherThanLoad(t *testing.T) {
	for _, tt := range []struct {
		name       string
		r          rates
		leaderless bool
		want       bool
	}{
		{"half of the requests are refused", rates{returned: 100, unanswered: 50}, false, true},
		{"most requests get no reply", rates{returned: 100, unanswered: 51}, false, false},
		{"a request succeeds", rates{returned: 100, ok: 0.5}, false, false},
		{"a request is answered later", rates{returned: 100, unanswered: 100, goodput: 0.5}, false, true},
		{"no leader", rates{returned: 119, unanswered: 119, sent: 119, retries: 19}, true, true},
		{"no leader during a retry storm", rates{returned: 120, unanswered: 120, sent: 120, retries: 20}, true, false},
	} {
		if got := (&classifier{RunInfo: RunInfo{Leaderless: tt.leaderless}}).isOutage(tt.r); got != tt.want {
			t.Errorf("%s: outage = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// An outage is a period without a successful request. A tie goes to the earlier outage.
func TestLongestOutageIsFound(t *testing.T) {
	for _, tt := range []struct {
		bins     string
		from, to int
	}{
		{"HHH", 0, 0},
		{"...", 0, 3},
		{"H.H", 1, 2},
		{".H..H", 2, 4},
		{"H..H..H", 1, 3},
		{"..HH...", 4, 7},
	} {
		c := classifier{observed: windowOfPattern(tt.bins, 1)}
		for i := range c.observed.bins {
			c.observed.bins[i].ok = min(c.observed.bins[i].ok, 1) // One success is enough to end an outage.
		}
		silent, after := c.longestOutage()
		at := func(bin int) int64 { return c.observed.start() + int64(bin)*binWidthNanos }
		got := [4]int64{silent.start(), silent.end(), after.start(), after.end()}
		if want := [4]int64{at(tt.from), at(tt.to), at(tt.to), at(len(tt.bins))}; got != want {
			t.Errorf("%s: the outage and the time after it are %v, want %v", tt.bins, got, want)
		}
	}
}

// The store must serve about as much as in the baseline, for less time than the outage lasted.
func TestResumptionAfterLongOutageIsDetected(t *testing.T) {
	for _, tt := range []struct {
		name   string
		outage float64 // in seconds
		after  []binCounts
		want   bool
	}{
		{"90 % of the usual rate", 3, repeatForSeconds(1, binWithRefusals(90, 100)), true},
		{"a lower rate", 3, repeatForSeconds(1, binWithRefusals(89, 100)), false},
		{"a short outage", 2.9, repeatForSeconds(1, healthyBin), false},
		{"the outage lasts most of the time", 3, repeatForSeconds(2.9, healthyBin), true},
		{"the outage lasts half of the time", 3, repeatForSeconds(3, healthyBin), false},
		{"the outage ends in the last bin", 3, repeatForSeconds(0.1, healthyBin), true},
		{"the outage does not end", 3, nil, false},
	} {
		c := classifier{baselineRates: usualRates, observed: windowOf(repeatForSeconds(tt.outage, binWithTimeouts(0, 100)), tt.after)}
		if got := c.resumedAfterOutage(); got != tt.want {
			t.Errorf("%s: resumed = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// This holds even if the baseline completed no request either.
func TestServiceHasNotResumedIfEveryRequestStillTimesOut(t *testing.T) {
	c := classifier{observed: windowOf(repeatForSeconds(3, binWithTimeouts(0, 100)))}
	if c.resumedAfterOutage() {
		t.Error("resumed = true, want false")
	}
}

// trendWindow returns the window from 5 s to 9 s. The given counts and backlogs fill its last three seconds, because
// extrapolateRecovery ignores the first. The last sample is therefore centered half a second before the end.
func trendWindow(bins [3]binCounts, backlog [3]float64) binWindow {
	w := windowOf(repeatForSeconds(1, stalledBin), repeatForSeconds(1, bins[0]), repeatForSeconds(1, bins[1]), repeatForSeconds(1, bins[2]))
	for i := binsPerSecond; i < len(w.backlog); i++ {
		w.backlog[i] = backlog[i/binsPerSecond-1]
	}
	return w
}

func checkTrend(t *testing.T, c *classifier, down binWindow, wantMillis int64, wantTrend string) {
	t.Helper()
	left, trend := c.extrapolateRecovery(down)
	if left.Round(time.Millisecond).Milliseconds() != wantMillis || trend != wantTrend {
		t.Errorf("%v left with the trend %q, want %d ms with %q", left, trend, wantMillis, wantTrend)
	}
}

func TestSteadilyFallingBacklogIsExtrapolatedToTheBaseline(t *testing.T) {
	slow := binWithRefusals(99, 100)
	for _, tt := range []struct {
		name       string
		bin        binCounts
		backlog    [3]float64
		closed     bool
		leftMillis int64
		rate       string // "" if there is no trend
	}{
		{name: "an even fall", bin: slow, backlog: [3]float64{1000, 800, 600}, leftMillis: 2000, rate: "200/s"},
		{name: "a closed loop", bin: slow, backlog: [3]float64{1000, 800, 600}, closed: true},
		{name: "a fall by 20 %", bin: slow, backlog: [3]float64{1000, 900, 800}},
		{name: "a fall by 21 %", bin: slow, backlog: [3]float64{1000, 900, 790}, leftMillis: 6071, rate: "105/s"},
		{
			name: "a tiny fall while the store keeps up", bin: healthyBin, backlog: [3]float64{1000, 999.5, 999},
			leftMillis: 1797500, rate: "0.5/s",
		},
		{name: "no fall while the store keeps up", bin: healthyBin, backlog: [3]float64{1000, 1000, 1000}},
		{
			name: "a fifth of the fall at first", bin: slow, backlog: [3]float64{1000, 900, 500},
			leftMillis: 1100, rate: "250/s",
		},
		{name: "less of the fall at first", bin: slow, backlog: [3]float64{1000, 910, 500}},
		{name: "less of the fall at last", bin: slow, backlog: [3]float64{1000, 590, 500}},
		{
			name: "at least one bin is left", bin: slow, backlog: [3]float64{1000, 550, 100},
			leftMillis: 100, rate: "450/s",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := classifier{RunInfo: RunInfo{ClosedLoop: tt.closed}, baselineRates: usualRates}
			c.baselineRates.backlog = 100
			c.result.Backlog = 50
			trend := ""
			if tt.rate != "" {
				trend = "the backlog of 50 shrinks by " + tt.rate
			}
			checkTrend(t, &c, trendWindow([3]binCounts{tt.bin, tt.bin, tt.bin}, tt.backlog), tt.leftMillis, trend)
		})
	}
}

func TestRecoveryTimeIsExtrapolatedFromSteadilyRisingGoodput(t *testing.T) {
	open := func(due, a, b, c int32) [3]binCounts {
		return [3]binCounts{binWithRefusals(a, due), binWithRefusals(b, due), binWithRefusals(c, due)}
	}
	lossy := rates{due: 1000, goodput: 800}
	for _, tt := range []struct {
		name       string
		baseline   rates
		bins       [3]binCounts
		closed     bool
		leftMillis int64
		percent    string // "" if there is no trend
	}{
		{"an even rise", usualRates, open(100, 20, 40, 60), false, 1000, "20"},
		{"a lossy baseline at twice the load", lossy, open(200, 32, 64, 96), false, 1000, "20"},
		{"a closed loop", lossy, [3]binCounts{binWithRefusals(16, 16), binWithRefusals(32, 32), binWithRefusals(48, 48)}, true, 1000, "20"},
		{"a rise by 9 %", usualRates, open(100, 50, 55, 59), false, 0, ""},
		{"a rise by 11 %", usualRates, open(100, 50, 55, 61), false, 4773, "5.5"},
		{"a sudden rise", usualRates, open(100, 20, 27, 60), false, 0, ""},
		{"a fall", usualRates, open(100, 60, 40, 20), false, 0, ""},
		{"no requests", usualRates, [3]binCounts{}, false, 0, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := classifier{RunInfo: RunInfo{ClosedLoop: tt.closed}, baselineRates: tt.baseline}
			trend := ""
			if tt.percent != "" {
				trend = "goodput rises by " + tt.percent + " % of the load each second"
			}
			checkTrend(t, &c, trendWindow(tt.bins, [3]float64{}), tt.leftMillis, trend)
		})
	}
}

func TestShrinkingStoreQueuePredictsRecoveryTime(t *testing.T) {
	const falling = "the store's queue of 800 shrinks by 100/s"
	for _, tt := range []struct {
		name       string
		queue      [3]float64
		unknownAt  int64 // start of the second for which the store reports no length
		leftMillis int64
		trend      string
	}{
		{name: "an even fall", queue: [3]float64{1000, 900, 800}, leftMillis: 7500, trend: falling},
		{name: "an uneven fall", queue: [3]float64{1000, 1000, 800}, leftMillis: 7500, trend: falling},
		{name: "a rise before the fall", queue: [3]float64{1000, 1001, 800}},
		{name: "a fall by 5 %", queue: [3]float64{1000, 975, 950}},
		{
			name: "a fall by more than 5 %", queue: [3]float64{1000, 975, 949},
			leftMillis: 36716, trend: "the store's queue of 949 shrinks by 25.5/s",
		},
		{name: "a fall by 20 requests", queue: [3]float64{100, 90, 80}},
		{
			name: "a fall by 21 requests", queue: [3]float64{100, 90, 79},
			leftMillis: 7024, trend: "the store's queue of 79 shrinks by 10.5/s",
		},
		{name: "the first length is unknown", queue: [3]float64{1000, 900, 800}, unknownAt: 6 * second},
		{name: "the second length is unknown", queue: [3]float64{1000, 900, 800}, unknownAt: 7 * second},
		{name: "the last length is unknown", queue: [3]float64{1000, 900, 800}, unknownAt: 8 * second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := classifier{baselineRates: usualRates}
			c.Queue = func(start, end int64) (float64, bool) {
				return tt.queue[start/second-6], start != tt.unknownAt && end == start+second
			}
			silent := binWithTimeouts(0, 100)
			checkTrend(t, &c, trendWindow([3]binCounts{silent, silent, silent}, [3]float64{}), tt.leftMillis, tt.trend)
		})
	}
}

// The store either reports the queue, or stays busy after the load has ended.
func TestQueueInsideTheStoreThatDoesNotDrainIsDetected(t *testing.T) {
	down := windowOf(repeatForSeconds(4, stalledBin))
	// reportedQueue returns a RunInfo.Queue function that knows the queue length only for the second half of down.
	reportedQueue := func(length float64, known bool) func(start, end int64) (float64, bool) {
		return func(start, end int64) (float64, bool) { return length, known && start == 7*second && end == 9*second }
	}
	for _, tt := range []struct {
		name  string
		facts RunInfo
		want  bool
	}{
		{"no evidence", RunInfo{}, false},
		{"a queue of 20", RunInfo{Queue: reportedQueue(20, true)}, true},
		{"a queue of 19", RunInfo{Queue: reportedQueue(19, true)}, false},
		{"a queue of unknown length", RunInfo{Queue: reportedQueue(20, false)}, false},
		{"busy for the initial queue and the delay of the first read", RunInfo{Busy: 3500 * millisecond}, false},
		{"busy for longer", RunInfo{Busy: 3501 * millisecond}, true},
		{"busy for longer with a short queue", RunInfo{Busy: 3501 * millisecond, Queue: reportedQueue(19, true)}, true},
	} {
		const initialQueueSeconds = 2
		if got := (&classifier{RunInfo: tt.facts}).queuePersists(down, initialQueueSeconds); got != tt.want {
			t.Errorf("%s: persists = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// Requests that complete after the end of the run do not count.
func TestPeakThroughputIsThatOfBestSecond(t *testing.T) {
	for _, tt := range []struct {
		slots string // half a second for each character; the run ends after 2 s
		want  float64
	}{
		{"HH..", 1000},
		{".HH.", 1000},
		{"..HH", 1000},
		{"H.H.", 500},
		{"...HH", 500},
		{"....", 0},
	} {
		m := NewTrafficCounter(time.Second, 3*second)
		m.bins = windowOfPattern(tt.slots, binsPerHalfSecond).bins
		if got := (&classifier{RunInfo: RunInfo{End: 2 * second}, counter: m}).peakThroughput(); got != tt.want {
			t.Errorf("%s: peak = %v, want %v", tt.slots, got, tt.want)
		}
	}
}
