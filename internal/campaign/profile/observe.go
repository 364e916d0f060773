package profile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// CollapseGoodput is the share of the fault-free goodput below which a store has collapsed.
const CollapseGoodput = 0.5

// The sliding window in which clients must be within the limit to count as recovered.
const (
	recoveryWindow = int64(500 * time.Millisecond)
	recoveryStep   = int64(100 * time.Millisecond)
)

// The ways in which the clients are rescued from a slow node.
const (
	ByFailover      = "failover"    // another node took over from the slow leader
	ByLeavingBehind = "left_behind" // the store no longer waited for the slow node
	ByAvoiding      = "avoided"     // the clients sent their requests to other nodes, which is not the store's doing
)

// An Observation is what a profile measured in one trial. It is stored in [sweep.Trial.Details].
type Observation struct {
	// Capacity is the highest throughput at any concurrency, and Rate is the load that all further trials offer. Both
	// are per second. They and Steal, the share of CPU steal, are set only for a run that measures the capacity.
	Capacity float64 `json:"capacity_per_s,omitempty"`
	Rate     float64 `json:"rate_per_s,omitempty"`
	Steal    float64 `json:"steal,omitempty"`
	// CapacityClients is the concurrency that reached Capacity. If CapacityBound is set, Capacity is a lower bound.
	CapacityClients int             `json:"capacity_clients,omitempty"`
	CapacityBound   run.ClientLimit `json:"capacity_bound,omitempty"`
	// LoadCheck is set for a run that tests whether the host can carry the rate.
	LoadCheck *LoadCheck `json:"load_check,omitempty"`

	Baseline Baseline `json:"baseline,omitzero"`

	Provider string `json:"provider,omitempty"` // the mechanism that injected the fault
	// Metric is the value of the limit's metric during the fault, and Limit is the value that it was compared with.
	Metric    float64 `json:"metric"`
	Limit     float64 `json:"limit"`
	OverLimit bool    `json:"over_limit"`
	Goodput   float64 `json:"goodput"` // during the fault; see [clientView.goodputShare]
	// RescuedBy is set if the clients were served well at the end of the fault.
	RescuedBy string `json:"rescued_by,omitempty"`
	// Replicas says whether all replicas caught up after the heal. It has the values of [run.Replication.Verdict].
	Replicas string `json:"replicas,omitempty"`
	// Recovery is the time from the heal until the clients were within the limit. It is a lower bound if NotRecovered
	// is set.
	Recovery     time.Duration `json:"recovery_ns"`
	NotRecovered bool          `json:"not_recovered,omitempty"`
	// RecoveryIncludesBacklog is set if the clients spent most of that time on requests that had waited for a client.
	RecoveryIncludesBacklog bool `json:"recovery_includes_backlog,omitempty"`
	// NeededLess is [sweep.Trial.LimitUnreached] in the trials of methods 0 and 1.
	NeededLess bool `json:"needed_less,omitempty"`
	// OverLimitBy and CollapsedBy are set if the trial might not have had that effect with more clients. They say what
	// limited the pool.
	OverLimitBy run.ClientLimit `json:"over_limit_by,omitempty"`
	CollapsedBy run.ClientLimit `json:"collapsed_by,omitempty"`
	// IsDisturbed is set if a busy host may have moved Metric by much.
	IsDisturbed bool          `json:"disturbed,omitempty"`
	TimeLimit   time.Duration `json:"time_limit_ns,omitempty"` // that of the command which ran the trial

	Consistency Consistency `json:"consistency"`       // the verdict of the trial's whole run
	Finding     *Finding    `json:"finding,omitempty"` // set if the store violated a guarantee or failed in that run
}

// A Baseline is what the clients saw before a fault.
type Baseline struct {
	Metric  float64 `json:"metric"` // the value of the limit's metric
	Goodput float64 `json:"goodput_per_s"`
	// The shares of the reads and of the writes that succeeded within their timeout.
	ReadsInTime  float64 `json:"reads_in_time"`
	WritesInTime float64 `json:"writes_in_time"`
}

func medianBaseline(all []Baseline) Baseline {
	median := func(field func(Baseline) float64) float64 {
		var values []float64
		for _, b := range all {
			values = append(values, field(b))
		}
		return stats.Median(values)
	}
	return Baseline{
		Metric:       median(func(b Baseline) float64 { return b.Metric }),
		Goodput:      median(func(b Baseline) float64 { return b.Goodput }),
		ReadsInTime:  median(func(b Baseline) float64 { return b.ReadsInTime }),
		WritesInTime: median(func(b Baseline) float64 { return b.WritesInTime }),
	}
}

// A Consistency is the combined verdict of the checks of a store's data.
type Consistency string

// Values of [Consistency].
const (
	Consistent         Consistency = "ok"
	Violated           Consistency = "violation"
	ConsistencyUnknown Consistency = "unknown"
	NotChecked         Consistency = "not_checked"
)

// A Finding is a run in which the store violated a guarantee, crashed, hung or did not recover.
type Finding struct {
	Run       string      `json:"run"` // the run's directory; in a stored trial, only its name
	Verdict   run.Verdict `json:"verdict"`
	Reason    run.Reason  `json:"reason"`
	Why       string      `json:"why"`
	Guarantee *run.Breach `json:"guarantee,omitempty"`
}

// observeRun returns the part of an observation that follows from the verdict of its run.
func observeRun(name string, res run.Result) Observation {
	observation := Observation{Consistency: consistencyOf(res)}
	if verdict, why := res.StoreVerdict(); verdict == run.Violation || verdict == run.Fail {
		observation.Finding = &Finding{
			Run:       name,
			Verdict:   verdict,
			Reason:    res.Reason,
			Why:       why,
			Guarantee: res.Guarantee,
		}
	}
	return observation
}

func consistencyOf(res run.Result) Consistency {
	verdicts := []string{res.Consistency.Verdict, res.Durability.Verdict}
	for _, check := range res.Checks {
		verdicts = append(verdicts, string(check.Verdict))
	}
	has := func(verdict run.Verdict) bool { return slices.Contains(verdicts, string(verdict)) }
	switch {
	case res.Verdict == run.Violation:
		return Violated
	case has("unknown") || has(run.Inconclusive) || has(run.Fail):
		return ConsistencyUnknown
	case has("ok") || has(run.Pass):
		return Consistent
	}
	return NotChecked
}

// evaluateCapacity stores the capacity that a run without faults has measured, and the rate that follows from it. It
// returns an error if the store or the load does not work, because no trial could then be valid.
func (d *Design) evaluateCapacity(finished sweep.FinishedRun, trials []sweep.Trial) (err error) {
	trial := &trials[0]
	res := finished.Result
	baseline, _ := trial.Phase("baseline")
	all := baseline.Ops[metric.AllOps]
	if cmp.Or(res.Load.MaxPerS, all.Rate) == 0 || res.Verdict == run.Fail {
		return &StoreError{Verdict: res.Verdict, Run: trial.Run, Why: run.FirstLine(res.Why)}
	}
	span := trial.Span("baseline")
	limit := newClientView(finished, d.condition, d.basePlan).measure(span)
	if limit.Reason == run.NoPercentiles || limit.Reason == run.LoadUnmeasured {
		return fmt.Errorf("--limit %q: %s; use a limit such as 'mean < 50ms'", d.Limit, limit.Problem)
	}

	// A load tool's pace is measured in the baseline. A capacity search precedes it, and reports its own bound.
	isDisturbed := interference.Distorts(finished.Interference.LostShare(span)) && !d.options.AllowBusyHost
	hasOwnPace := !d.basePlan.Load.Source().Adjustable
	if hasOwnPace && isDisturbed {
		trial.Excluded = cmp.Or(trial.Excluded, finished.Interference.Describe(span))
	}

	observation := observeRun(trial.Run, res)
	aborts := float64(all.Aborts) / span.Seconds()
	observation.Capacity = res.Load.MaxPerS
	if hasOwnPace {
		observation.Capacity = all.Rate + aborts
	}
	observation.CapacityClients = res.Load.CapacityClients
	observation.CapacityBound = res.Load.CapacityBound
	observation.Rate = d.rateFor(observation.Capacity)
	if !d.options.AllowBusyHost {
		observation.Steal = finished.Host.Mean(span).StolenOfDemand
	}
	trial.Details, err = json.Marshal(observation)
	return err
}

// A StoreError reports that the store failed or served nothing before any fault was injected.
type StoreError struct {
	Verdict run.Verdict
	Run     string // the name of the run's directory
	Why     string
}

func (e *StoreError) Error() string { return "the store does not work without a fault: " + e.Why }

// evaluateTrial stores an [Observation] in the trial of a finished run. earlier holds the baselines of the profile's
// other trials.
func (d *Design) evaluateTrial(finished sweep.FinishedRun, p *plan.Plan, trial *sweep.Trial, earlier []Baseline) (err error) {
	observation := observeRun(trial.Run, finished.Result)
	observation.TimeLimit = d.TimeLimit
	if replication := finished.Result.Replication; replication != nil {
		observation.Replicas = replication.Verdict
	}

	capBoundsAtTimeout(trial, d.FigureRows()[0], d.Timeout)
	clients := newClientView(finished, d.condition, p)
	observation.Baseline = clients.measureBaseline(trial.Span("baseline"))
	whyPointless := clients.calibrate(append(slices.Clone(earlier), observation.Baseline))
	trial.Excluded = cmp.Or(trial.Excluded, whyPointless)
	if trial.Excluded == "" {
		clients.observe(*trial, &observation)
		clients.observePool(*trial, d.poolLimit(finished.Result), &observation)
	}

	trial.Details, err = json.Marshal(observation)
	return err
}

// capBoundsAtTimeout lowers a latency that is only a bound to the timeout. The excess is the time for which unanswered
// requests waited for a client, which differs from run to run and says nothing about the store.
func capBoundsAtTimeout(trial *sweep.Trial, latency sweep.Metric, timeout time.Duration) {
	if m := trial.Values[latency.String()]; m.IsOnlyBound() && m.Value > float64(timeout) {
		m.Value, m.Low = float64(timeout), float64(timeout)
		trial.Values[latency.String()] = m
	}
}

// faultOf returns the result of a valid trial's fault.
func faultOf(finished sweep.FinishedRun, trial sweep.Trial) run.Fault {
	i := slices.IndexFunc(finished.Result.Faults, func(f run.Fault) bool { return f.ID == trial.FaultID })
	return finished.Result.Faults[i]
}

// A clientView measures what the clients of a finished run saw in any period.
type clientView struct {
	finished  sweep.FinishedRun
	condition metric.Condition
	deadline  judge.Deadline

	limit    float64  // the condition's limit in the metric's unit
	baseline Baseline // the median of the profile's baselines so far
}

func newClientView(finished sweep.FinishedRun, condition metric.Condition, p *plan.Plan) *clientView {
	return &clientView{
		finished: finished, condition: condition, deadline: judge.NewDeadline(finished.ScheduledOps(), p),
		limit: condition.Threshold(),
	}
}

func (v *clientView) measureBaseline(span run.Span) Baseline {
	counts := v.countRequests(span, isNeverLate)
	return Baseline{
		Metric:       v.measure(span).Value,
		Goodput:      v.finished.Goodput(span),
		ReadsInTime:  counts.reads.share(),
		WritesInTime: counts.writes.share(),
	}
}

// calibrate sets the fault-free goodput, and resolves a limit that is relative to the baseline. It uses the median of
// the baselines, because a single one is short. It returns a reason if the trial can show no threshold.
func (v *clientView) calibrate(baselines []Baseline) (whyPointless string) {
	v.baseline = medianBaseline(baselines)
	if v.condition.Reference() != "" {
		v.limit *= v.baseline.Metric
	}

	if v.baseline.Goodput == 0 {
		return "too few requests without a fault: raise --load"
	}
	if !metric.ComparisonHolds(v.baseline.Metric, v.condition.Cmp, v.limit) {
		return "the limit was not met before the fault: " + v.condition.MetricText() + " was " +
			sweep.Format(v.baseline.Metric, v.limitMetric().Unit())
	}
	return ""
}

func (v *clientView) limitMetric() sweep.Metric {
	return sweep.Metric{Query: v.condition.Query, Percent: v.condition.IsShare()}
}

// measure returns the value of the limit's metric in a period.
func (v *clientView) measure(span run.Span) metric.Measurement {
	return v.measureIn(v.finished.Source, span)
}

func (v *clientView) measureIn(source metric.Source, span run.Span) metric.Measurement {
	source.Faults = nil
	source.Phases = []run.Phase{{Name: "fault", Start: span.Start, End: span.End}}
	m := v.condition.Measure(source, metric.SamplePolicy{})
	if v.condition.IsShare() {
		return m.AsPercentOfOps()
	}
	return m
}

// isWithinLimit reports whether the clients met the limit in a period. A period without any request counts as a stall
// only if the load waits for its replies.
func (v *clientView) isWithinLimit(span run.Span) bool {
	m := v.measure(span)
	if m.Problem != "" {
		return v.finished.Load.Scheduled
	}
	return m.Meets(v.condition.Cmp, v.limit)
}

// observe measures a valid trial.
func (v *clientView) observe(trial sweep.Trial, observation *Observation) {
	whole, _ := v.finished.Phase("run")
	span := trial.Span("fault")
	healed := faultOf(v.finished, trial).End

	observation.Provider = faultOf(v.finished, trial).Provider
	observation.Metric, _ = v.limitMetric().ValueIn(trial)
	observation.IsDisturbed = v.limitMetric().IsDisturbedIn(trial)
	observation.Limit = v.limit
	observation.OverLimit = !v.isWithinLimit(span)
	observation.Goodput = v.goodputShare(span, wasReleasedByHeal)
	observation.RescuedBy = v.findRescue(trial, span, healed)
	observation.Recovery, observation.NotRecovered = v.findRecovery(healed, whole.End)
}

// findRescue returns how the service was restored before the end of a trial, or "" if it was not. It judges the
// last third of the trial.
func (v *clientView) findRescue(trial sweep.Trial, span run.Span, healed int64) string {
	lastPart := run.Span{Start: span.End - span.Length()/3, End: span.End}
	if at, ok := v.failoverTime(trial); ok {
		lastPart.Start = max(lastPart.Start, at)
		if lastPart.Length() >= recoveryStep && v.throughputShare(lastPart) >= CollapseGoodput {
			return ByFailover
		}
		return ""
	}
	// The heal releases waiting requests, which must not look like good service.
	lastPart.End = min(span.End, healed) - recoveryStep
	if healed < span.End-recoveryStep { // A pause that ends by itself is no rescue.
		lastPart = span
	}
	hasGoodput := v.servedNewRequest(lastPart) && v.goodputShare(lastPart, endsAfterPeriod) >= CollapseGoodput
	switch {
	case !hasGoodput || !v.isWithinLimit(lastPart):
		return ""
	case v.requestShare(trial, lastPart) < v.requestShare(trial, trial.Span("baseline"))/2:
		return ByAvoiding
	}
	return ByLeavingBehind
}

// servedNewRequest reports whether a request both became due and succeeded in a period. At a low rate, a short
// period has too few requests for a share.
func (v *clientView) servedNewRequest(span run.Span) bool {
	for op := range v.finished.Operations(metric.Ops{Kind: metric.AllOps}, span) {
		if span.Contains(op.Due) && span.Contains(op.Return) && op.Outcome == history.OK {
			return true
		}
	}
	return false
}

// requestShare returns the share of the requests due in a period that went to the node with the trial's fault.
func (v *clientView) requestShare(trial sweep.Trial, span run.Span) float64 {
	var faultyNode string
	if ends := faultOf(v.finished, trial).Site().Endpoints(); len(ends) > 0 {
		faultyNode = ends[0] // A network fault lists the links from its node.
	}
	var toNode, total int
	for op := range v.finished.Operations(metric.Ops{Kind: metric.AllOps}, span) {
		if !span.Contains(op.Due) {
			continue
		}
		total++
		if op.Node == faultyNode {
			toNode++
		}
	}
	return float64(toNode) / float64(max(total, 1))
}

// failoverTime returns when another node replaced the leader that had the trial's fault, and whether one did.
func (v *clientView) failoverTime(trial sweep.Trial) (at int64, ok bool) {
	i := slices.IndexFunc(v.finished.Events, func(e run.Event) bool {
		return e.Type == run.RoleMoved && e.Fault == trial.FaultID
	})
	if i < 0 || cellOf(trial).Role != Leader {
		return 0, false
	}
	return v.finished.Events[i].T, true
}

// findRecovery returns the time from a heal to the first window in which the clients were within the limit and goodput
// was not collapsed. If no such window ends by until, it returns a lower bound.
func (v *clientView) findRecovery(healed, until int64) (took time.Duration, notRecovered bool) {
	start := healed
	for ; start+recoveryWindow <= until; start += recoveryStep {
		window := run.Span{Start: start, End: start + recoveryWindow}
		if v.isWithinLimit(window) && v.goodputShare(window, isNeverLate) >= CollapseGoodput {
			return time.Duration(start - healed), false
		}
	}
	return time.Duration(start - healed), true
}
