package run

import "testing"

func TestSubtractingTwoOverheadReadingsGivesTheCPUTimeBetweenThem(t *testing.T) {
	earlier := Overhead{For: 1, Nodes: 100, Parts: OverheadParts{Load: 50, SlowFS: 5}}
	got := Overhead{For: 11, Nodes: 300, Parts: OverheadParts{Load: 110, SlowFS: 35, Wire: 10}}.Sub(earlier)
	want := Overhead{For: 10, Nodes: 200, Testbed: 100, Ratio: 0.5, Parts: OverheadParts{Load: 60, SlowFS: 30, Wire: 10}}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	stored := Pack(got.Parts)
	for _, p := range got.Parts.All() {
		if stored[p.Metric] != got.Values()[p.Metric] {
			t.Errorf("%s is %v in the result and %v in telemetry", p.Metric, stored[p.Metric], got.Values()[p.Metric])
		}
	}
	if len(stored) != len(got.Parts.All()) {
		t.Errorf("All lists %d of %d parts", len(got.Parts.All()), len(stored))
	}
}
