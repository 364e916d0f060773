package lease

import (
	"math"
	"slices"
	"testing"

	"brownout/checker"
)

func TestMergedSpansAreDisjointAndInOrder(t *testing.T) {
	for _, tt := range []struct {
		name        string
		spans, want timeSpans
	}{
		{"none", nil, nil},
		{"out of order", timeSpans{{5, 6}, {1, 4}}, timeSpans{{1, 4}, {5, 6}}},
		{"touching", timeSpans{{1, 4}, {4, 6}}, timeSpans{{1, 6}}},
		{"nested", timeSpans{{1, 9}, {4, 6}}, timeSpans{{1, 9}}},
	} {
		if got := tt.spans.merged(); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestOverlapWithTimeSpansAndLongestGapBetweenThemAreFound(t *testing.T) {
	spans := timeSpans{{10, 20}, {50, 60}}
	for _, tt := range []struct {
		name         string
		start, end   int64
		wantOverlaps bool
		wantGap      int64
	}{
		{"before all spans", 0, 9, false, 9},
		{"ends where a span starts", 0, 10, true, 10},
		{"inside a span", 12, 18, true, 0},
		{"starts where a span ends", 20, 25, true, 5},
		{"between the spans", 21, 49, false, 28},
		{"longest gap is in the middle", 0, 70, true, 30},
		{"longest gap is at the end", 0, 100, true, 40},
		{"after all spans", 61, 70, false, 9},
	} {
		overlaps, gap := spans.overlaps(tt.start, tt.end), spans.longestGap(tt.start, tt.end)
		if overlaps != tt.wantOverlaps || gap != tt.wantGap {
			t.Errorf("%s: overlaps %t with a gap of %d, want %t and %d", tt.name, overlaps, gap,
				tt.wantOverlaps, tt.wantGap)
		}
	}
}

func TestPeriodsWithFaultsLeaderChangesOrNoRepliesAreIdentified(t *testing.T) {
	unordered := []checker.Span{{Start: 100, End: 110}, {Start: 10, End: 20}, {Start: 15, End: 25}}
	for _, tt := range []struct {
		name                                       string
		c                                          leaseChecker
		wantDisturbed, wantLeaderChange, wantClock timeSpans
	}{
		{
			name:          "store without slack has no deposed leaders",
			c:             leaseChecker{opt: Options{Disturbed: unordered}},
			wantDisturbed: timeSpans{{10, 25}, {100, 110}},
		},
		{
			name:             "deposed leader may reply for twice the slack after a fault",
			c:                leaseChecker{opt: Options{Disturbed: unordered}, maxSlack: 4},
			wantDisturbed:    timeSpans{{10, 25}, {100, 110}},
			wantLeaderChange: timeSpans{{20, 33}, {110, 118}},
		},
		{
			name: "fault never ends",
			c: leaseChecker{
				opt: Options{Disturbed: []checker.Span{{Start: 10, End: math.MaxInt64}}}, maxSlack: 4,
			},
			wantDisturbed: timeSpans{{10, math.MaxInt64}},
		},
		{
			name:      "clock faults",
			c:         leaseChecker{opt: Options{ClockFaults: unordered}},
			wantClock: timeSpans{{10, 25}, {100, 110}},
		},
		{
			name:          "only a silence of more than 500 ms is a stall",
			c:             leaseChecker{replyTimes: []int64{1001 * ms, 0, 500 * ms}},
			wantDisturbed: timeSpans{{500 * ms, 1001 * ms}},
		},
	} {
		tt.c.findDisturbances()
		got := []timeSpans{tt.c.disturbedPeriods, tt.c.leaderChangePeriods, tt.c.clockFaults}
		want := []timeSpans{tt.wantDisturbed, tt.wantLeaderChange, tt.wantClock}
		if !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("%s: got the disturbances, leader changes and clock faults %v, want %v", tt.name, got, want)
		}
	}
}
