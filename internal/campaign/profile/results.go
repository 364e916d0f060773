package profile

import (
	"cmp"
	"math"
	"slices"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// Results is a finished or partial profile.
type Results struct {
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Dir     string `json:"dir"`
	Version string `json:"version"` // brownout's version
	// Shard is set if the results have only the cells of one shard.
	Shard shard.Shard `json:"shard,omitzero"`
	// Unfinished is set if the profile was stopped before its time limit, or before each curve had its first points.
	Unfinished bool `json:"unfinished,omitempty"`
	Settings
	Target string   `json:"target"` // such as "3 nodes of etcd 3.7.4"
	Hosts  []string `json:"hosts"`  // the hardware of each kind of host that ran a shard
	Setup  string   `json:"setup"`  // sentences on the cluster and the load
	// EmulatesGC is set if the node was frozen in place of a real GC pause.
	EmulatesGC bool `json:"emulates_gc,omitempty"`

	Cells       []Cell                 `json:"cells"`
	Findings    []Finding              `json:"findings"` // all runs in which the store violated a guarantee or failed
	Trials      int                    `json:"trials"`
	ValidTrials int                    `json:"valid_trials"`
	Exclusions  []sweep.ExclusionCount `json:"exclusions"`
	Duration    time.Duration          `json:"duration_ns"` // the sum over all shards

	// Suspected holds the runs in which the store failed, but a doubt can explain that.
	Suspected []Finding `json:"suspected,omitempty"`

	faultTrials []sweep.Trial
	trialRows   []trialRow
}

// A Cell is the result of one fault on one role. All of its intensities are in Unit.
type Cell struct {
	CellID
	Unit string `json:"unit"`
	// NotMeasured is the reason why the cell has no valid trial, or "".
	NotMeasured string `json:"not_measured,omitempty"`
	// Capacity and Rate are the measured capacity and the offered load of the shard that has the cell, per second.
	Capacity float64 `json:"capacity_per_s"`
	Rate     float64 `json:"rate_per_s"`
	// CapacityClients is the concurrency that reached Capacity. If CapacityBound is set, Capacity is a lower bound.
	CapacityClients int             `json:"capacity_clients,omitempty"`
	CapacityBound   run.ClientLimit `json:"capacity_bound,omitempty"`

	Tolerated Threshold `json:"tolerated"` // from here on, clients miss the limit
	Collapse  Threshold `json:"collapse"`  // from here on, goodput is below [CollapseGoodput]
	Rescue    Threshold `json:"rescue"`    // from here on, the store rescues itself
	// RescuedBy is [ByFailover], [ByLeavingBehind], [ByAvoiding] or "". It is also set for a follower that harms at no
	// intensity.
	RescuedBy  string      `json:"rescued_by,omitempty"`
	DangerZone *DangerZone `json:"danger_zone,omitempty"`

	// Replicas says whether all replicas caught up after every heal; see [Observation.Replicas].
	Replicas string `json:"replicas,omitempty"`
	// Recovery is the longest time from a heal until the clients were within the limit.
	Recovery             time.Duration `json:"recovery_ns"`
	RecoveryIsLowerBound bool          `json:"recovery_is_lower_bound,omitempty"`
	// RecoveryIncludesBacklog is set if the clients spent most of that time on requests that had waited for a client.
	RecoveryIncludesBacklog bool `json:"recovery_includes_backlog,omitempty"`

	Consistency Consistency `json:"consistency"`
	Finding     *Finding    `json:"finding,omitempty"` // from a run that had only this cell's faults

	Example float64 `json:"example"` // the intensity that shows the cell's result best
	// Scenario is the path of the scenario file that repeats the cell at that intensity, and ScenarioText is its
	// content.
	Scenario     string `json:"scenario,omitempty"`
	ScenarioText string `json:"-"`

	Points  []Point             `json:"points"` // from the mildest to the strongest tested intensity
	Plotted []sweep.PlacedPoint `json:"-"`
}

// The reasons why a threshold is open.
const (
	OpenByTimeLimit    = "time_limit"
	OpenByBusyHost     = "busy_host"
	OpenByNoise        = "noise"
	OpenByVerification = "unverified" // the probes cannot verify the intensities that would decide it
)

// A Threshold is the intensity from which most trials show an effect.
type Threshold struct {
	State ThresholdState `json:"state"`
	// Value is the estimate. If the state is [NotReached], it is the strongest tested intensity, and if the state is
	// [BelowTested], the mildest. A [Bounded] threshold is at least this strong. For [LeftOut], it is 0.
	Value float64 `json:"value"`
	// Low and High enclose the threshold, and Basis says how they and Value were obtained: [BasisBracket],
	// [BasisInterpolation] or [BasisFit]. They are set only if the state is [Found].
	Low   float64 `json:"low,omitempty"`
	High  float64 `json:"high,omitempty"`
	Basis string  `json:"basis,omitempty"`
	// Open is set if the tested bracket spans more than a factor of 2.5 or the state is in doubt. It gives the reason.
	Open string `json:"open,omitempty"`
	// ClientLimited is set if the threshold describes a fixed pool of clients, so that it may be higher with more.
	ClientLimited bool `json:"client_limited,omitempty"`
	// BoundedBy is what kept the pool of clients from growing, if the state is [Bounded].
	BoundedBy run.ClientLimit `json:"bounded_by,omitempty"`
	// Follows is [FollowsHold] or [FollowsLoad] if that condition of the profile sets the threshold.
	Follows string `json:"follows,omitempty"`
}

// HasEffect reports whether the store shows the threshold's effect from Value on.
func (t Threshold) HasEffect() bool { return t.State == Found || t.State == BelowTested }

// IsWithheld reports whether the clients were harmed, but from an intensity that says nothing about the store.
func (t Threshold) IsWithheld() bool { return t.State == Bounded || t.State == LeftOut }

// A DangerZone is the range of intensities that harm the clients and from which the store does not rescue itself.
type DangerZone struct {
	From float64 `json:"from"`
	To   float64 `json:"to"`
	// EndsWithRescue is false if To is only the strongest tested intensity.
	EndsWithRescue bool    `json:"ends_with_rescue"`
	Ratio          float64 `json:"ratio"` // the factor between the two ends; at least 1
}

// A Point summarizes the valid trials of one intensity.
type Point struct {
	Intensity float64 `json:"intensity"`
	Trials    int     `json:"trials"`
	Metric    Spread  `json:"metric"`  // the limit's metric, in [Settings.MetricUnit]
	Limit     float64 `json:"limit"`   // the value that the metric was compared with
	Goodput   Spread  `json:"goodput"` // as a share of the fault-free goodput
	// OverLimit and Rescued count the trials that missed the limit, and those in which the store rescued itself.
	OverLimit int `json:"over_limit"`
	Rescued   int `json:"rescued"`
}

// A Spread is the median and the range of some measurements.
type Spread struct {
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
}

func newSpread(values []float64) Spread {
	return Spread{Median: stats.Median(values), Min: slices.Min(values), Max: slices.Max(values)}
}

// Verdict returns the profile's overall verdict, which decides its exit code. Harm to the clients is a measurement, and
// no failure.
func (r Results) Verdict() run.Verdict {
	switch {
	case slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Verdict == run.Violation }):
		return run.Violation
	case len(r.Findings) > 0:
		return run.Fail
	case r.Unfinished, len(r.Suspected) > 0,
		slices.ContainsFunc(r.Cells, func(c Cell) bool { return c.NotMeasured != "" }):
		return run.Inconclusive
	}
	return run.Pass
}

// MainFinding returns the finding that decides the profile's verdict, and whether there is one. It prefers a finding
// that is attributed to a cell.
func (r Results) MainFinding() (Finding, bool) {
	var candidates []Finding
	for _, cell := range r.Cells {
		if cell.Finding != nil {
			candidates = append(candidates, *cell.Finding)
		}
	}
	for _, finding := range append(candidates, r.Findings...) {
		if finding.Verdict == r.Verdict() {
			return finding, true
		}
	}
	return Finding{}, false
}

// Cell returns the cell with the given ID, and whether the profile has it.
func (r Results) Cell(id CellID) (Cell, bool) {
	i := slices.IndexFunc(r.Cells, func(c Cell) bool { return c.CellID == id })
	if i < 0 {
		return Cell{}, false
	}
	return r.Cells[i], true
}

// Thresholds returns the cell's thresholds in the order of a table's columns.
func (c Cell) Thresholds() []Threshold { return []Threshold{c.Tolerated, c.Collapse, c.Rescue} }

// newUnmeasuredCell returns the result of a cell without a valid trial.
func newUnmeasuredCell(id CellID, why string) Cell {
	fault, _ := LookupFault(id.Fault)
	none := Threshold{State: NotMeasured}
	return Cell{
		CellID: id, Unit: fault.Unit, NotMeasured: why, Tolerated: none, Collapse: none, Rescue: none,
		Consistency: NotChecked, Points: []Point{},
	}
}

// summarize returns the result of one of the shard's cells.
func (p progress) summarize(c *cellState) Cell {
	cell := newUnmeasuredCell(c.CellID, c.whyUnmeasured())
	own, hasFinding := c.ownFinding()
	if hasFinding {
		cell.Finding = own.Finding
	}
	cell.Consistency = p.consistencyOfCell(c)
	if cell.NotMeasured != "" || p.load == nil {
		return cell
	}
	cell.Capacity = p.load.Capacity
	cell.Rate = p.load.Rate
	cell.CapacityClients = p.load.CapacityClients
	cell.CapacityBound = p.load.CapacityBound

	locations := c.locateThresholds()
	cell.Tolerated, cell.Collapse = c.harmThresholds(locations)
	cell.Rescue = c.newThreshold(locations.rescue)
	if cell.Rescue.HasEffect() || (cell.Tolerated.State == NotReached && c.Role == Follower) {
		cell.RescuedBy = locations.rescuedBy
	}
	if cell.Collapse.State == NotReached && cell.Tolerated.HasEffect() { // Goodput may collapse just below the rescue.
		cell.Collapse.Open = cmp.Or(cell.Collapse.Open, cell.Rescue.Open)
	}

	cell.Points = c.points(locations)
	cell.DangerZone = newDangerZone(cell, locations)
	longest := slices.MaxFunc(c.validTrials(), func(a, b *cellTrial) int {
		return cmp.Compare(a.Observation.Recovery, b.Observation.Recovery)
	})
	cell.Replicas = worstReplicaVerdict(c.validTrials())
	cell.Recovery = longest.Observation.Recovery
	cell.RecoveryIncludesBacklog = longest.RecoveryIncludesBacklog
	cell.RecoveryIsLowerBound = slices.ContainsFunc(c.validTrials(), func(t *cellTrial) bool { return t.NotRecovered })
	cell.Example = c.scale[c.exampleStep(locations.tolerated)]
	if hasFinding {
		cell.Example = c.scale[c.strongestStepInRun(own.Run)]
	}
	return cell
}

// whyUnmeasured returns why the cell has no valid trial, or "" if it has one.
func (c *cellState) whyUnmeasured() string {
	switch {
	case len(c.validTrials()) > 0:
		return ""
	case c.unsupported != "":
		return c.unsupported
	case len(c.trials) > 0:
		return c.trials[len(c.trials)-1].Excluded
	}
	return "the profile ended before its first trial"
}

// bracketOf converts a location to intensities.
func (c *cellState) bracketOf(l location) Threshold {
	t := Threshold{State: l.state, Value: c.scale[l.at]}
	if l.state == Found {
		t.Basis = BasisBracket
		t.Value = roundIntensity(math.Sqrt(c.scale[l.before] * c.scale[l.at]))
		t.Low, t.High = min(c.scale[l.low], c.scale[l.high]), max(c.scale[l.low], c.scale[l.high])
	}
	return t
}

// newThreshold returns the bracket of a location, and why it is open.
func (c *cellState) newThreshold(l location) Threshold {
	t := c.bracketOf(l)
	t.Open = c.whyOpen(l)

	deciding := c.trialsJustBeyond(l.at, l.high)
	undisturbed := slices.DeleteFunc(slices.Clone(deciding), func(t *cellTrial) bool { return t.IsDisturbed })
	if t.HasEffect() && 2*len(undisturbed) < len(deciding) {
		t.Open = OpenByBusyHost
	}
	return t
}

func roundIntensity(intensity float64) float64 { return quantity.RoundToDigits(intensity, 3) }

// harmThresholds returns the tolerated intensity and the collapse of a cell.
func (c *cellState) harmThresholds(l cellLocations) (tolerated, collapse Threshold) {
	tolerated = c.estimateTolerated(c.newThreshold(l.tolerated), l.tolerated)
	collapse = c.newThreshold(l.collapse)
	if c.method == 0 {
		tolerated.ClientLimited = c.isClientLimited(l.tolerated)
		collapse.ClientLimited = c.isClientLimited(l.collapse)
		return tolerated, collapse
	}

	if c.leavesOutHarm(l) {
		leftOut := Threshold{State: LeftOut, Follows: FollowsHold}
		return leftOut, leftOut
	}
	return c.qualify(tolerated, c.poolLimitAt(l.tolerated, Observation.overLimit)),
		c.qualify(collapse, c.poolLimitAt(l.collapse, Observation.collapsed))
}

// qualify marks a threshold that the load or a fixed pool sets. If another limit of the pool may have set it, it
// returns the mild end of its interval as a bound.
func (c *cellState) qualify(t Threshold, poolLimit run.ClientLimit) Threshold {
	if !t.HasEffect() {
		return t
	}
	t.Follows = c.fault.follows
	t.ClientLimited = poolLimit == run.LimitFixedPool
	if poolLimit == "" || t.ClientLimited {
		return t
	}

	mildEnd := t.Low
	if c.fault.IsLimit() {
		mildEnd = t.High
	}
	return Threshold{
		State: Bounded, Value: cmp.Or(mildEnd, c.scale[0]), Open: t.Open, BoundedBy: poolLimit, Follows: t.Follows,
	}
}

// newDangerZone returns the cell's danger zone, or nil if it has none.
func newDangerZone(cell Cell, l cellLocations) *DangerZone {
	endsWithRescue := cell.Rescue.HasEffect()
	if !cell.Tolerated.HasEffect() || (endsWithRescue && l.rescue.at <= l.tolerated.at) {
		return nil
	}
	from, to := cell.Tolerated.Value, cell.Rescue.Value
	ratio := quantity.RoundToDigits(max(from/to, to/from), 3)
	return &DangerZone{From: from, To: to, EndsWithRescue: endsWithRescue, Ratio: ratio}
}

// points summarizes the valid trials at each tested intensity.
func (c *cellState) points(l cellLocations) (points []Point) {
	for step, intensity := range c.scale {
		point := Point{Intensity: intensity}
		var metrics, limits, goodputs []float64
		for _, t := range c.trialsAt(step) {
			metrics = append(metrics, t.Metric)
			limits = append(limits, t.Limit)
			goodputs = append(goodputs, t.Goodput)
			if t.OverLimit {
				point.OverLimit++
			}
			if l.isRescue(t) {
				point.Rescued++
			}
		}
		if metrics != nil {
			point.Trials = len(metrics)
			point.Metric = newSpread(metrics)
			point.Limit = stats.Median(limits)
			point.Goodput = newSpread(goodputs)
			points = append(points, point)
		}
	}
	return points
}

// exampleStep returns a step that is clearly beyond the tolerated intensity and still near it, or the strongest tested
// step if the cell is harmless.
func (c *cellState) exampleStep(tolerated location) int {
	strongest := slices.MaxFunc(c.validTrials(), func(a, b *cellTrial) int { return cmp.Compare(a.step, b.step) }).step
	if tolerated.state == NotReached {
		return strongest
	}
	return min(tolerated.high+2, strongest)
}
