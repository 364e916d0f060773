package fault

import (
	"testing"

	"brownout/internal/run"
)

func TestFaultLacksOnlyLoadUnlessItHasAnotherFinding(t *testing.T) {
	var f Findings
	check := func(want bool) {
		t.Helper()
		reading, answer, _ := f.Answer(map[string]any{}, "")
		if reading.LacksOnlyLoad != want || answer.Yes {
			t.Errorf("%+v: lacks only load: %v, want %v", answer, reading.LacksOnlyLoad, want)
		}
	}

	f.BelowLimit("idle")
	check(true)
	f.NoEffect(run.CauseNoAffectedCall, "no call")
	check(true)
	f.NoEffect(run.CauseEncrypted, "TLS")
	check(false)
}
