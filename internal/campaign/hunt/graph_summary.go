package hunt

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	htmlpage "brownout/internal/report/html"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// maxStallsOnScreen is the number of stalls that the screen describes. It only names the others.
const maxStallsOnScreen = 2

// withGraphCoverage puts the coverage of the link graphs, if the hunt has any, after the coverage of its other plans.
func (r Report) withGraphCoverage(other string) string {
	covered, graphs := r.Graphs.count()
	text := fmt.Sprintf("%d of %s", covered, quantity.Plural(graphs, "link graph"))
	switch {
	case graphs == 0:
		return other
	case r.Cells == 0 && r.Calls == nil:
		return text
	}
	return other + "; " + text
}

// withStalls adds the stalls to a summary, after its failures, and the table of graphs at its end.
func (r Report) withStalls(s summary.Summary) summary.Summary {
	if r.Graphs == nil {
		return s
	}
	r.Stalls = slices.DeleteFunc(slices.Clone(r.Stalls), func(s Stall) bool { return s.Function != "" })
	failures := r.numFailures()
	var sections []summary.Section
	var unlisted []summary.Row
	for i, stall := range r.Stalls {
		section := summary.Section{Title: "Stall: " + stall.Graph, Rows: stall.rows(), Timeline: stall.timelineForPage()}
		if i >= maxStallsOnScreen || failures > 0 {
			summary.AsDetails(section.Rows)
			unlisted = append(unlisted, summary.Row{Text: filepath.Base(stall.File) + ": " + stall.Graph})
		}
		sections = append(sections, section)
	}
	sections = append(sections, unlistedStalls(unlisted)...)
	if len(r.Stalls) > 0 && failures == 0 {
		s.Headline += "; stalls in " + quantity.Plural(len(r.Stalls), "link graph")
		s.Reason = "in a stall, a connected majority acknowledges no write; that violates no guarantee"
	}
	s.Sections = slices.Insert(s.Sections, failures, sections...)
	s.Sections = append(s.Sections, r.Graphs.section())
	return s
}

func (r Report) numFailures() int {
	return len(r.Violations) + len(r.FailedRecoveries) + len(r.UnconfirmedOrPending())
}

// unlistedStalls returns a section that names stalls on the screen, if there are any. The page describes each of them.
func unlistedStalls(names []summary.Row) []summary.Section {
	if names == nil {
		return nil
	}
	return []summary.Section{{Rows: summary.Place(summary.Omitted, listWithOverflow("Stalls", names))}}
}

func (s Stall) timelineForPage() *summary.Timeline {
	return s.Timeline.ForPage("the end of " + quantity.Time(s.Length) + " without progress")
}

func (s Stall) rows() []summary.Row {
	gap := strings.Join(s.Majority, ",") + " acknowledged no write for " + quantity.Time(s.Length)
	return append([]summary.Row{
		{Label: "Stall", Text: s.Graph},
		{Text: gap},
		{Label: "Leaders", Text: cmp.Or(s.Leaders.String(), "unknown")},
		{Label: "Cut links", Text: s.Cut, IsDetail: true},
	}, s.reproductionRows()...)
}

func (s Stall) reproductionRows() []summary.Row {
	page := filepath.Join(s.Run, htmlpage.FileName)
	return append(summary.List("Faults", s.Faults, 0),
		summary.Row{Label: "Reproduce", Command: []string{"run", s.File}, NeedsRoot: true, Link: s.File},
		summary.Row{Label: "Its run", Command: []string{"show", s.Run}, Link: page, IsDetail: true})
}

// rows returns the number of graphs with each outcome, the graphs that lack one, and as details all results.
func (c *GraphCoverage) rows() []summary.Row {
	if c == nil {
		return nil
	}
	counts := map[string]int{}
	var labels, undecided, all []string
	for _, g := range c.Graphs {
		if counts[g.label()] == 0 {
			labels = append(labels, g.label())
		}
		counts[g.label()]++
		all = append(all, g.Name+": "+g.describe())
		if g.Suspected || g.Why != "" {
			undecided = append(undecided, all[len(all)-1])
		}
	}
	for i, label := range labels {
		labels[i] = fmt.Sprint(counts[label], " ", label)
	}

	rows := summary.List("Graphs", slices.Insert(all, 0, strings.Join(labels, ", ")), 1)
	summary.Place(summary.Omitted, rows[1:]) // The page has them as a table.
	return append(rows, summary.List("Undecided", undecided, 1)...)
}

// label returns the graph's outcome in words that can follow a number.
func (g *GraphResult) label() string {
	if g.Suspected {
		return "with a suspected stall"
	}
	return map[run.PartitionOutcome]string{
		"": "not tried", run.ProgressUnknown: "undecided", run.ProgressNotChecked: "checked for safety only",
		run.NoMajority: "without a majority", run.MajorityProgressed: "with progress",
		run.MajorityStalled: "with a stall",
	}[g.Outcome]
}

func (g *GraphResult) describe() string {
	judged := quantity.Plural(g.Progressed+g.NoProgress, "run")
	switch {
	case g.Suspected && (g.LongTries == 0 || g.Why == ""):
		return "suspected stall; resume the hunt to confirm it"
	case g.Suspected:
		return "suspected stall: " + g.Why + "; resume the hunt to confirm it"
	case g.Outcome == run.MajorityStalled:
		return fmt.Sprintf("stall in %d of %s", g.NoProgress, judged)
	case g.Outcome == run.MajorityProgressed:
		return fmt.Sprintf("progress in %d of %s; longest gap %s", g.Progressed, judged, quantity.Time(g.LongestGap))
	case g.Outcome == run.NoMajority:
		return "no connected majority"
	case g.Why != "":
		return g.label() + ": " + g.Why
	}
	return g.label()
}

func (c *GraphCoverage) section() summary.Section {
	table := &summary.Table{
		Caption: "Whether a connected majority acknowledged writes in each link graph.",
		Columns: []string{"graph", "outcome"},
	}
	untried := &summary.Table{Caption: "The link graphs that no run has injected.", Columns: []string{"graph"}}

	for _, g := range c.Graphs {
		if g.Outcome == "" && !g.Suspected {
			untried.Rows = append(untried.Rows, []string{g.Name})
		} else {
			table.Rows = append(table.Rows, []string{g.Name, g.describe()})
		}
	}
	return summary.Section{Title: "Link graphs", Table: table, Untried: untried}
}

// DescribeGraphs returns a sentence on the link graphs that the hunt injects in runs other than its first, or "".
func (h *Hunter) DescribeGraphs() string {
	if h.graphSearch == nil {
		return ""
	}
	graphs := h.graphSearch.graphs
	return fmt.Sprintf("the hunt injects %s in runs of their own, for %s each where a majority is connected",
		quantity.Plural(len(graphs), "link graph"), search.FormatSeconds(int64(h.graphSearch.shortLength())))
}
