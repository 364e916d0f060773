package hunt

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/report/ci"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// holdLabels has each outcome in words that can follow a number, in the order in which they are listed.
var holdLabels = []struct {
	outcome HoldOutcome
	label   string
}{
	{HoldStalled, "stalled"},
	{HoldSuspected, "with a suspected stall"},
	{HoldExited, "with a node's exit"},
	{HoldDegraded, "degraded"},
	{HoldFailedOver, "failed over"},
	{HoldLocal, "stopped only the node's own clients"},
	{HoldTolerated, "tolerated"},
	{HoldNotReached, "not reached"},
	{HoldUnknown, "undecided"},
}

func (h *Hold) describe() string {
	label := "not tried"
	for _, l := range holdLabels {
		if l.outcome == h.Outcome {
			label = l.label
		}
	}

	if h.Why == "" {
		return label
	}
	return label + ": " + h.Why
}

// withCodeCoverage puts the coverage of the functions, if the hunt has any, after the coverage of its other plans.
func (r Report) withCodeCoverage(other string) string {
	if r.Code == nil {
		return other
	}
	tried, functions := r.Code.count()
	text := fmt.Sprintf("%d of %s tried in each role; %d reached in some role", tried,
		quantity.Plural(functions, "function"), r.Code.countFunctions((*Hold).wasReached))
	if r.holdsOnlyFunctions() {
		return text
	}
	return other + "; " + text
}

func (r Report) holdsOnlyFunctions() bool {
	hasOtherPlans := r.Cells > 0 || r.Calls != nil || r.Graphs != nil
	return r.Code != nil && !hasOtherPlans
}

// withCodeStalls adds the stalls at functions to a summary, after its failures, and the table of holds at its end.
func (r Report) withCodeStalls(s summary.Summary) summary.Summary {
	if r.Code == nil {
		return s
	}
	failures := r.numFailures()
	var sections []summary.Section
	var unlisted []summary.Row
	for i, group := range groupStalls(r.Stalls) {
		section := group.section()
		if i >= maxStallsOnScreen || failures > 0 {
			summary.AsDetails(section.Rows)
			unlisted = append(unlisted, summary.Row{Text: filepath.Base(group[0].File) + ": " + group.String()})
		}
		sections = append(sections, section)
	}
	sections = append(sections, unlistedStalls(unlisted)...)

	stalled := r.Code.countFunctions(func(h *Hold) bool { return h.Outcome == HoldStalled })
	if stalled > 0 && failures == 0 {
		s.Headline += "; stalls at " + quantity.Plural(stalled, "function")
		s.Reason = "in a stall, requests fail for longer than a failover may take; that violates no guarantee"
	}
	s.Sections = slices.Insert(s.Sections, failures, sections...)
	s.Sections = append(s.Sections, r.Code.section())
	return s
}

// reachedNoFunction reports whether the hunt only holds functions, and has tested nothing.
func (r Report) reachedNoFunction() bool {
	return r.holdsOnlyFunctions() && r.Code.countFunctions((*Hold).wasReached) == 0
}

// A stallGroup holds the stalls that block the same loop in the same role, and stop the same clients.
type stallGroup []Stall

// groupStalls groups the stalls at functions. Those that a follower causes come first, then those of all clients.
func groupStalls(stalls []Stall) (groups []stallGroup) {
	for _, s := range stalls {
		i := slices.IndexFunc(groups, func(g stallGroup) bool {
			return g[0].Loop == s.Loop && g[0].Role == s.Role && g[0].Clients == s.Clients
		})
		if i >= 0 {
			groups[i] = append(groups[i], s)
		} else if s.Function != "" {
			groups = append(groups, stallGroup{s})
		}
	}
	slices.SortStableFunc(groups, func(a, b stallGroup) int {
		return cmp.Or(cmp.Compare(a[0].Clients, b[0].Clients), cmp.Compare(a[0].Role, b[0].Role), len(b)-len(a))
	})
	return groups
}

func (g stallGroup) String() string {
	first := Hold{Function: g[0].Function, Role: g[0].Role}
	if len(g) == 1 {
		return first.String()
	}
	return fmt.Sprintf("%s, and %d more under %s", &first, len(g)-1, g[0].Loop)
}

// section describes the group's first stall, and lists the others.
func (g stallGroup) section() summary.Section {
	first := g[0]
	effect := first.Why
	if first.Clients == leaderClients {
		effect += ", while other nodes served them"
	}
	rows := []summary.Row{
		{Label: "Stall", Text: g.String(), OnPage: summary.Omitted},
		{Label: "Effect", Text: effect + "; the time allowed for a failover is " + quantity.Time(first.FailoverTime)},
	}
	if len(first.Leaders) > 0 {
		rows = append(rows, summary.Row{Label: "Leaders", Text: first.Leaders.String() + "; held on " + first.Node})
	}
	rows = append(rows, first.reproductionRows()...)

	label := "Also"
	for _, s := range g[1:] {
		text := fmt.Sprintf("%s: %s stalls %s", filepath.Base(s.File), s.Function, strings.Join(s.Operations, ", "))
		rows = append(rows, summary.Row{Label: label, Text: text, Link: s.File, IsDetail: true})
		label = ""
	}
	return summary.Section{Title: "Stall: " + g.String(), Rows: rows, Timeline: first.timelineForPage()}
}

// rows returns the number of holds with each outcome, and the holds that need a closer look.
func (c *CodeCoverage) rows() []summary.Row {
	if c == nil {
		return nil
	}
	var roles, counts, exits, undecided []string
	for _, h := range c.Holds {
		if h.Outcome != "" && !slices.Contains(roles, h.Role) {
			roles = append(roles, h.Role)
			counts = append(counts, h.Role+": "+c.countOutcomes(h.Role))
		}
		switch h.Outcome {
		case HoldExited:
			exits = append(exits, h.String()+": "+h.Why)
		case HoldSuspected, HoldUnknown:
			undecided = append(undecided, h.String()+": "+h.Why)
		}
	}

	rows := slices.Concat(summary.List("Holds", counts, len(counts)), summary.List("Exits", exits, search.MaxListed),
		summary.Place(summary.Omitted, summary.List("Undecided", undecided, 1)))
	if c.countFunctions(func(h *Hold) bool { return h.Outcome == HoldSuspected }) > 0 {
		rows = append(rows, summary.Row{Label: "Note", Text: "resume the hunt to confirm the suspected stalls"})
	}
	if len(c.Holds) > 0 && c.SkippedNodes != nil {
		text := strings.Join(c.SkippedNodes, ", ") + ": the stacks show no named function of Go, C, C++ or Rust"
		rows = append(rows, summary.Row{Label: "Skipped", Text: text})
	}
	return rows
}

func (c *CodeCoverage) countOutcomes(role string) string {
	var texts []string
	for _, l := range holdLabels {
		n := c.countFunctions(func(h *Hold) bool { return h.Role == role && h.Outcome == l.outcome })
		if n > 0 {
			texts = append(texts, fmt.Sprint(n, " ", l.label))
		}
	}
	return strings.Join(texts, ", ")
}

func (c *CodeCoverage) section() summary.Section {
	table := &summary.Table{
		Caption: "What the clients saw at the end of each hold.",
		Columns: []string{"function", "outcome"},
	}
	untried := &summary.Table{Caption: "The functions that no run has held.", Columns: []string{"function", "on"}}

	for _, h := range c.Holds {
		if h.Outcome == "" {
			untried.Rows = append(untried.Rows, []string{h.Function, h.Role})
		} else {
			outcome := fmt.Sprintf("%s, %s: %s", h.Role, search.FormatSeconds(h.Length), h.describe())
			table.Rows = append(table.Rows, []string{h.Function, outcome})
		}
	}
	for _, name := range c.Unholdable {
		untried.Rows = append(untried.Rows, []string{name, "no node: inlined, JIT-compiled or in too many versions"})
	}
	return summary.Section{Title: "Functions", Table: table, Untried: untried}
}

// WriteJUnit writes a test case for the verdict of a hunt that holds functions, and one for each hold that it has
// tried. A stall passes, as the hunt does. A hold that shows nothing is skipped.
func (r Report) WriteJUnit(w io.Writer) error {
	s := r.Summary()
	suite := ci.Suite{Name: s.Name, Output: r.coverageSummary()}
	suite.Add(ci.Case{Name: "verdict", Verdict: s.Verdict, Message: s.Headline, Details: s.Reason, Output: s.Headline})

	for _, h := range r.Code.Holds {
		c := ci.Case{Name: h.String(), Verdict: run.Pass, Message: h.describe(), Output: h.describe()}
		switch h.Outcome {
		case "":
			continue
		case HoldSuspected, HoldExited, HoldNotReached, HoldUnknown:
			c.Verdict = run.NotChecked
		}
		for _, stall := range r.Stalls {
			if stall.Function == h.Function && stall.Role == h.Role {
				c.Output += "; reproduce it with " + stall.File
			}
		}
		suite.Add(c)
	}
	return ci.WriteSuite(w, suite)
}

// DescribeCode returns a sentence on the functions that the hunt holds, or "".
func (h *Hunter) DescribeCode() string {
	if h.code == nil {
		return ""
	}
	var roles []string
	for _, pool := range h.code.pools {
		roles = append(roles, pool.roles...)
	}
	return fmt.Sprintf("the hunt takes functions from a fault-free run, and holds each for %s, or for %s to confirm "+
		"a stall, on: %s", quantity.Duration(shortHoldLength), quantity.Duration(2*h.code.failoverTime),
		strings.Join(roles, ", "))
}
