package execute

import (
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/consoletest"
	"brownout/scenarios"
)

func TestListFitsOneScreenWithTheStartersAndAllGroups(t *testing.T) {
	all := append(scenarios.List(), scenarios.ListLessons()...)
	screen := consoletest.PrintedBy(func(o *console.Output) { printOverview(o.WrappedOut(), all) })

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

func TestFeaturedScenariosAreValid(t *testing.T) {
	for _, s := range starters {
		if _, _, err := scenarios.Load(s.name, nil); err != nil {
			t.Error(err)
		}
	}
}
