package historyformat

import (
	"os"
	"strings"
	"testing"
)

// Each example in docs/reference/histories.md must be detected as the format that its section describes.
func TestDocExamplesParseAsTheirFormat(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/histories.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := map[string]bool{}
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		name, text, _ := strings.Cut(section, "\n")
		blocks := strings.Split(text, "\n```")
		for i := 1; i < len(blocks); i += 2 { // the odd blocks are code, the even blocks are prose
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
