package scenarios

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/faults"
)

// TestUnsupportedFaultErrorGivesLineAndColumnInTheScenarioFile checks that the positions refer to the user's file, even
// if --set overrides add lines to the text.
func TestUnsupportedFaultErrorGivesLineAndColumnInTheScenarioFile(t *testing.T) {
	const src = `version: 1
name: big
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 3s, memory.limit: {on: leader, limit: 1TiB}}
    - at: 1s
      for: 2s
      cpu.pin:
        on: n1
        cpus: 99
`
	memory, cpu := "f1: memory.limit: too much (less)", "f2: cpu.pin: too many (fewer)"
	refused := errors.Join(
		&faults.Refusal{Fault: "f1", Err: &faults.Unsupported{What: "memory.limit", Why: "too much", Cure: "less"}},
		&faults.Refusal{Fault: "f2", Err: &faults.Unsupported{What: "cpu.pin", Why: "too many", Cure: "fewer"}})
	for _, tt := range []struct {
		name string
		set  []string
		want []string
	}{
		{"no overrides", nil, []string{"x.yaml:6:25  " + memory + "\n", "x.yaml:9:7  " + cpu + "\n", ">    9 |       cpu.pin:\n               ^^^^^^^"}},
		{"override adds a line above the faults", []string{"seed=5", "timeline.faults[0].memory.limit.limit=2TiB"}, []string{"x.yaml:6:25  " + memory, ">    6 |     - {at: 0s, for: 3s, memory.limit: {on: leader, limit: 2TiB}}", "x.yaml:9:7  "}},
		{"override adds a line inside a fault", []string{"timeline.faults[1].cpu.pin.provider=affinity"}, []string{"x.yaml:9:7  " + cpu}},
		{"override adds a line at the start of a fault", []string{`timeline.faults[1].profile={flap: 1s}`}, []string{"x.yaml:6:25  " + memory, "\n" + cpu}},
	} {
		s, text, err := parse([]byte(src), "x.yaml", tt.set)
		if err != nil {
			t.Fatal(err)
		}
		p, err := Resolve(s, 1, "v0")
		if err != nil {
			t.Fatal(err)
		}
		got := Locate(refused, p, text)
		if !errors.Is(got, errors.ErrUnsupported) {
			t.Errorf("%s: %v is no longer unsupported", tt.name, got)
		}
		for _, want := range tt.want {
			if !strings.Contains(got.Error(), want) {
				t.Errorf("%s:\n%v\nwant %q", tt.name, got, want)
			}
		}
	}
	p, err := Resolve(&Scenario{Name: "x", Timeline: Timeline{Baseline: 1}}, 1, "v0")
	if err != nil {
		t.Fatal(err)
	}
	if got := Locate(refused, p, nil); got.Error() != refused.Error() {
		t.Errorf("without a file: %v", got)
	}
}

// TestErrorLineRefersToTheUsersFileNotTheMergedScenario checks that the line number refers to the user's file, and not
// to the text that results from merging it with its parent.
func TestErrorLineRefersToTheUsersFileNotTheMergedScenario(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.yaml")
	src := "version: 1\nextends: quickstart\nname: x\nexpect: [linearizable]\ntimeline:\n  faults:\n" +
		"    - {at: 0s, for: 3s, memory.limit: {on: leader, limit: 1TiB}}\n"
	if err := os.WriteFile(file, []byte(src), 0o644); err != nil {
		t.Fatal(err)
	}
	s, text, err := Load(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 1, "v0")
	if err != nil {
		t.Fatal(err)
	}
	got := Locate(&faults.Refusal{Fault: "f1", Err: errors.ErrUnsupported}, p, text).Error()
	if !strings.HasPrefix(got, file+":7:1 ") || strings.Contains(got, "\n") {
		t.Errorf("got %q, want line 7 and no excerpt", got)
	}
}
