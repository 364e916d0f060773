package whatif

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// Schema is the format version of [run.WhatIfFile].
const Schema = "brownout.whatif/1"

// A Ranking is the result of a what-if experiment: the store's resources, ordered by their share of the metric.
type Ranking struct {
	Schema   string `json:"schema"`
	Scenario string `json:"scenario"`
	Seed     uint64 `json:"seed"`
	Metric   string `json:"metric"`
	// the metric's value in the baseline slices, in nanoseconds or operations per second
	Baseline float64 `json:"baseline"`
	Leader   string  `json:"leader,omitempty"`

	Resources []Resource `json:"resources"` // sorted by descending share of the metric, with unknown shares last
	// Groups holds the groups of resources, such as all disks, that are not ranked because one member explains their
	// share.
	Groups []Resource `json:"groups,omitempty"`

	LeaderChanges int      `json:"leader_changes"`
	Notes         []string `json:"notes,omitempty"`
	// description of a consistency or durability violation during the experiment, if any
	Violation string `json:"violation,omitempty"`
	Failure   string `json:"failure,omitempty"` // the same for a failure of the store, such as a crash
	ExitCode  int    `json:"exit_code"`
	Dir       string `json:"dir,omitempty"`
}

// A Resource is one entry of a [Ranking]: a disk, CPU, set of links or other resource, with its share of the metric.
type Resource struct {
	// the type of the resource, such as "disk" or "cpu"
	Culprit string `json:"culprit"`
	Node    string `json:"node"`
	Role    string `json:"role,omitempty"`
	Name    string `json:"name"`
	// fraction of the metric that the resource accounts for, from 0 to 1; nil if unknown
	Share    *float64  `json:"share"`
	Interval *Interval `json:"interval"` // 95 % confidence interval of Share
	// RemovedShare is the part of Share that was measured directly, by removing an emulated delay or limit.
	RemovedShare *float64 `json:"removed_share,omitempty"`
	// Cost is the time that the resource adds to an operation in the baseline, such as its fsync latency, in
	// nanoseconds.
	Cost     *int64   `json:"cost_ns,omitempty"`
	Trials   int      `json:"trials"`
	Why      string   `json:"why,omitempty"` // reason why the share is unknown
	Evidence []string `json:"evidence,omitempty"`
	Forecast string   `json:"forecast,omitempty"`
	Remedy   string   `json:"remedy,omitempty"`
	// Command is a command line that belongs to Remedy.
	Command string `json:"command,omitempty"`

	subject        plan.Subject
	trials         trialSet
	bound          shareBound
	unclampedShare float64 // Share before it was limited to 0..1
	// causedByLimit is set if most of the share comes from a resource limit or a fault, and not from a fixed delay.
	causedByLimit bool
}

// An Interval is a confidence interval.
type Interval struct {
	Low  float64 `json:"low"`
	High float64 `json:"high"`
}

const (
	minGroupGain       = 0.1  // A group is ranked only if its share exceeds that of its largest member by this much.
	noiseNoteThreshold = 0.25 // The ranking gets a note if the relative standard deviation of the baseline slices is above this.
)

// Analyze ranks the resources of the experiment in a run directory. metricText may be empty for the plan's metric.
func Analyze(fsys fs.FS, metricText string) (*Ranking, error) {
	r := &recordedRun{}
	if err := run.ReadJSON(fsys, run.PlanFile, &r.plan); err != nil {
		return nil, err
	}
	w := r.plan.WhatIf
	if w == nil {
		return nil, errors.New("the run has no whatif experiment; start one with brownout whatif SCENARIO")
	}
	if slices.ContainsFunc(w.Order, func(i int) bool { return i < 0 || i >= len(w.Resources) }) {
		return nil, fmt.Errorf("%s: whatif.order names a resource that does not exist", run.PlanFile)
	}
	m, during, err := parseRankingMetric(cmp.Or(metricText, w.Metric), &r.plan)
	if err != nil {
		return nil, err
	}
	if during == "baseline" && len(r.plan.Faults) > 0 {
		return nil, fmt.Errorf("--metric %q: a fault was active in every slice; run the scenario with this metric",
			metricText)
	}
	if err := r.readEvents(fsys); err != nil {
		return nil, err
	}
	if len(r.slices) > 0 {
		if err := r.readTelemetry(fsys); err != nil {
			return nil, err
		}
		r.ops, err = judge.OpenRecording(context.Background(), fsys, run.Result{}, metric.Query{Metric: m.Metric})
		if err != nil {
			return nil, err
		}
	}
	out := r.rankResources(m)
	if r.ops != nil {
		whole := run.Span{Start: r.slices[0].from, End: r.slices[len(r.slices)-1].to}
		if interference.Distorts(r.ops.Interference.LostShare(whole)) {
			out.Notes = append(out.Notes, r.ops.Interference.Describe(whole)+
				", which inflates every latency; repeat the experiment on a quieter host")
		}
		if err := r.ops.Close(); err != nil {
			return nil, err
		}
	}

	for _, split := range r.splits {
		if split.HasLeader {
			out.Notes = append(out.Notes, split.String()+", so this ranking does not describe a working cluster")
			out.ExitCode = run.Inconclusive.ExitCode()
		}
	}

	res, _ := run.ReadResult(fsys) // A run that was killed has no result.
	verdict, why := res.StoreVerdict()
	if verdict != run.Pass {
		out.ExitCode = verdict.ExitCode()
	}

	switch {
	case verdict == run.Violation:
		out.Violation = strings.TrimSpace(res.Why)
	case verdict == run.Fail:
		out.Failure = why
	case verdict == run.Inconclusive:
		out.Notes = append(out.Notes, "the store may have failed: "+why)
	case len(r.slices) < len(w.Slices()):
		note := fmt.Sprintf("the run ended after %d of %d slices", len(r.slices), len(w.Slices()))
		if why := strings.TrimSpace(res.Why); why != "" {
			note += ": " + why
		}
		out.Notes = append(out.Notes, note)
	}
	return out, nil
}

func (r *recordedRun) rankResources(m rankingMetric) *Ranking {
	w := r.plan.WhatIf
	out := &Ranking{
		Schema: Schema, Scenario: r.plan.Scenario, Seed: r.plan.Seed, Notes: slices.Clone(w.Notes),
		Resources: []Resource{},
	}
	if m.Name != throughput && !m.Service && r.isBacklogged() {
		m.Service = true
		out.Notes = append(out.Notes, "the store does not keep up with the load, so latency counts from the send "+
			"time: the wait for a free client would carry over from slice to slice")
	}
	from, to, changes := r.longestLeaderTerm()
	out.Metric = m.String()
	if r.plan.Target.Shards() == 1 {
		out.Leader = r.leaders.SeenAt(0, from).Node
	}
	out.LeaderChanges = changes
	for i := range r.slices {
		r.slices[i].value, r.slices[i].hasValue = r.measureSlice(&r.slices[i], m)
	}
	baselines := r.baselineValues(from, to)
	out.Baseline = stats.Median(baselines)
	if m.Name == throughput && out.Baseline > 0 {
		out.Baseline = 1e9 / out.Baseline
	}
	noise := relativeNoise(baselines)
	if noise > noiseNoteThreshold {
		out.Notes = append(out.Notes, fmt.Sprintf("the baseline slices vary by %.0f %%; a quieter host, a higher rate "+
			"or a longer --slice narrows the intervals", 100*noise))
	}
	if changes > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("leader changes: %d; only the longest term counts, from %s to %s",
			changes, formatNanos(float64(from)), formatNanos(float64(to))))
	}
	var all []Resource
	for i, subject := range w.Resources {
		resource := Resource{Culprit: subject.Culprit, Node: subject.Node, Name: subject.Name, subject: subject}
		t, err := r.trialsOf(i, m, from, to)
		if err == nil && subject.Culprit == run.CulpritThrottling && len(t.removedCosts()) == 0 {
			continue // The CPU quota applies to other nodes.
		}
		if err == nil {
			err = r.estimateShare(&resource, subject, t, noise)
			r.boundByCPUTime(&resource, t, m, stats.Median(baselines))
		}
		if err != nil {
			resource.Why = err.Error()
		}
		resource.trials = t
		all = append(all, resource)
	}
	boundByRemovals(all)
	for i := range all {
		all[i].applyBound()
		all[i].setNodeAndAdvice(m)
		all[i].Role = r.roleOf(all[i].Node, out.Leader)
	}
	slices.SortStableFunc(all, func(a, b Resource) int {
		return cmp.Or(cmp.Compare(knownShareSortKey(b), knownShareSortKey(a)),
			cmp.Compare(b.unclampedShare, a.unclampedShare))
	})
	for _, resource := range all {
		if slices.ContainsFunc(all, resource.isExplainedBy) {
			out.Groups = append(out.Groups, resource)
		} else {
			out.Resources = append(out.Resources, resource)
		}
	}
	if len(out.Resources) == 0 || !out.Resources[0].hasSignificantShare() {
		out.ExitCode = run.Inconclusive.ExitCode()
	}
	return out
}

// relativeNoise estimates the relative standard deviation of a series from the differences between consecutive values,
// so that drift and single outliers do not affect it.
func relativeNoise(values []float64) float64 {
	var steps []float64
	for i := 1; i < len(values); i++ {
		steps = append(steps, math.Abs(math.Log(max(values[i], 1)/max(values[i-1], 1))))
	}

	// Half of |N(0, 1)| lies below 0.6745, and 80 % below 1.2816. The latter also sees frequent slow spells, such as those
	// in which a lost packet has closed a TCP window for several slices.
	deviation := max(stats.Median(steps)/0.6745, stats.Quantile(steps, 0.8)/1.2816)
	return deviation / math.Sqrt2 // The difference of two values has √2 times their standard deviation.
}

func (r *recordedRun) roleOf(node, leader string) string {
	replicas := slices.IndexFunc(r.plan.WhatIf.Resources, func(s plan.Subject) bool {
		return s.Node == plan.AllNodes && slices.Contains(s.Nodes, node)
	})
	switch {
	case leader != "" && node == leader:
		return "leader"
	case leader != "" && replicas >= 0:
		return "follower"
	}
	return ""
}

// knownShareSortKey returns 1 if the resource's share is known, and otherwise 0.
func knownShareSortKey(r Resource) int {
	if r.Share == nil {
		return 0
	}
	return 1
}

// hasSignificantShare reports whether the confidence interval of the resource's share is above 0.
func (r Resource) hasSignificantShare() bool { return r.Share != nil && r.Interval.Low > 0 }

// isExplainedBy reports whether r is a group of resources that contains member, and member has about the same share of
// the metric.
func (r Resource) isExplainedBy(member Resource) bool {
	mine := nodesAndLinks(r.subject)
	theirs := nodesAndLinks(member.subject)
	if r.Culprit != member.Culprit || len(theirs) == 0 || len(theirs) >= len(mine) || !member.hasSignificantShare() ||
		slices.ContainsFunc(theirs, func(s string) bool { return !slices.Contains(mine, s) }) {
		return false
	}
	return r.Share != nil && (*r.Share <= *member.Share+minGroupGain || r.Interval.Low <= *member.Share)
}

// setNodeAndAdvice sets Node for a resource that is located wherever its faults were injected. If the resource's share
// of the metric is significant, it also sets Forecast, Remedy and Command.
func (r *Resource) setNodeAndAdvice(m rankingMetric) {
	t := r.trials
	if len(t.removedCosts()) > 0 && !r.subject.Aside {
		first := t.costRemoved[0]
		r.causedByLimit = first.RemovedDelayNS == 0 && r.RemovedShare != nil && *r.RemovedShare > *r.Share/2
		if r.subject.Node == "" || (r.subject.Node == plan.AllNodes && r.subject.Lift == "" && r.subject.Links != nil) {
			r.Node = commonNode(first.suspendedOn)
		}
	}
	if r.hasSignificantShare() {
		remedy := run.RemedyFor(r.Culprit)
		r.Forecast = r.forecastText(t, m)
		r.Remedy = remedy.Action
		r.Command = remedy.Command
	}
}

// commonNode returns the first node that all of a site's nodes and links have in common, or else [plan.AllNodes].
func commonNode(site run.Site) string {
	if common := site.CommonEndpoints(); len(common) > 0 {
		return common[0]
	}
	return plan.AllNodes
}

// forecastText returns a sentence on the gain from halving the resource's delay. For a limit or a fault, which cannot
// be halved, it gives the gain from removing it.
func (r *Resource) forecastText(t trialSet, m rankingMetric) string {
	change := "halving " + r.Name
	part := 0.5
	if r.causedByLimit {
		change = "removing " + r.Name
		part = 1
		if r.subject.Delay != "" {
			change = "removing " + describeRemoval(r.subject, t) + " from " + cmp.Or(
				strings.Join(r.subject.Nodes, ", "), "the links"+strings.TrimPrefix(r.Name, "the delay"))
		}
	}
	verb := "cut"
	percent := func(share float64) float64 { return 100 * share * part }
	if m.Name == throughput {
		verb = "raise"
		percent = func(share float64) float64 { return 100/(1-min(share*part, 0.999)) - 100 }
	}
	return fmt.Sprintf("%s would %s %s by %.0f %% (%.0f to %.0f %%)", change, verb, m, percent(*r.Share),
		percent(r.Interval.Low), percent(r.Interval.High))
}

// describeRemoval returns a phrase for the faults and limits that a resource's trials suspended.
func describeRemoval(subject plan.Subject, t trialSet) string {
	names := slices.Clone(t.removedCosts())
	if i := slices.Index(names, string(subject.Lift)); i >= 0 {
		names[i] = "the scenario's " + string(subject.Lift) + " settings"
	}
	return strings.Join(names, " and ")
}
