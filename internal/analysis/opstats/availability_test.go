package opstats

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/history"
)

func TestOutageIsNotHiddenByAnotherShardOrByRejectedSwaps(t *testing.T) {
	const end = int64(3 * time.Second)
	var down []int
	a := Availability{
		NounOf:  func(history.Kind) string { return "write" },
		ShardOf: func(key string) int { return len(key) },
		Found: func(c Class, o Outage) {
			if o.Length() > end/2 {
				down = append(down, c.Shard)
			}
		},
	}

	for due := int64(0); due < end; due += int64(10 * time.Millisecond) {
		for _, o := range []history.Op{
			{Key: "a", Outcome: history.OK, Swapped: true},
			{Key: "bb", Outcome: history.OK},
			{Key: "bb", Outcome: history.Fail},
		} {
			o.Kind, o.Due, o.Call, o.Return = history.CAS, due, due, due+1
			a.Add(&o)
		}
	}
	a.Finish(end)

	if !slices.Equal(down, []int{2}) {
		t.Errorf("the shards %v were down, want only 2", down)
	}
}
