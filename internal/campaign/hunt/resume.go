package hunt

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

// A CellCount is the stored coverage of one combination of fault family, node role and cluster state.
type CellCount struct {
	Cell
	Plans              int `json:"plans"`
	PlansReachingState int `json:"reached"`
	Unverified         int `json:"unverified,omitempty"` // number of plans whose main fault was not verified
}

// Read returns the report in a hunt's directory, with paths that are valid from the working directory.
func Read(dir string) (r Report, _ shard.Identity, err error) {
	if err := run.ReadJSON(run.FS(dir), ReportFile, &r); err != nil {
		return r, r.Campaign, fmt.Errorf("%s: %w", dir, err)
	}
	r.Findings.MoveTo(dir)
	r.RestoreTimelines()
	for i := range r.Stalls {
		r.Stalls[i].moveTo(dir)
		r.Stalls[i].restoreTimeline()
	}
	return r, r.Campaign, nil
}

// newTallyFromReport returns the coverage of a stored report. Older versions stored only the cells that were never
// reached.
func newTallyFromReport(r Report, cells []Cell) *CoverageTally {
	t := NewCoverageTally()
	if r.CoveredCells == nil && r.Plans > 0 {
		for _, c := range cells {
			if !slices.Contains(r.UncoveredCells, c) {
				r.CoveredCells = append(r.CoveredCells, CellCount{Cell: c, Plans: 1, PlansReachingState: 1})
			}
		}
	}
	t.addReport(r)
	return t
}

// addReport adds the counts of a stored report.
func (t *CoverageTally) addReport(r Report) {
	t.Plans += r.Plans
	t.Activity = t.Activity.plus(r.Activity)
	t.PlansWithEqualReplicas += r.PlansWithEqualReplicas
	t.Triggers = TriggerCount{t.Triggers.Armed + r.Triggers.Armed, t.Triggers.Fired + r.Triggers.Fired}
	for kind, plans := range r.Workloads {
		t.Workloads[kind] += plans
	}
	for _, c := range r.CoveredCells {
		t.InjectedPlans[c.Cell] += c.Plans
		t.PlansReachingState[c.Cell] += c.PlansReachingState
		t.UnverifiedPlans[c.Cell] += c.Unverified
	}
	for kind, n := range r.VerifiedFaults {
		t.VerifiedFaults[kind] += n
	}
	for kind, n := range r.UnreachedLimits {
		t.UnreachedLimits[kind] += n
	}
	maps.Copy(t.UnverifiedReasons, r.UnverifiedReasons)
	for _, m := range r.ClusterStates {
		if i := slices.IndexFunc(t.ClusterStates,
			func(o StateCoverage) bool { return o.ClusterState == m.ClusterState }); i >= 0 {
			sum := &t.ClusterStates[i]
			sum.Plans += m.Plans
			sum.Met += m.Met
			sum.Observable = sum.Observable || m.Observable
		}
	}
	for kind, c := range r.Actions {
		t.Actions[kind] = ActionCount{t.Actions[kind].Run + c.Run, t.Actions[kind].Verified + c.Verified}
	}
}

// writeTo copies the counts into a report.
func (t *CoverageTally) writeTo(r *Report, cells []Cell) {
	r.Plans = t.Plans
	r.Activity = t.Activity
	r.PlansWithEqualReplicas = t.PlansWithEqualReplicas
	r.Actions = t.Actions
	r.Triggers = t.Triggers
	r.Workloads = t.Workloads
	r.VerifiedFaults = t.VerifiedFaults
	r.UnreachedLimits = t.UnreachedLimits
	r.UnverifiedReasons = maps.Clone(t.UnverifiedReasons)
	maps.DeleteFunc(r.UnverifiedReasons, func(kind, _ string) bool { return t.VerifiedFaults[kind] > 0 })
	r.ClusterStates, r.Cells, r.UncoveredCells, r.CoveredCells = t.ClusterStates, len(cells), t.UncoveredCells(cells), nil
	for _, c := range cells {
		if t.InjectedPlans[c] > 0 {
			r.CoveredCells = append(r.CoveredCells,
				CellCount{c, t.InjectedPlans[c], t.PlansReachingState[c], t.UnverifiedPlans[c]})
		}
	}
}

// Merge returns the report of all shards, and copies their scenario files to dir.
func Merge(set shard.Set[Report], dir string) (Report, error) {
	first := set.Parts[0].State
	all := Report{Campaign: first.Campaign, Seed: first.Seed}
	all.Campaign.Shard = shard.Shard{}
	t := NewCoverageTally()
	var cells []Cell // the union of the shards' coverage cells, since hosts may support different faults
	var parts []search.Findings
	for _, p := range set.Parts {
		r := p.State
		t.addReport(r)
		all.SearchTime += r.SearchTime
		all.Time = all.Time.Plus(r.Time)
		all.Runs += r.Runs
		all.Failovers = all.Failovers.plus(r.Failovers)
		all.addLeaderOutages(&r.LeaderOutages)
		all.Races = all.Races.plus(r.Races)
		all.Calls = all.Calls.plus(r.Calls)
		all.Graphs = all.Graphs.plus(r.Graphs)
		all.Code = all.Code.plus(r.Code)
		all.Stalls = append(all.Stalls, r.Stalls...)
		parts = append(parts, r.Findings)
		own := slices.Clone(r.UncoveredCells)
		for _, c := range r.CoveredCells {
			own = append(own, c.Cell)
		}
		for _, c := range own {
			if !slices.Contains(cells, c) {
				cells = append(cells, c)
			}
		}
	}
	t.writeTo(&all, cells)
	all.Cells = max(all.Cells, first.Cells) // Older versions did not store the covered cells.
	var err error
	if all.Findings, err = search.MergeFindings(parts, set.Missing, dir); err != nil {
		return all, err
	}
	if err := copyStallFiles(all.Stalls, dir); err != nil {
		return all, err
	}
	return all, run.WriteDocument(filepath.Join(dir, ReportFile), all)
}
