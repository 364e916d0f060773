// Package doctest keeps the generated parts of the manual equal to the code. A page marks such a part:
//
//	<!-- generated:NAME -->
//	<!-- end -->
//
// Tests named TestGenerated… compute the parts, and "make generate" writes them. Most are in this package.
package doctest

import (
	"os"
	"strings"
	"testing"
)

// CheckGenerated fails the test unless the generated part with the given name in a Markdown page equals text. If
// BROWNOUT_GENERATE is set, it writes text to that part instead.
func CheckGenerated(t *testing.T, page, name, text string) {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const end = "<!-- end -->"
	begin := "<!-- generated:" + name + " -->\n"
	before, rest, _ := strings.Cut(string(content), begin)
	have, after, found := strings.Cut(rest, end)
	want := strings.Trim(text, "\n") + "\n"
	switch {
	case !found:
		t.Errorf("%s has no generated part %q", page, name)
	case have == want:
	case os.Getenv("BROWNOUT_GENERATE") == "":
		t.Errorf("%s: the part %q differs from the code; run make generate", page, name)
	default:
		if err := os.WriteFile(page, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// EscapeMarkdown escapes a description for Markdown, except in its code spans.
func EscapeMarkdown(s string) string {
	parts := strings.Split(s, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = strings.NewReplacer("<", `\<`, "*", `\*`).Replace(parts[i])
	}
	return strings.Join(parts, "`")
}

// CodeSpans formats words as comma-separated Markdown code spans.
func CodeSpans(words ...string) string { return "`" + strings.Join(words, "`, `") + "`" }

// AsSentence starts a description with a capital letter and ends it with a period. The name brownout keeps its case.
func AsSentence(description string) string {
	if description != "" && !strings.HasPrefix(description, "brownout") {
		description = strings.ToUpper(description[:1]) + description[1:]
	}
	return description + "."
}

// ListItem returns a Markdown list item with a name and its description.
func ListItem(name, description string) string {
	return "- " + CodeSpans(name) + ": " + EscapeMarkdown(description) + "\n"
}

// TableHeader returns the header row of a Markdown table, and the separator line below it.
func TableHeader(cells ...string) string {
	return TableRow(cells...) + strings.Repeat("|---", len(cells)) + "|\n"
}

// TableRow returns one line of a Markdown table.
func TableRow(cells ...string) string {
	line := "|"
	for _, cell := range cells {
		line += " " + strings.ReplaceAll(EscapeMarkdown(cell), "|", `\|`) + " |"
	}
	return line + "\n"
}

// CodeBlock returns a fenced Markdown code block.
func CodeBlock(language, text string) string {
	return "```" + language + "\n" + strings.Trim(text, "\n") + "\n```\n"
}
