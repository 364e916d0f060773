package causes

import (
	"fmt"
	"testing"

	"brownout/internal/history"
)

// opAt returns a successful operation on n1. The times are in ms.
func opAt(kind history.Kind, due, call, returned int64, changes ...func(*history.Op)) []history.Op {
	ops := evenlySpacedOps(kind, 1, msSpan(due, due), (returned-due)*millisecond, changes...)
	ops[0].Call = call * millisecond
	return ops
}

func withID(id int64) func(*history.Op) { return func(op *history.Op) { op.ID = id } }

func withKey(key string) func(*history.Op) { return func(op *history.Op) { op.Key = key } }

// Depending on the statistic, an operation counts at the time it was due, was sent or was answered.
func TestLoadStatisticsCountOnlyOperationsInTheGivenTimeRange(t *testing.T) {
	l := newEvidenceOf(
		opAt(history.Put, 900, 900, 1200),                                // only its reply is in the period
		opAt(history.Get, 1000, 1000, 1001, withKey("a")),                // due at the start
		opAt(history.Put, 1100, 1120, 1600, withKey("a")),                // waits just too briefly to count as queued
		opAt(history.Put, 1600, 1621, 1700, failedWith("no")),            // queued
		opAt(history.Put, 1700, 1700, 1800, withID(history.RetryIDStep)), // a retry
		opAt(history.Get, 1700, 1710, 1713, withID(2*history.RetryIDStep+1)),
		opAt(history.Put, 2200, 2200, 2200, failedWith("not sent")),
		opAt(history.Put, 2240, 2250, 2300), // sent at the end
	).measureLoad(msSpan(1000, 2250))
	key, _ := l.keys.mostFrequent()
	_, servedByNode := l.nodes.mostFrequent()
	for _, tt := range []struct {
		name      string
		got, want any
	}{
		{"counts", [3]float64{l.offered, l.served, l.queued}, [3]float64{5, 5, 1}},
		{"seconds", l.seconds, 1.25},
		{"writes", l.writes, 4.0},
		{"retries", l.retries, 2.0},
		{"peak rate", l.peakRate, 4.0},
		{"most frequent key", key, "a"},
		{"replies of n1", servedByNode, 5.0},
		{"highest service time of a write", l.service[1].Max(), 480 * millisecond},
		{"highest service time of a read", l.service[0].Max(), 3 * millisecond},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, tt.got, tt.want)
		}
	}
}

func TestPeakRateAndBacklogOfShortPeriods(t *testing.T) {
	queued := func(op *history.Op) { op.Call += 30 * millisecond }
	e := newEvidenceOf(
		evenlySpacedOps(history.Get, 10, msSpan(1000, 1100), 40*millisecond, queued),
		evenlySpacedOps(history.Get, 10, msSpan(1500, 1600), 40*millisecond, queued, failedWith("no")),
		evenlySpacedOps(history.Get, 10, msSpan(2000, 2100), 40*millisecond),
	)
	if got := e.measureLoad(msSpan(1000, 1250)).peakRate; got != 40 {
		t.Errorf("a peak of %v/s in a quarter of a second, want 40/s", got)
	}
	if !e.HasBacklog(msSpan(1000, 1500)) || e.HasBacklog(msSpan(2000, 2500)) || e.HasBacklog(msSpan(3000, 1000)) {
		t.Error("want a backlog in the first half second, and none in the third or in a reversed period")
	}
}

// A store has a backlog if it serves too few of the offered operations, or if most of them wait for a free client.
func TestBacklogIsDetectedIfManyRequestsAreUnservedOrQueued(t *testing.T) {
	for counts, want := range map[*loadStats]bool{
		{offered: 9, queued: 9}:                 false,
		{offered: 10, served: 2}:                true,
		{offered: 100, served: 74}:              true,
		{offered: 100, served: 75}:              false,
		{offered: 100, served: 100, queued: 60}: false,
		{offered: 100, served: 100, queued: 61}: true,
	} {
		if got := counts.hasBacklog(); got != want {
			t.Errorf("%+v: %v, want %v", counts, got, want)
		}
	}
}

func TestMostFrequentStringIsStillKnownAfterTooManyDistinctStrings(t *testing.T) {
	var c frequencyCounter
	for _, text := range []string{"", "", "", "", "hot", "hot", "hot"} {
		c.add(text)
	}
	for i := range maxFrequencyCounters - 1 {
		c.add(fmt.Sprint(i))
	}
	if text, count := c.mostFrequent(); text != "hot" || count != 3 {
		t.Errorf("when just full: %q %v times, want hot 3 times", text, count)
	}
	c.add("one too many")
	if text, count := c.mostFrequent(); text != "hot" || count != 2 || len(c.counts) != 1 {
		t.Errorf("after an overflow: %q %v times among %d, want only hot, twice", text, count, len(c.counts))
	}
}

func TestTieForMostFrequentStringIsBrokenAlphabetically(t *testing.T) {
	var c frequencyCounter
	for i := range 50 {
		c.add(fmt.Sprint(10 + i))
		c.add(fmt.Sprint(10 + max(i, 25)))
	}
	// 35 is now the most frequent. Without it, 36 to 59 are tied, and the smaller numbers are rarer.
	delete(c.counts, "35")
	if text, count := c.mostFrequent(); text != "36" || count != 2 {
		t.Errorf("%q %v times, want 36 twice", text, count)
	}
}
