package foreign

import (
	"os"
	"strings"
	"testing"
)

// The examples of docs/automate/histories.md are of the formats that they are examples of.
func TestTheDocsExamplesCanBeRead(t *testing.T) {
	page, err := os.ReadFile("../../../docs/automate/histories.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := map[string]bool{}
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		blocks := strings.Split(text, "\n```")
		for i := 1; i < len(blocks); i += 2 { // the others are between them
			_, example, _ := strings.Cut(blocks[i], "\n")
			h, err := Read(strings.NewReader(example), Options{})
			if err != nil || string(h.Format) != name || len(h.Ops) == 0 {
				t.Errorf("an example of %s: %d operations of format %s, %v", name, len(h.Ops), h.Format, err)
			}
			examples[name] = true
		}
	}
	if len(examples) != len(Formats) {
		t.Errorf("examples of %v, want some of each of %v", examples, Formats)
	}
}
