package fault

import (
	"testing"

	"brownout/internal/run"
)

func TestLimitIsReachedIfAnyPlaceReachesIt(t *testing.T) {
	var f Findings
	for _, step := range []struct {
		usage Usage
		want  string
	}{
		{Usage{Place: "n1", Used: 2e6, Limit: 9e6}, "not reached: n1 used 2 Mbit/s of 9 Mbit/s"},
		{Usage{Place: "n2", Used: 1e6, Limit: 2e6}, "not reached: n2 used 1 Mbit/s of 2 Mbit/s"},
		{Usage{Place: "n3", Used: 1e6, Limit: 9e6, IsReached: true}, ""},
	} {
		step.usage.Format = FormatBitRate
		f.RecordUsage(step.usage)

		reading, answer, _ := f.Answer(map[string]any{}, "")
		got := run.Fault{Bit: run.EffectVerified, Measured: reading.Values}.DescribeUnreached()
		if got != step.want || !answer.Yes {
			t.Errorf("after %s: %q (%+v), want %q", step.usage.Place, got, answer, step.want)
		}
	}
}
