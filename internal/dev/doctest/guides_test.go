package doctest

import (
	"fmt"
	"slices"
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
		table := TableHeader("setting", "default", "meaning")
		for _, s := range def.Settings {
			choices := s.Choices
			if slices.Contains(choices, "true") { // a boolean, whose values need no list
				choices = nil
			}
			meaning := appendValues(s.Doc, allowedValuesIntroduction, choices)
			table += TableRow(CodeSpans(s.Name), s.Default, AsSentence(meaning))
		}
		CheckGenerated(t, docsDir+"reference/stores.md", def.Name, table)
	}
}

func TestGeneratedDocsExplainEveryCauseOfSlowness(t *testing.T) {
	line := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	var b strings.Builder
	for _, l := range lessons.All {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n**Symptoms.** %s\n\n", l.Title, line(l.Mechanism), line(l.Symptoms))
		for _, tool := range l.Tools {
			fmt.Fprintf(&b, "- `%s` %s\n", tool.Command, tool.Description)
		}
		fmt.Fprintf(&b, "\n**Remedy.** %s See `brownout learn %s`.\n", line(l.Remedy), l.Culprit)
	}
	CheckGenerated(t, docsDir+"reference/lessons.md", "causes", b.String())
}

func TestGeneratedDocsQuoteTheCurrentExampleScenario(t *testing.T) {
	scenario := readFile(t, docsDir+"examples/mystore/mystore.yaml")
	CheckGenerated(t, docsDir+"targets/your-own-system.md", "mystore", CodeBlock("yaml", scenario))
}
