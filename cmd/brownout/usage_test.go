package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/usage"
	"brownout/scenarios"
)

func TestSuggestedCommandsExist(t *testing.T) {
	for _, related := range usage.RelatedCommands {
		// A line must be valid with one argument or with none.
		for _, line := range []string{related.Line, related.WithoutArgs} {
			_, withOne := usage.ParseCommandLine(newRootCommand(), strings.Fields(line))
			_, withNone := usage.ParseCommandLine(newRootCommand(),
				strings.Fields(strings.ReplaceAll(line, "ARGS", "")))
			if withOne != nil && withNone != nil {
				t.Errorf("%s suggest %s: %v", related.Names, line, withOne)
			}
		}
	}
}

func TestCorrectionsOfFlagsAreValidAndKeepTheirValue(t *testing.T) {
	names := slices.Collect(maps.Keys(relatedFlags))
	for _, field := range fieldFlags {
		names = append(names, strings.Fields(field.names)...)
	}

	corrections := 0
	for _, cmd := range newRootCommand().Commands() {
		for _, name := range names {
			for _, value := range []string{"37", "37s"} {
				given := []string{"--" + name + "=" + value}
				_, corrected := newUnknownFlag(cmd, given, 0).advise()
				if cmd.Flag(name) != nil || corrected == nil {
					continue
				}

				corrections++
				if err := cmd.ParseFlags(corrected); err != nil || !strings.Contains(strings.Join(corrected, " "), value) {
					t.Errorf("%s %s is corrected to %s: %v", cmd.Name(), given, corrected, err)
				}
			}
		}
	}
	if corrections < 100 {
		t.Errorf("only %d corrections were checked", corrections)
	}
}

// The --set overrides that error messages suggest must be valid.
func TestSuggestedOverridesAreValid(t *testing.T) {
	for _, f := range fieldFlags {
		if _, _, err := scenarios.Load("quickstart", []string{f.path + "=" + f.example}); err != nil {
			t.Error(err)
		}
	}
}
