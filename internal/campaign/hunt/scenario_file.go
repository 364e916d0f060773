package hunt

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"brownout/internal/quantity"
)

// File formats source, a scenario with the case's overrides, as a readable file that starts with comment.
func (c Case) File(source []byte, comment string) []byte {
	var out bytes.Buffer
	for line := range strings.Lines(comment) {
		fmt.Fprintln(&out, strings.TrimSpace("# "+line))
	}
	flow := "timeline: " + c.timeline()
	head, tail, found := strings.Cut(string(source), flow)
	if !found {
		head = blockTimeline.ReplaceAllString(head, "")
	}
	for line := range strings.Lines(head) { // what it said of itself holds no more
		if !strings.HasPrefix(line, "#") && strings.TrimSpace(line) != "" {
			out.WriteString(line)
		}
	}
	fmt.Fprintf(&out, "timeline:\n  baseline: %s\n", quantity.Duration(c.Before))
	for name, entries := range c.lists() {
		fmt.Fprintf(&out, "  %s:\n    - %s\n", name, strings.Join(entries, "\n    - "))
	}
	fmt.Fprintf(&out, "  recovery: %s\n%s", quantity.Duration(c.After), strings.TrimLeft(tail, "\n"))
	return out.Bytes()
}

// blockTimeline matches the timeline of a flattened source.
var blockTimeline = regexp.MustCompile(`(?m)^timeline:.*\n(?: .*\n)*`)

// relativePath is one that begins with ./ or ../, and the character before it.
var relativePath = regexp.MustCompile(`[\s"'\[,]\.\.?/[^\s"',\]}]+`)

// moved returns a scenario for another folder: its paths of files that exist lead to the same ones.
func moved(source []byte, from, to string) []byte {
	from, errFrom := filepath.Abs(from)
	to, errTo := filepath.Abs(to)
	if errFrom != nil || errTo != nil {
		return source
	}
	return relativePath.ReplaceAllFunc(source, func(word []byte) []byte {
		path := filepath.Join(from, string(word[1:]))
		rel, err := filepath.Rel(to, path)
		if _, missing := os.Stat(path); err != nil || missing != nil {
			return word
		}
		if !strings.HasPrefix(rel, "../") {
			rel = "./" + rel
		}
		return append([]byte{word[0]}, rel...)
	})
}
