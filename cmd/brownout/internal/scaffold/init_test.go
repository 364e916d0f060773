package scaffold

import (
	"regexp"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/target"
	"brownout/scenarios"
)

// The starter scenario of every target must be valid, both unchanged and with its commented-out suggestions enabled.
func TestInitGeneratesValidScenarioForEveryTarget(t *testing.T) {
	suggestion := regexp.MustCompile(`(?m)^( +)# (- |ready:|leader:)`)
	for _, def := range target.Defs {
		if def.Name == "compose" { // this target needs a Docker Compose file; see compose_linux_test.go
			continue
		}
		source, err := starterScenario("a.yaml", def)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range [][]byte{source, suggestion.ReplaceAll(source, []byte("$1$2"))} {
			sc, err := scenarios.Parse(text, "a.yaml")
			if err == nil {
				_, err = scenarios.Resolve(sc, sc.Seed, console.Version)
			}
			if err != nil {
				t.Errorf("%s: %v", def.Name, err)
			} else if sc.Target.Kind != def.Name {
				t.Errorf("%s: the starter runs %s", def.Name, sc.Target.Kind)
			}
		}
	}
}

func TestScenarioNameIsDerivedFromFileName(t *testing.T) {
	for file, want := range map[string]string{
		"dir/Slow_Disk.yaml": "slow-disk", "-": "my-scenario", "日本.yaml": "my-scenario", "a.b.yml": "a-b",
	} {
		if got := scenarioName(file); got != want {
			t.Errorf("%s: %q, want %q", file, got, want)
		}
	}
}
