package compare

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// File is the name of the file that stores a comparison, in the directory of its runs.
const File = "compare.json"

// Schema is the format version of [File].
const Schema = "brownout.comparison/1"

// An Experiment compares two targets by pairs of runs.
type Experiment struct {
	Schema   string   `json:"schema"`
	Scenario string   `json:"scenario"`
	A        []string `json:"a"` // A and B hold the scenario overrides of targets a and b.
	B        []string `json:"b"`
	Risk     float64  `json:"risk"` // allowed probability of any wrong conclusion
	// equivalence margin: the largest change, in percent, that counts as no difference
	Margin           float64           `json:"within_pct"`
	InterimAnalyses  []InterimAnalysis `json:"looks"` // interim analyses; the last one ends the experiment
	Pairs            []Pair            `json:"pairs"`
	Results          []MetricResult    `json:"answers"`
	SecondaryResults []MetricResult    `json:"details"` // secondary metrics at 95 % confidence, not corrected for multiple comparisons

	Verdict  run.Verdict `json:"verdict"`
	ExitCode int         `json:"exit_code"`
	// Why is the reason for the verdict.
	Why string `json:"why"`

	primaryMetrics, secondaryMetrics []metric.Gate
	hasFaultPhase                    bool // whether the plan has a fault phase
}

// A Pair is two concurrent runs, one for each target, whose loads take turns in short time slices.
type Pair struct {
	First string    `json:"first"` // the side whose load started first: "a" or "b"
	A     TargetRun `json:"a"`
	B     TargetRun `json:"b"`
}

// TargetRun is the run of one of the two targets in a [Pair].
type TargetRun struct {
	Dir     string      `json:"dir"` // the run's directory, relative to the experiment's directory
	Verdict run.Verdict `json:"verdict"`
	Reason  run.Reason  `json:"reason,omitempty"`
	Why     string      `json:"why"`
	Notes   []string    `json:"notes,omitempty"` // what qualifies the verdict
	// StoreVerdict and StoreFailure are the run's [run.Result.StoreVerdict] and its reason. Older pairs lack them.
	StoreVerdict run.Verdict `json:"store_verdict,omitempty"`
	StoreFailure string      `json:"store_failure,omitempty"`
	// Measurements holds the run's measurements: one for each of [Experiment.Results], followed by one for each of
	// [Experiment.SecondaryResults].
	Measurements []metric.Measurement `json:"figures"`
}

// New returns an experiment that evaluates the given gates. Without gates, it compares the plan's default metrics.
func New(p *plan.Plan, gates []metric.Gate, risk, margin float64) *Experiment {
	defaults, details := DefaultMetrics(p)
	if len(gates) > 0 {
		details = append(defaults, details...)
	} else {
		gates = defaults
	}
	e := &Experiment{Schema: Schema, Scenario: p.Scenario, Risk: risk, Margin: margin, Pairs: []Pair{}}
	e.primaryMetrics = gates
	e.hasFaultPhase = slices.ContainsFunc(p.Phases, func(ph plan.Phase) bool { return ph.Name == "fault" })
	for _, q := range append(details, extraErrorMetrics(p, gates)...) {
		if !slices.Contains(gates, q) && !slices.Contains(e.secondaryMetrics, q) {
			e.secondaryMetrics = append(e.secondaryMetrics, q)
		}
	}
	return e
}

// minOpShare is the fraction of the load that an operation kind needs for its latency to be compared by default.
const minOpShare = 0.2

// DefaultMetrics returns the primary metrics, which decide a comparison of the plan by default, and the secondary
// metrics, which it only reports.
func DefaultMetrics(p *plan.Plan) (primary, details []metric.Gate) {
	for _, phase := range p.Phases {
		if phase.Name == "warmup" {
			continue
		}
		question := func(name, op string) metric.Gate {
			return metric.Gate{Query: metric.NewQuery(name, op, metric.Phase(phase.Name))}
		}
		to := &details
		if phase.Name == "baseline" || phase.Name == "fault" {
			to = &primary
		}
		for _, kind := range p.Load.Mix {
			if kind.P >= minOpShare {
				*to = append(*to, question("p50", kind.Kind))
				details = append(details, question(metric.TrimmedMean, kind.Kind), question("p99", kind.Kind))
			}
		}
		if !slices.ContainsFunc(p.Load.Mix, func(s plan.Share) bool { return s.P >= minOpShare }) {
			*to = append(*to, question("p50", metric.MainOp(p.Load)))
		}
		if p.Load.Closed {
			*to = append(*to, question("throughput", "all"))
		}
		details = append(details, question("errors", "all"))
	}
	return primary, details
}

// Measure sets [TargetRun.Measurements] of arm from the finished run in dir.
func (e *Experiment) Measure(dir string, arm *TargetRun) error {
	figures, err := MeasureRun(run.FS(dir), slices.Concat(e.primaryMetrics, e.secondaryMetrics))
	arm.Measurements = figures
	return err
}

// SetMaxPairs sets the maximum number of pairs and the interim analyses.
func (e *Experiment) SetMaxPairs(pairs int) {
	e.InterimAnalyses = PlanInterimAnalyses(pairs, e.Risk/float64(len(e.primaryMetrics)))
}

// AnalyzeIfDue runs an interim analysis if one is due, and reports whether the experiment is done. It does not change
// the findings that earlier analyses decided.
func (e *Experiment) AnalyzeIfDue() (done bool) {
	n := slices.IndexFunc(e.InterimAnalyses, func(l InterimAnalysis) bool { return l.Pairs == len(e.Pairs) })
	if n < 0 {
		return false
	}
	e.updateResults(e.InterimAnalyses[n].Risk)
	return n == len(e.InterimAnalyses)-1 ||
		!slices.ContainsFunc(e.Results, func(a MetricResult) bool { return a.Finding == Inconclusive })
}

// End computes the final results and the verdict, even if the experiment stopped before its last planned analysis.
func (e *Experiment) End() {
	if len(e.InterimAnalyses) == 0 {
		e.SetMaxPairs(max(1, len(e.Pairs)))
	}
	if last := e.InterimAnalyses[len(e.InterimAnalyses)-1]; (len(e.Pairs) < last.Pairs &&
		slices.ContainsFunc(e.Results, isInconclusive)) ||
		e.Results == nil {
		e.updateResults(last.Risk)
	}
	e.markUnreliableResults()
	e.compareSecondaryMetrics()
	e.setVerdict()
}

// Unfinished returns the experiment as it is stored while more pairs are to come. Its verdict is never a pass.
func (e *Experiment) Unfinished() *Experiment {
	interim := *e
	interim.Results = slices.Clone(e.Results)
	interim.End()

	if interim.Verdict == run.Pass || interim.Verdict == run.Inconclusive {
		interim.Verdict = run.Inconclusive
		interim.ExitCode = run.Inconclusive.ExitCode()
		interim.Why = fmt.Sprintf("unfinished: the comparison still runs, or was killed after pair %d", len(e.Pairs))
	}
	return &interim
}

func isInconclusive(a MetricResult) bool { return a.Finding == Inconclusive }

// updateResults compares each primary metric that is still undecided. risk is the allowed probability of a wrong
// conclusion.
func (e *Experiment) updateResults(risk float64) {
	if e.Results == nil {
		e.Results = make([]MetricResult, len(e.primaryMetrics))
	}
	for i, q := range e.primaryMetrics {
		if e.Results[i].Finding == "" || e.Results[i].Finding == Inconclusive {
			a, b := e.measurements(i)
			e.Results[i] = compareMetric(q, a, b, risk, e.Margin)
		}
	}
	e.markUnreliableResults()
}

// compareSecondaryMetrics compares the secondary metrics, each at 95 % confidence.
func (e *Experiment) compareSecondaryMetrics() {
	e.SecondaryResults = make([]MetricResult, len(e.secondaryMetrics))
	for i, q := range e.secondaryMetrics {
		a, b := e.measurements(len(e.primaryMetrics) + i)
		e.SecondaryResults[i] = compareMetric(q, a, b, 0.05, e.Margin)
	}
}

// measurements returns element i of [TargetRun.Measurements] from each pair, for a and for b.
func (e *Experiment) measurements(i int) (a, b []metric.Measurement) {
	for _, p := range e.Pairs {
		// Skip a pair that was stored by a version of brownout that measured fewer secondary metrics.
		if i >= min(len(p.A.Measurements), len(p.B.Measurements)) {
			continue
		}
		a, b = append(a, p.A.Measurements[i]), append(b, p.B.Measurements[i])
	}
	return a, b
}

// setVerdict sets the verdict from the metrics' results and from the runs' verdicts. A violated guarantee in any run
// outranks the performance results.
func (e *Experiment) setVerdict() {
	const noDifference = "no significant difference"
	verdict := run.Pass
	why := noDifference
	quoted := "" // the reason of the inconclusive result that why describes
	regressed := false
	note := func(v run.Verdict, text string) {
		if run.Worst(verdict, v) != verdict {
			verdict = v
			why = text
			quoted = ""
		}
	}
	for _, a := range e.Results {
		switch text := a.MetricName + ": " + a.Text(e.Margin); a.Finding {
		case GateFailed:
			note(run.Fail, text)
		case Inconclusive:
			if verdict == run.Pass {
				note(run.Inconclusive, text)
				quoted = a.InconclusiveReason
			}
		case Increased, Decreased:
			// Keep a regression as the reason, so that a later improvement does not hide it.
			if verdict == run.Pass && !regressed {
				why = text
				regressed = a.direction() == regression
			}
		case GatePassed:
			if verdict == run.Pass {
				why = "all gates passed"
			}
		}
	}
	if text := e.describeHigherErrorRate("b"); text != "" {
		note(run.Inconclusive, text)
		if why != text && quoted != text {
			why += "; " + text
		}
	} else if text := e.describeHigherErrorRate("a"); text != "" && why == noDifference {
		why = text
	}
	for i, p := range e.Pairs {
		if p.A.StoreVerdict == run.Fail { // That is no fault of b, but a broken store is no reference.
			p.A.StoreVerdict = run.Inconclusive
		}
		for _, arm := range []TargetRun{p.A, p.B} {
			note(cmp.Or(arm.StoreVerdict, run.Pass), fmt.Sprintf("pair %d, %s: %s", i+1, arm.Dir, arm.StoreFailure))
		}
	}
	e.Verdict, e.ExitCode, e.Why = verdict, verdict.ExitCode(), why
}

// Write stores the experiment in a directory.
func (e *Experiment) Write(dir string) error {
	return run.WriteDocument(filepath.Join(dir, File), e)
}

// Read loads a stored experiment, which cannot be resumed.
func Read(fsys fs.FS) (*Experiment, error) {
	e := new(Experiment)
	err := run.ReadJSON(fsys, File, e)
	if err == nil && e.Schema != Schema {
		err = fmt.Errorf("%s: schema %q, but this version reads %q", File, e.Schema, Schema)
	}
	if err == nil {
		e.restoreSummaries()
	}
	return e, err
}

// CheckPlans returns an error if runs of the two plans cannot alternate their load.
func CheckPlans(a, b *plan.Plan) error {
	switch {
	case !slices.Equal(a.Phases, b.Phases):
		return errors.New("a and b have phases of different lengths: change the timeline for both with --set")
	case a.Load.Closed != b.Load.Closed:
		return errors.New("only one of a and b has a closed-loop load: change workload.load for both with --set")
	}
	return nil
}

// LatestPairSummary returns a one-line summary of the newest pair of runs.
func (e *Experiment) LatestPairSummary() string {
	p := e.Pairs[len(e.Pairs)-1]
	var parts []string
	for i, q := range e.primaryMetrics {
		a, b := p.A.Measurements[i], p.B.Measurements[i]
		if sa, sb := formatMeasurement(q, a, b), formatMeasurement(q, b, a); sa != "" && sb != "" {
			parts = append(parts, fmt.Sprintf("%s %s, %s", q, sa, sb))
		}
	}
	return strings.Join(parts, "; ")
}

// formatMeasurement formats the measurement f of one run of a pair. other is the measurement of the pair's other run.
// It returns "" if the run has no usable value.
func formatMeasurement(q metric.Gate, f, other metric.Measurement) string {
	switch {
	case hasStalled(f, other):
		return "stalled"
	case f.Problem != "":
		return ""
	case f.IsLowerBound:
		return ">" + formatValue(q, f.Low)
	}
	return formatValue(q, f.Value)
}
