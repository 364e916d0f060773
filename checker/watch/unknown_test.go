package watch

import (
	"slices"
	"testing"
)

func TestCoverageMergesTheWatchesOfAKey(t *testing.T) {
	c := watchChecker{watches: []*openWatch{
		{prefix: "a", from: 20, next: 30},
		{prefix: "a", from: 5, next: 10},
		{prefix: "", from: 1, next: 5},
		{prefix: "a", from: 22, next: 25},
		{prefix: "a", from: 40, next: 40}, // this watch has passed no revision
		{prefix: "b", from: 30, next: 50},
		{prefix: "a", from: 10, next: 20, coalesces: true},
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
		if got := c.coverage(tt.key, tt.coalescing); !slices.Equal(got, tt.want) {
			t.Errorf("%s, coalescing %t: got %v, want %v", tt.key, tt.coalescing, got, tt.want)
		}
	}
}
