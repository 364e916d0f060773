package hunt

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/report/summary"
)

// Summary returns the hunt's result for the screen and the page.
func (r Report) Summary() summary.Summary {
	effort := search.Effort{
		Command: "hunt", Campaign: r.Campaign, Seed: r.Seed, Unit: "plan", Tested: r.Plans, Runs: r.Runs,
		SearchTime: r.SearchTime,
	}
	effort.Coverage = r.withGraphCoverage(r.withCallCoverage(fmt.Sprintf(
		"%d of %d combinations of fault, node role and cluster state", r.Cells-len(r.UncoveredCells), r.Cells)))
	effort.Coverage = r.withCodeCoverage(effort.Coverage)
	var others []summary.Row
	if r.Failovers.numRuns() > 0 {
		others = r.otherSearchRows(effort.Coverage)
		effort.Coverage = r.Failovers.describe()
	}
	if r.Failovers.lacksFailover() {
		effort.Caveat = "no outage led to a failover"
	}

	states := r.clusterStateRows()
	if r.Cells == 0 && r.Calls == nil { // link graphs and holds target no cluster state
		states = nil
	}
	rows := slices.Concat(others, r.activityRows(), r.callRows(), r.Graphs.rows(), r.Code.rows(), states,
		r.missedCellRows(), r.countRows(), r.unreachedLimitRows(), r.unverifiedRows())
	coverage := summary.Section{Rows: rows, Table: r.coverageTable(), Untried: r.untriedTable()}
	s := r.Summarize(effort, coverage)
	if verdict := r.Verdict(); verdict != s.Verdict {
		s.Verdict = verdict
		s.Headline = r.whyUntested()
	}
	return r.withCodeStalls(r.withStalls(s))
}

// clusterStateRows returns how often the plans reached each cluster state that they targeted.
func (r Report) clusterStateRows() []summary.Row {
	var texts, notRun []string
	for _, state := range r.ClusterStates {
		name := displayStateName(state.ClusterState)
		plans := quantity.Plural(state.Plans, "plan")
		switch {
		case state.Plans == 0:
			notRun = append(notRun, name)
		case state.Observable:
			texts = append(texts, fmt.Sprintf("%s: reached by %d of %s", name, state.Met, plans))
		default:
			texts = append(texts, fmt.Sprintf("%s: %s; unknown whether it was reached", name, plans))
		}
	}

	rows := summary.List("States", texts, len(texts))
	if texts != nil && notRun != nil {
		rows = append(rows, summary.Row{Text: "not tried: " + strings.Join(notRun, ", "), OnPage: summary.InUntried})
	}
	return rows
}

// missedCellRows lists the uncovered cells if there are only a few. The page has them as a table.
func (r Report) missedCellRows() []summary.Row {
	if len(r.UncoveredCells) > search.MaxListed {
		return nil
	}
	var texts []string
	for _, c := range r.UncoveredCells {
		texts = append(texts, fmt.Sprintf("%s, %s, %s", c.Family, c.Role, displayStateName(c.ClusterState)))
	}
	return summary.Place(summary.Omitted, summary.List("Missed", texts, len(texts)))
}

// countRows returns the numbers of replica comparisons, actions, triggers and workloads.
func (r Report) countRows() (rows []summary.Row) {
	if n := r.PlansWithEqualReplicas; n > 0 {
		rows = append(rows, summary.Row{Label: "Replicas", Text: "found equal after " + quantity.Plural(n, "plan")})
	}
	var total ActionCount
	var actions, workloads []string
	for _, kind := range slices.Sorted(maps.Keys(r.Actions)) {
		count := r.Actions[kind]
		total.Run += count.Run
		total.Verified += count.Verified
		actions = append(actions, fmt.Sprintf("%s: %d of %d verified", kind, count.Verified, count.Run))
	}
	if actions != nil {
		actions = slices.Insert(actions, 0, fmt.Sprintf("%d of %d verified", total.Verified, total.Run))
		rows = append(rows, summary.List("Actions", actions, 1)...)
	}
	if t := r.Triggers; t.Armed > 0 {
		rows = append(rows, summary.Row{Label: "Triggers", Text: fmt.Sprintf("%d of %d fired", t.Fired, t.Armed)})
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Workloads)) {
		workloads = append(workloads, kind+" in "+quantity.Plural(r.Workloads[kind], "plan"))
	}
	if workloads != nil {
		rows = append(rows, summary.Row{Label: "Workloads", Text: strings.Join(workloads, ", ")})
	}
	return rows
}

func (r Report) unreachedLimitRows() []summary.Row {
	var texts []string
	for _, kind := range slices.Sorted(maps.Keys(r.UnreachedLimits)) {
		texts = append(texts, fmt.Sprintf("%s (%d of %d)", kind, r.UnreachedLimits[kind], r.VerifiedFaults[kind]))
	}
	if texts == nil {
		return nil
	}
	return []summary.Row{{Label: "Limits", Text: "limit not reached, and so not covered: " + strings.Join(texts, ", ")}}
}

// unverifiedRows names the kinds of fault that never took effect. The screen gives the reason for the first of them.
func (r Report) unverifiedRows() []summary.Row {
	kinds := slices.Sorted(maps.Keys(r.UnverifiedReasons))
	if len(kinds) == 0 {
		return nil
	}
	texts := []string{"never verified, and so not covered: " + strings.Join(kinds, ", ")}
	for _, kind := range kinds {
		texts = append(texts, kind+": "+r.UnverifiedReasons[kind])
	}
	return summary.List("Unverified", texts, 2)
}

// coverageTable lists the covered cells. It has no rows if an older version did not store them.
func (r Report) coverageTable() *summary.Table {
	var covered []Cell
	for _, c := range r.CoveredCells {
		if !slices.Contains(r.UncoveredCells, c.Cell) {
			covered = append(covered, c.Cell)
		}
	}

	return &summary.Table{
		Caption: "The cluster states in which each family of faults was injected and verified.",
		Columns: []string{"fault", "covered"}, Rows: statesByFault(covered),
	}
}

func (r Report) untriedTable() *summary.Table {
	return &summary.Table{
		Caption: "The cluster states in which a family of faults was not injected, or was not verified.",
		Columns: []string{"fault", "not covered"}, Rows: statesByFault(r.UncoveredCells),
	}
}

// statesByFault returns a table row for each fault family and node role, with the cluster states of its cells.
func statesByFault(cells []Cell) (rows [][]string) {
	states := map[string][]string{}
	for _, c := range cells {
		fault := c.Family + " on " + c.Role
		states[fault] = append(states[fault], displayStateName(c.ClusterState))
	}

	for _, fault := range slices.Sorted(maps.Keys(states)) {
		rows = append(rows, []string{fault, strings.Join(states[fault], ", ")})
	}
	return rows
}
