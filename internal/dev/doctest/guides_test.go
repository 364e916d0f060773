package doctest

import (
	"slices"
	"testing"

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

func TestGeneratedDocsQuoteTheCurrentExampleScenario(t *testing.T) {
	scenario := readFile(t, docsDir+"examples/mystore/mystore.yaml")
	CheckGenerated(t, docsDir+"targets/your-own-system.md", "mystore", CodeBlock("yaml", scenario))
}
