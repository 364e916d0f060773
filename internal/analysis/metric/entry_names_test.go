package metric

import (
	"testing"

	"brownout/internal/run"
)

func TestNameSelectsAllRepetitionsOfItsFault(t *testing.T) {
	src := Source{Faults: []Fault{
		{Fault: run.Fault{ID: "f1", Name: "cut", End: 1}},
		{Fault: run.Fault{ID: "f2", End: 2}},
		{Fault: run.Fault{ID: "f1.2", Name: "cut", End: 3}},
	}}
	for _, text := range []string{
		"p99 during cut", "p99 during f1", "time_to_recover(cut)", "time_to_catch_up(cut)",
		"time_to_catch_up(n1) after cut",
	} {
		if got := mustParse(t, text).Faults(src); len(got) != 2 || got[1].ID != "f1.2" {
			t.Errorf("%s selects %+v", text, got)
		}
	}

	got := Series{}
	src.CatchUp = func(s Series, _ []Fault) SeriesValue {
		got = s
		return SeriesValue{}
	}
	mustParse(t, "time_to_catch_up(cut)").measureCatchUp(src)
	if got.Nodes != "" || got.After != "cut" {
		t.Errorf("measured %+v, want all nodes after cut", got)
	}
}
