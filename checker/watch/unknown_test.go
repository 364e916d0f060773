package watch

import (
	"slices"
	"testing"
)

func TestRevisionRangesOfAllWatchesOnAKeyAreMerged(t *testing.T) {
	c := watchChecker{watches: []*openWatch{
		{prefix: "a", startRevision: 20, nextRevision: 30},
		{prefix: "a", startRevision: 5, nextRevision: 10},
		{prefix: "", startRevision: 1, nextRevision: 5},
		{prefix: "a", startRevision: 22, nextRevision: 25},
		{prefix: "a", startRevision: 40, nextRevision: 40}, // this watch has passed no revision
		{prefix: "b", startRevision: 30, nextRevision: 50},
		{prefix: "a", startRevision: 10, nextRevision: 20, coalesces: true},
	}}
	for _, tt := range []struct {
		key        string
		coalescing bool
		want       revisionRanges
	}{
		{"a1", false, revisionRanges{{1, 10}, {20, 30}}},
		{"a1", true, revisionRanges{{1, 30}}},
		{"b1", true, revisionRanges{{1, 5}, {30, 50}}},
	} {
		if got := c.watchedRevisions(tt.key, tt.coalescing); !slices.Equal(got, tt.want) {
			t.Errorf("%s, coalescing %t: got %v, want %v", tt.key, tt.coalescing, got, tt.want)
		}
	}
}
