package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// A sourceLine is a line of a file, counted from 1.
type sourceLine struct {
	file string
	line int
}

// changedLines returns the lines of tracked files that differ from a commit.
func changedLines(commit string) (map[sourceLine]bool, error) {
	cmd := exec.Command("git", "diff", "--unified=0", "--no-prefix", "--no-color", commit, "--", "*.go")
	cmd.Stderr = os.Stderr
	diff, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git diff %s: %w", commit, err)
	}
	return addedLines(string(diff)), nil
}

// hunkHeader matches the first line and the optional count of a hunk's new side.
var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// addedLines returns the new lines of a diff without context.
func addedLines(diff string) map[sourceLine]bool {
	added := map[sourceLine]bool{}
	file := ""
	for line := range strings.Lines(diff) {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = strings.TrimSpace(name)
		}
		m := hunkHeader.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		first, _ := strconv.Atoi(m[1]) // the pattern allows only digits
		count := 1
		if m[2] != "" {
			count, _ = strconv.Atoi(m[2])
		}
		for i := range count {
			added[sourceLine{file, first + i}] = true
		}
	}
	return added
}
