package hunt

import (
	"cmp"
	"fmt"
	"strings"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// ReportFile is the name of the report in a hunt's directory.
const ReportFile = "hunt.json"

// A Report holds a hunt's coverage and findings.
type Report struct {
	Campaign shard.Identity `json:"campaign,omitzero"`
	Seed     uint64         `json:"seed"`
	// search time in nanoseconds, excluding the time for reproducing and shrinking failures
	SearchTime             int64 `json:"took_ns"`
	Runs                   int   `json:"runs"`
	Plans                  int   `json:"plans"`    // number of plans in runs with a verdict
	PlansWithEqualReplicas int   `json:"compared"` // number of plans after which all replicas were found equal
	search.Findings
	ClusterStates []StateCoverage `json:"moments"`
	// Cells is the total number of coverage cells; see [Cell].
	Cells          int    `json:"combinations"`
	UncoveredCells []Cell `json:"never"` // coverage cells that were never run or whose cluster state was not reached

	CoveredCells []CellCount            `json:"covered,omitempty"`
	Actions      map[string]ActionCount `json:"actions,omitempty"` // action counts, by kind

	// UnverifiedReasons maps each kind of fault that was injected but never verified to an example of the reason.
	UnverifiedReasons map[string]string `json:"unverified,omitempty"`
	VerifiedFaults    map[string]int    `json:"verified,omitempty"` // number of verified faults, by kind
	// UnreachedLimits counts those of VerifiedFaults that were limits which the store stayed below.
	UnreachedLimits map[string]int `json:"limits_not_reached,omitempty"`

	Triggers TriggerCount `json:"triggers,omitzero"`
	// number of plans by workload, not counting the scenario's own workload
	Workloads map[string]int   `json:"workloads,omitempty"`
	FileOps   []FileOp         `json:"file_ops,omitempty"`
	Time      search.TimeSplit `json:"time,omitzero"` // wall time breakdown, summed over all runs
	// Calls is nil unless the hunt injects faults into an application's calls; see [Hunter.UseCalls].
	Calls *CallCoverage `json:"calls,omitempty"`
	// Graphs is nil unless the hunt injects link graphs; see [Hunter.UseGraphs].
	Graphs *GraphCoverage `json:"graphs,omitempty"`
	// Failovers is nil unless the hunt injects failover plans; see [Hunter.UseFailovers].
	Failovers *FailoverCoverage `json:"failovers,omitempty"`
	// LeaderOutages sums up [run.Result.Failovers] over the runs with a verdict, whatever their plans.
	LeaderOutages run.Failovers `json:"leader_outages,omitzero"`
	// Races is nil unless the hunt runs races; see [Hunter.UseFailovers].
	Races    *RaceCoverage `json:"races,omitempty"`
	Activity Activity      `json:"activity,omitzero"`
	// Code is nil unless the hunt holds functions; see [Hunter.UseCode].
	Code   *CodeCoverage `json:"code,omitempty"`
	Stalls []Stall       `json:"stalls,omitempty"`
}

// runsWithOwnNumbers returns the number of runs for failovers, races, calls, link graphs and functions.
func (r Report) runsWithOwnNumbers() int {
	return r.Failovers.numRuns() + r.Races.numRuns() + r.Calls.numRuns() + r.Graphs.numRuns() + r.Code.numRuns()
}

// Verdict returns the overall verdict. It is a pass only if some run had no violation and the store recovered from
// every plan.
func (r Report) Verdict() run.Verdict {
	verdict := r.VerdictOf(r.Runs, r.Plans)
	if r.whyUntested() != "" {
		return run.Worst(verdict, run.Inconclusive)
	}
	return verdict
}

// whyUntested returns why the hunt's plans missed what they were made for, or "".
func (r Report) whyUntested() string {
	switch {
	case r.reachedNoFunction():
		return "no function was reached in a hold with an outcome"
	case r.Failovers.lacksFailover() && r.LeaderOutages.Outages > 0 && r.LeaderOutages.Completed == 0:
		return r.LeaderOutages.String() + ", so no failover was tested"
	}
	return ""
}

// addLeaderOutages adds the counts of a run or a shard, which may be nil.
func (r *Report) addLeaderOutages(counts *run.Failovers) {
	if counts != nil {
		r.LeaderOutages.Outages += counts.Outages
		r.LeaderOutages.Completed += counts.Completed
	}
}

// coverageSummary returns a short description of the coverage for progress messages.
func (r Report) coverageSummary() string {
	if r.holdsOnlyFunctions() {
		tried, functions := r.Code.count()
		return fmt.Sprintf("%d of %d functions", tried, functions)
	}

	text := fmt.Sprintf("%d of %d combinations", r.Cells-len(r.UncoveredCells), r.Cells)
	if _, covered, faults := r.Calls.count(); faults > 0 && (covered < faults || r.Cells == 0) {
		return r.withCallCoverage(text)
	}
	text = r.withCodeCoverage(r.withGraphCoverage(text))
	if r.Cells == 0 {
		return text
	}
	if r.Failovers.numRuns() > 0 {
		return quantity.Plural(r.Failovers.Completed, "failover")
	}
	var missed []string
	for _, m := range r.ClusterStates {
		if m.Met == 0 {
			missed = append(missed, displayStateName(m.ClusterState))
		}
	}
	if missed != nil {
		text += "; not reached yet: " + strings.Join(missed, ", ")
	}
	return text
}

// clusterStateLabels has the printed name of each cluster state that is stored under another name.
var clusterStateLabels = map[string]string{"calm": "steady state"}

// displayStateName returns the printed name of a cluster state.
func displayStateName(state string) string { return cmp.Or(clusterStateLabels[state], state) }
