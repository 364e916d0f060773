package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestInsertingADelayIntoAPlanShiftsOnlyLaterPhasesAndFaults(t *testing.T) {
	p := &Plan{
		Phases: []Phase{{"baseline", 0, 4}, {"fault", 4, 8}, {"recovery", 8, 9}},
		Faults: []Fault{{ID: "f1", Start: 4, End: 6}, {ID: "f2", Start: 5, End: 8}, {ID: "f3", Start: 8, End: 8}},
		Fixes:  []Fix{{At: 7}, {At: 8}},
	}
	want := &Plan{
		Phases: []Phase{{"baseline", 0, 4}, {"fault", 4, 11}, {"recovery", 11, 12}},
		Faults: []Fault{{ID: "f1", Start: 4, End: 6}, {ID: "f2", Start: 5, End: 11}, {ID: "f3", Start: 11, End: 11}},
		Fixes:  []Fix{{At: 7}, {At: 11}},
	}
	if diff := cmp.Diff(want, p.PutOff(8, 3)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if p.Phases[2].End != 9 || p.Faults[1].End != 8 || p.Fixes[1].At != 8 {
		t.Error("the plan itself has changed")
	}
}
