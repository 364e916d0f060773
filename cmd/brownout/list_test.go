package main

import (
	"strings"
	"testing"

	"brownout/scenarios"
)

func TestListFitsOneScreenWithTheStartersAndAllGroups(t *testing.T) {
	all := append(scenarios.List(), scenarios.ListLessons()...)
	var output strings.Builder
	printOverview(wrappingWriter{&output, 80}, all)
	screen := output.String()

	if lines := strings.Count(screen, "\n"); lines > 22 { // the command and the next prompt take two more
		t.Errorf("the list has %d lines:\n%s", lines, screen)
	}
	wanted := []string{"Network:", "CPU:", "Disk:", "GC pauses:", "Serialization:", "Throttling:", "Lock contention:"}
	for tag := range countTags(all) {
		wanted = append(wanted, tag+"(")
	}
	for _, want := range wanted {
		if !strings.Contains(screen, " "+want) {
			t.Errorf("the list lacks %q:\n%s", want, screen)
		}
	}
}
