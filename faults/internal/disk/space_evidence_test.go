package disk

import (
	"testing"

	"brownout/internal/run"
)

func TestFreeSpaceIsAtMostTheRequestedOneUntilTheHeal(t *testing.T) {
	space := func(baseline int64, free ...int64) spaceSamples {
		return spaceSamples{Requested: 1e6, Baseline: baseline, Free: free}
	}
	checkFault(t, judgeSpace, nil, []row[spaceSamples]{
		{"as requested", space(1e6+1, 0, 1e6), yes("977KiB free").with(values{"free_bytes": int64(1e6), "n": 2})},
		{"one byte more on one node", space(9e6, 0, 1e6+1), no("more space is free")},
		{"as full before the fault", space(1e6, 1e6), noEffect(run.CauseLimitNotReached, "only 977KiB were free")},
	})
	checkRows(t, judgeSpaceHeal, []row[spaceSamples]{
		{"healed", space(9e6, 9e6, 1e6+1), yes("").with(values{"free_bytes": int64(1e6 + 1)})},
		{"one node is still full", space(9e6, 9e6, 1e6), no("only 977KiB are free")},
		{"as full as before the fault", space(1e6, 1e6), yes("")},
	})
}
