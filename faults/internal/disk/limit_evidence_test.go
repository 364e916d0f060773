package disk

import (
	"testing"
)

// iops100 is a limit of 100 operations per second on a disk that can do 1000.
var iops100 = rateLimit{Limit: 100, BaselineRate: 1000, Unit: "ops"}

func TestLimitIsHealedWellAboveItsRate(t *testing.T) {
	after := func(baseline, rate float64) rateSample {
		return rateSample{rateLimit{Limit: 100, BaselineRate: baseline, Unit: "ops"}, rate}
	}
	checkRows(t, judgeLimitHeal, []row[rateSample]{
		{"still limited", after(1000, 100), no("rate 100 ops/s")},
		{"twice the limit", after(1000, 200), yes("baseline 1000 ops/s").with(values{"ops_per_s": 200.0})},
		{"less than twice", after(1000, 199.9), no("at least 200 ops/s")},
		{"a quarter of the way to the baseline", after(200, 125), yes("")},
		{"less than a quarter", after(200, 124.9), no("at least 125 ops/s")},
	})
}

func TestLimitIsRaisedAboveItsTolerance(t *testing.T) {
	checkRows(t, judgeRaise, []row[rateSample]{
		{"8 % above", rateSample{iops100, 108}, no("old limit 100 ops/s")},
		{"over 8 % above", rateSample{iops100, 108.1}, yes("").with(values{"ops_per_s": 108.1})},
		{
			"bytes",
			rateSample{rateLimit{Limit: 512 << 10, Unit: "bytes"}, 1 << 20},
			yes("rate 1MiB/s (old limit 512KiB/s)"),
		},
	})
}
