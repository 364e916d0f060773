package search

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/quantity"
)

// File returns the contents of a readable scenario file that starts with comment. source is the scenario text with the
// case's overrides applied.
func (c Case) File(source []byte, comment string) []byte {
	var out bytes.Buffer
	for line := range strings.Lines(comment) {
		fmt.Fprintln(&out, strings.TrimSpace("# "+line))
	}
	flow := "timeline: " + c.Timeline()
	head, tail, found := strings.Cut(string(source), flow)
	if !found {
		head = blockTimelinePattern.ReplaceAllString(head, "")
	}
	for line := range strings.Lines(head) { // Drop the original scenario's comments, which do not describe this case.
		if !strings.HasPrefix(line, "#") && strings.TrimSpace(line) != "" {
			out.WriteString(line)
		}
	}
	fmt.Fprintf(&out, "timeline:\n  baseline: %s\n", quantity.Duration(c.Before))
	for name, entries := range c.timelineLists() {
		fmt.Fprintf(&out, "  %s:\n    - %s\n", name, strings.Join(entries, "\n    - "))
	}
	fmt.Fprintf(&out, "  recovery: %s\n%s", quantity.Duration(c.After), strings.TrimLeft(tail, "\n"))
	return out.Bytes()
}

// blockTimelinePattern matches the block-style timeline section of a flattened scenario.
var blockTimelinePattern = regexp.MustCompile(`(?m)^timeline:.*\n(?: .*\n)*`)

// pathCandidatePattern matches a word that may be a path, or the part of a word after =. The first group is the text
// that precedes the path.
var pathCandidatePattern = regexp.MustCompile(`([\s{](?:file|images?|rootfs|show): \[?["']?|[\s"'\[,=<])([^\s"',\[\]{}=<;)]+)`)

// RebasePaths rewrites the relative paths in a scenario that moves from one directory to another, so that they refer to
// the same files. A word counts as a path if it begins with ./ or ../ or is listed in files, and the file exists.
func RebasePaths(source []byte, from, to string, files ...string) []byte {
	from, errFrom := filepath.Abs(from)
	to, errTo := filepath.Abs(to)
	if errFrom != nil || errTo != nil {
		return source
	}
	return pathCandidatePattern.ReplaceAllFunc(source, func(match []byte) []byte {
		parts := pathCandidatePattern.FindStringSubmatch(string(match))
		lead := parts[1]
		name := parts[2]
		dotted := strings.HasPrefix(name, "../") || (strings.HasPrefix(name, "./") && lead != "=")
		// A plain word such as redis counts as a path only if it is the value of a field that holds paths.
		listed := slices.Contains(files, name) && (len(lead) > 1 || strings.ContainsAny(name, "./"))
		if !dotted && !listed {
			return match
		}
		path := filepath.Join(from, name)
		rel, err := filepath.Rel(to, path)
		if _, missing := os.Stat(path); err != nil || missing != nil {
			return match
		}
		if !strings.HasPrefix(rel, "../") {
			rel = "./" + rel
		}
		return []byte(lead + rel)
	})
}
