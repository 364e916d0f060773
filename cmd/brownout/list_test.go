package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"brownout/scenarios"
)

func TestListBeginsWithADozenStartersAndFits80Columns(t *testing.T) {
	all := append(scenarios.List(), scenarios.ListLessons()...)
	for _, onTerminal := range []bool{true, false} {
		var output strings.Builder
		printOverview(&output, all, onTerminal)
		lines := strings.Split(strings.TrimSuffix(output.String(), "\n"), "\n")
		for _, line := range lines {
			if utf8.RuneCountInString(line) > 80 {
				t.Errorf("longer than 80 columns: %s", line)
			}
		}
		firstDozen := strings.Join(lines[:12], "\n")
		for _, cause := range []string{
			"Network", "CPU", "Disk", "GC pauses", "Serialization", "Throttling", "Lock contention",
		} {
			if !strings.Contains(firstDozen, "  "+cause+": ") {
				t.Errorf("no starter is about %s:\n%s", cause, firstDozen)
			}
		}
		if strings.Contains(firstDozen, "…") {
			t.Errorf("a starter's summary is shortened:\n%s", firstDozen)
		}
		if !onTerminal && len(lines) != len(all) {
			t.Errorf("a pipe gets %d lines, want one for each of the %d scenarios", len(lines), len(all))
		}
	}
}
