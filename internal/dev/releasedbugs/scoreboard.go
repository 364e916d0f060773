package main

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
)

// A scoreboard prints a row for each finding, and then which known bugs were found.
type scoreboard struct {
	out    io.Writer
	hidden []string // the bugs whose results are not shown
	// findings counts the findings for each bug, by hunted release.
	findings map[string]map[release]int
}

func newScoreboard(out io.Writer, showsKeptAside bool) *scoreboard {
	board := &scoreboard{out: out, findings: map[string]map[release]int{}}
	if !showsKeptAside {
		board.hidden = keptAside()
	}

	fmt.Fprintln(out, "| hunted | finding | after | last version that fails | first that passes | bug |")
	fmt.Fprintln(out, "|---|---|--:|---|---|---|")
	return board
}

func (b *scoreboard) add(hunted release, f search.Finding, a attribution) {
	if slices.Contains(b.hidden, a.bug) {
		return
	}
	if b.findings[a.bug] == nil {
		b.findings[a.bug] = map[release]int{}
	}
	b.findings[a.bug][hunted]++

	cells := []string{
		hunted.String(), f.Kind + " (" + filepath.Base(f.File) + ")", search.FormatSeconds(f.After),
		cmp.Or(a.lastFailing, "none"), cmp.Or(a.firstPassing, "none"), a.bug,
	}
	fmt.Fprintln(b.out, "|", strings.Join(cells, " | "), "|")
}

func (b *scoreboard) printTotals() {
	var found, missed, repeated []string
	for _, bug := range knownBugs {
		name := bug.name
		if slices.Contains(keptAside(), name) {
			name += " (kept aside)"
		}

		switch {
		case slices.Contains(b.hidden, bug.name):
		case b.findings[bug.name] == nil:
			missed = append(missed, name)
		default:
			found = append(found, name)
		}
		for hunted, count := range b.findings[bug.name] {
			if count > 1 {
				repeated = append(repeated, fmt.Sprintf("%s on %s", bug.name, hunted))
			}
		}
	}

	slices.Sort(repeated)
	fmt.Fprintf(b.out, "\nFound %d: %s\n", len(found), strings.Join(found, ", "))
	fmt.Fprintf(b.out, "Missed %d: %s\n", len(missed), strings.Join(missed, ", "))
	fmt.Fprintf(b.out, "Listed more than once: %s\n", cmp.Or(strings.Join(repeated, ", "), "none"))
}
