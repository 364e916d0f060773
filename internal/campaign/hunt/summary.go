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
	states := r.clusterStateRows()
	if r.Cells == 0 && r.Calls == nil { // link graphs target no cluster state
		states = nil
	}
	rows := slices.Concat(r.Calls.rows(), r.Graphs.rows(), states, r.missedCellRows(),
		r.countRows(), r.unverifiedRows())
	return r.withStalls(r.Summarize(effort, summary.Section{Rows: rows, Table: r.coverageTable()}))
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
	if texts != nil && notRun != nil {
		texts = append(texts, "not tried: "+strings.Join(notRun, ", "))
	}
	return summary.List("States", texts, len(texts))
}

// missedCellRows lists the uncovered cells if there are only a few.
func (r Report) missedCellRows() []summary.Row {
	if len(r.UncoveredCells) > search.MaxListed {
		return nil
	}
	var texts []string
	for _, c := range r.UncoveredCells {
		texts = append(texts, fmt.Sprintf("%s, %s, %s", c.Family, c.Role, displayStateName(c.ClusterState)))
	}
	return summary.List("Missed", texts, len(texts))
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

// coverageTable returns the covered and the missed cluster states of each fault family and node role. It returns nil if
// nothing was covered, or if an older version did not store the covered cells.
func (r Report) coverageTable() *summary.Table {
	if len(r.CoveredCells) == 0 || r.Cells == len(r.UncoveredCells) {
		return nil
	}
	covered, missed := map[string][]string{}, map[string][]string{}
	var targets []string
	add := func(states map[string][]string, c Cell) {
		target := c.Family + " on " + c.Role
		targets = append(targets, target)
		states[target] = append(states[target], displayStateName(c.ClusterState))
	}
	for _, c := range r.CoveredCells {
		if !slices.Contains(r.UncoveredCells, c.Cell) {
			add(covered, c.Cell)
		}
	}
	for _, c := range r.UncoveredCells {
		add(missed, c)
	}
	table := &summary.Table{
		Caption: "The cluster states in which each family of faults was injected and verified.",
		Columns: []string{"fault", "covered", "not covered"},
	}
	slices.Sort(targets)
	for _, target := range slices.Compact(targets) {
		table.Rows = append(table.Rows,
			[]string{target, strings.Join(covered[target], ", "), strings.Join(missed[target], ", ")})
	}
	return table
}
