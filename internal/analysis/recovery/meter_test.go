package recovery

import (
	"maps"
	"reflect"
	"testing"
	"time"

	"brownout/internal/history"
)

const (
	millisecond = int64(time.Millisecond)
	second      = int64(time.Second)
)

// nonEmptyBins returns the bins of m that hold a count, by index.
func nonEmptyBins(m *TrafficCounter) map[int]binCounts {
	bins := map[int]binCounts{}
	for i, c := range m.bins {
		if c != (binCounts{}) {
			bins[i] = c
		}
	}
	return bins
}

func TestRequestIsCountedWhenScheduledWhenSentAndWhenItReturns(t *testing.T) {
	// attempt returns a first attempt that is due at 150 ms. The other times are in ms.
	attempt := func(outcome history.Outcome, call, ret int64) history.Op {
		return history.Op{Outcome: outcome, Due: 150 * millisecond, Call: call * millisecond, Return: ret * millisecond}
	}
	retry := func(o history.Op) history.Op {
		o.ID += history.RetryIDStep
		return o
	}
	aborted := func(o history.Op) history.Op {
		o.Error = history.ErrAborted.Error()
		return o
	}
	type bins = map[int]binCounts
	for _, tt := range []struct {
		name string
		op   history.Op
		want bins
	}{
		{
			"a success", attempt(history.OK, 249, 350),
			bins{1: {due: 1, succeededInTime: 1}, 2: {sent: 1}, 3: {returned: 1, ok: 1}},
		},
		{
			"a success that waited 100 ms for a client", attempt(history.OK, 250, 350),
			bins{1: {due: 1, succeededInTime: 1, queued: 1}, 2: {sent: 1}, 3: {returned: 1, ok: 1}},
		},
		{
			"a success that takes no time", attempt(history.OK, 150, 150),
			bins{1: {due: 1, succeededInTime: 1, sent: 1, returned: 1, ok: 1}},
		},
		{
			"a success exactly one timeout after its due time", attempt(history.OK, 200, 1150),
			bins{1: {due: 1, succeededInTime: 1}, 2: {sent: 1}, 11: {returned: 1, ok: 1}},
		},
		{
			"a success more than one timeout after its due time", attempt(history.OK, 200, 1151),
			bins{1: {due: 1}, 2: {sent: 1}, 11: {returned: 1, ok: 1}},
		},
		{
			"a successful retry", retry(attempt(history.OK, 400, 500)),
			bins{1: {succeededInTime: 1}, 4: {sent: 1, retries: 1}, 5: {returned: 1, ok: 1}},
		},
		{
			"an aborted transaction", aborted(attempt(history.OK, 200, 300)),
			bins{1: {due: 1, aborted: 1}, 2: {sent: 1}, 3: {returned: 1, ok: 1}},
		},
		{
			"a transaction that is aborted after the timeout", aborted(attempt(history.OK, 200, 1200)),
			bins{1: {due: 1}, 2: {sent: 1}, 12: {returned: 1, ok: 1}},
		},
		{
			"an aborted retry", retry(aborted(attempt(history.OK, 200, 300))),
			bins{2: {sent: 1, retries: 1}, 3: {returned: 1, ok: 1}},
		},
		{
			"a failure within half the timeout", attempt(history.Unknown, 200, 699),
			bins{1: {due: 1}, 2: {sent: 1}, 6: {returned: 1}},
		},
		{
			"no reply for half the timeout", attempt(history.Unknown, 200, 700),
			bins{1: {due: 1}, 2: {sent: 1}, 7: {returned: 1, timedOut: 1, unanswered: 1}},
		},
		{
			"a refusal after half the timeout", attempt(history.Fail, 200, 700),
			bins{1: {due: 1}, 2: {sent: 1}, 7: {returned: 1, timedOut: 1}},
		},
		{"an attempt that was never sent", attempt(history.Fail, 200, 200), bins{1: {due: 1}, 2: {returned: 1}}},
		{
			"a success in the last bin", attempt(history.OK, 200, 2099),
			bins{1: {due: 1}, 2: {sent: 1}, 20: {returned: 1, ok: 1}},
		},
		{"a success after the last bin", attempt(history.OK, 200, 2100), bins{1: {due: 1}, 2: {sent: 1}}},
		{
			"a success that was due before time zero",
			history.Op{Outcome: history.OK, Due: -200 * millisecond},
			bins{0: {due: 1, succeededInTime: 1, queued: 1, sent: 1, returned: 1, ok: 1}},
		},
		{"an operation that is not part of the load", history.Op{Outcome: history.OK, Phase: "final"}, bins{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewTrafficCounter(time.Second, 2*second)
			m.Add(&tt.op)
			if got := nonEmptyBins(m); !maps.Equal(got, tt.want) {
				t.Errorf("bins = %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestSlowSuccessCountsAsGoodputIfNoTimeoutIsConfigured(t *testing.T) {
	m := NewTrafficCounter(0, 10*second)
	m.Add(&history.Op{Outcome: history.OK, Return: 9 * second})
	want := map[int]binCounts{0: {due: 1, succeededInTime: 1, sent: 1}, 90: {returned: 1, ok: 1}}
	if got := nonEmptyBins(m); !maps.Equal(got, want) || len(m.bins) != 91 {
		t.Errorf("%d bins with the counts %+v, want 91 with %+v", len(m.bins), got, want)
	}
}

func TestRequestCountsCoverAtMostOneYear(t *testing.T) {
	const binsPerDay = 24 * 60 * 60 * 10
	if got, want := NewTrafficCounter(time.Second, 1<<62).maxBins, 366*binsPerDay+1; got != want {
		t.Errorf("maxBins = %d, want %d", got, want)
	}
}

// Counts are kept for each 100 ms. The backlog includes the requests from before the window.
func TestRequestedPeriodIsNarrowedToWholeTenthsOfASecond(t *testing.T) {
	counted := []binCounts{{due: 5, returned: 1}, {due: 2, retries: 3, returned: 1}, {returned: 6}}
	for _, tt := range []struct {
		name       string
		start, end int64
		want       binWindow
	}{
		{"times on the borders of bins", 0, 300 * millisecond, binWindow{0, counted, []float64{4, 8, 2}}},
		{"times inside bins", 1, 300*millisecond - 1, binWindow{1, counted[1:2], []float64{8}}},
		{"a start before time zero", -second, 100 * millisecond, binWindow{0, counted[:1], []float64{4}}},
		{
			"an end after the last operation", 200 * millisecond, 400 * millisecond,
			binWindow{2, []binCounts{{returned: 6}, {}}, []float64{2, 2}},
		},
		{"an end after the run", 400 * millisecond, 9 * second, binWindow{4, []binCounts{{}, {}}, []float64{2, 2}}},
		{"a start after the run", 8 * second, 9 * second, binWindow{6, []binCounts{}, []float64{}}},
		{"an end before the start", 200 * millisecond, 0, binWindow{2, []binCounts{}, []float64{}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := NewTrafficCounter(time.Second, 500*millisecond)
			m.bins = append(m.bins, counted...)
			if got := m.window(tt.start, tt.end); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("window = %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestRequestCountsAreZeroIfNoOperationWasRecorded(t *testing.T) {
	for n := range 3 {
		m := NewTrafficCounter(time.Second, second)
		want := binWindow{0, make([]binCounts, n), make([]float64, n)}
		got := m.window(0, int64(n)*100*millisecond)
		if len(m.bins) != n || (n > 0 && !reflect.DeepEqual(got, want)) {
			t.Errorf("the meter has %d bins and the window %+v, want %+v", len(m.bins), got, want)
		}
	}
}

func TestSplittingAPeriodOfRequestCountsPreservesTimesAndBacklog(t *testing.T) {
	w := binWindow{10, []binCounts{{due: 1}, {due: 2}, {due: 3}, {due: 4}, {due: 5}}, []float64{1, 3, 6, 10, 15}}
	for _, tt := range []struct {
		name      string
		got, want binWindow
	}{
		{"the last two bins", w.last(2), binWindow{13, w.bins[3:], w.backlog[3:]}},
		{"more bins than there are", w.last(6), w},
		{"the first third", w.part(0, 3), binWindow{10, w.bins[:1], w.backlog[:1]}},
		{"the second third", w.part(1, 3), binWindow{11, w.bins[1:3], w.backlog[1:3]}},
		{"the last third", w.part(2, 3), binWindow{13, w.bins[3:], w.backlog[3:]}},
	} {
		if !reflect.DeepEqual(tt.got, tt.want) {
			t.Errorf("%s: %+v, want %+v", tt.name, tt.got, tt.want)
		}
	}
	if w.start() != second || w.length() != 500*millisecond || w.end() != 1500*millisecond {
		t.Errorf("the window lasts %d ns, from %d to %d, want 1s to 1.5s", w.length(), w.start(), w.end())
	}
}

// The backlog is averaged instead.
func TestRequestCountsAreConvertedToRatesPerSecond(t *testing.T) {
	c := binCounts{
		due: 1, succeededInTime: 2, aborted: 3, queued: 4, sent: 5, retries: 6, returned: 7, ok: 8, timedOut: 9,
		unanswered: 10,
	}
	w := binWindow{bins: []binCounts{c, {}, c, {}}, backlog: []float64{1, 2, 3, 8}}
	want := rates{
		due: 5, goodput: 10, aborted: 15, queued: 20, sent: 25, retries: 30, returned: 35, ok: 40, timedOut: 45,
		unanswered: 50, backlog: 3.5,
	}
	if got := w.rates(); got != want {
		t.Errorf("rates = %+v, want %+v", got, want)
	}
	if got := (binWindow{}).rates(); got != (rates{}) {
		t.Errorf("rates of an empty window = %+v, want zeros", got)
	}
}

func TestAbortedAndRetriedTransactionCountsAsServedOnlyOnce(t *testing.T) {
	for _, tt := range []struct {
		name string
		r    rates
		want float64
	}{
		{"no abort is retried", rates{due: 100, goodput: 60, aborted: 30}, 90},
		{"retries commit some aborted transactions", rates{due: 100, goodput: 80, aborted: 30}, 100},
		{"more successes than requests", rates{due: 100, goodput: 110, aborted: 30}, 110},
	} {
		if got := tt.r.served(); got != tt.want {
			t.Errorf("%s: served = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestRetryAmplificationIsTotalAttemptsDividedByFirstAttempts(t *testing.T) {
	for _, tt := range []struct{ sent, retries, want float64 }{
		{sent: 100, retries: 0, want: 1},
		{sent: 100, retries: 75, want: 4},
		{sent: 1.5, retries: 1, want: 3},
		{sent: 100, retries: 100, want: 1},
		{sent: 0, retries: 0, want: 1},
	} {
		if got := (rates{sent: tt.sent, retries: tt.retries}).attemptsPerRequest(); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}
