package html

import (
	"encoding/json"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// TestPageStaysSmallWhenFaultRepeatsThousandsOfTimes also checks that the page still lists the only repetition of the
// fault that was not verified.
func TestPageStaysSmallWhenFaultRepeatsThousandsOfTimes(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	res, err := run.ReadResult(files)
	if err != nil {
		t.Fatal(err)
	}
	const times, every = 3000, int64(10e9)
	first := res.Faults[0]
	res.Faults, res.Phases[len(res.Phases)-1].End = nil, (times+1)*every
	for i := range int64(times) {
		f, n := first, int(i)+1
		f.ID, f.Start, f.End = plan.RepeatedID("f1", n), f.Start+i*every, f.End+i*every
		res.Faults = append(res.Faults, f)
		res.Diagnosis.Slow = append(res.Diagnosis.Slow, run.SlowTime{Start: f.Start, End: f.End, Text: f.Why})
		res.LoadEntries = append(res.LoadEntries,
			run.LoadEntry{ID: plan.RepeatedID("l1", n), Requested: "rate 10x", Start: f.Start, End: f.End})
		res.Actions = append(res.Actions,
			run.Action{ID: plan.RepeatedID("a1", n), Kind: "leader.move", Start: f.Start, Done: f.End, End: f.End})
	}
	res.Faults[2500].Bit = run.EffectAbsent
	if files[run.ResultFile].Data, err = json.Marshal(res); err != nil {
		t.Fatal(err)
	}
	page, err := Render(files)
	if err != nil || len(page) > 3e5 {
		t.Errorf("the page has %d bytes, %v", len(page), err)
	}
	for _, want := range []string{
		"(2999 of 3000 verified) f1.2501 at", "f1 disk.delay, 3000 times", "rate 10x", "a1 leader.move",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
