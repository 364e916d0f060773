package doctest

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/report/lessons"
	"brownout/internal/target"
)

func TestGeneratedDocsListTheSettingsOfEveryStore(t *testing.T) {
	for _, def := range target.Defs {
		if len(def.Settings) == 0 || def.Name == "valkey" { // Valkey has the settings of Redis
			continue
		}
		table := Header("setting", "default", "meaning")
		for _, s := range def.Settings {
			table += Row(Code(s.Name), s.Default, appendAllowedValues(s.Doc, s.Words))
		}
		page := "targets/stores.md"
		if def.Name == "kvserver" {
			page = "targets/kvserver.md"
		}
		Generated(t, docsDir+page, def.Name, table)
	}
}

func TestGeneratedDocsExplainEveryCauseOfSlowness(t *testing.T) {
	line := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	var b strings.Builder
	for _, l := range lessons.All {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n**Symptoms.** %s\n\n", l.Title, line(l.Inside), line(l.Looks))
		for _, tool := range l.Tools {
			b.WriteString(Item(tool.Command, tool.Shows))
		}
		fmt.Fprintf(&b, "\n**Remedy.** %s See `brownout learn %s`.\n", line(l.Cure), l.Culprit)
	}
	Generated(t, docsDir+"diagnose/causes.md", "causes", b.String())
}

func TestGeneratedDocsQuoteTheCurrentExampleScenario(t *testing.T) {
	scenario := readFile(t, docsDir+"examples/mystore/mystore.yaml")
	Generated(t, docsDir+"targets/your-own-system.md", "mystore", Fenced("yaml", scenario))
}
