package execute

import (
	"slices"
	"strings"
	"testing"
)

func TestDemoLeavesOutAndNamesAFaultThatTheHostLacks(t *testing.T) {
	all := []string{"net.delay", "net.rate", "cpu.quota", "disk.delay", "gc.pause"}
	for _, lacking := range append([]string{""}, all...) {
		overrides, note := leaveOutUnsupportedFaults(func(kind string) bool { return kind != lacking })
		l, err := LoadScenario(DemoScenario, RunOptions{Overrides: overrides}, 0)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, f := range l.Plan.Faults {
			got = append(got, f.Kind)
		}
		want := slices.DeleteFunc(slices.Clone(all), func(kind string) bool { return kind == lacking })
		if !slices.Equal(got, want) || !strings.Contains(note, lacking) || (note == "") != (lacking == "") {
			t.Errorf("without %q: faults %q, note %q", lacking, got, note)
		}
	}
}
