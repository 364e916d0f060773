package page

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// describeCombinations returns a clause on which combinations of the varied fields ran, or "" for a single field.
func describeCombinations(d *sweep.Design) string {
	switch {
	case len(d.Sweep.Factors) < 2:
		return ""
	case d.Sweep.Listed == nil:
		return ", in all combinations"
	}
	var combinations []string
	for _, levels := range d.Sweep.Listed {
		combinations = append(combinations, d.Label(sweep.Setting{Levels: levels}))
	}
	return ", in these combinations: " + strings.Join(combinations, "; ")
}

// describeSetup returns sentences on the cluster, the load and the timeline, each followed by a space. They come from a
// stored plan, which has the defaults and overrides that applied, and no secrets. It returns "" if no plan is readable.
func describeSetup(d *sweep.Design, trials []sweep.Trial) string {
	trial, p := firstStoredPlan(d, trials)
	if p == nil {
		return ""
	}
	intro := fmt.Sprintf("The following setup is that of the setting “%s”; "+
		"the others differed only in the varied fields.", d.Legend(trial.Setting))
	phases := text.PhasesSentence(p)
	var faultPhaseStart time.Duration
	if i := slices.IndexFunc(p.Phases, func(phase plan.Phase) bool { return phase.Name == "fault" }); i >= 0 {
		faultPhaseStart = p.Phases[i].Start
	}
	switch {
	case d.Sweep.Stairs > 0:
		intro = "The following setup is that of the highest load."
	case d.Sweep.Standing: // The plan has the faults of many trials.
		faultPhase := trial.Span("fault")
		p.Faults = slices.DeleteFunc(p.Faults, func(f plan.Fault) bool {
			return int64(f.End) <= faultPhase.Start || int64(f.Start) >= faultPhase.End
		})
		if len(p.Faults) > 0 { // The trial's fault phase begins with its first fault.
			faultPhaseStart = slices.MinFunc(p.Faults, func(a, b plan.Fault) int {
				return cmp.Compare(a.Start, b.Start)
			}).Start
		}
		baseline := trial.Span("baseline")
		phases = fmt.Sprintf("The trial had a baseline of %s and a fault phase of %s.",
			quantity.Time(baseline.End-baseline.Start), quantity.Time(faultPhase.End-faultPhase.Start))
	}
	timeline := text.TimelineSentences(p, faultPhaseStart)
	sentences := []string{intro, text.ClusterSentences(p)}
	if manifest, err := run.ReadManifest(run.FS(trial.Dir())); err == nil {
		sentences = append(sentences, text.StoreSentences(manifest.Target.Stores)...)
	}
	sentences = append(sentences, text.LoadSentences(p), phases, timeline)
	return strings.TrimSpace(strings.Join(sentences, " ")) + " "
}

// firstStoredPlan returns a valid trial of the first setting that has one with a readable plan, and that plan. The plan
// is nil if there is no such trial.
func firstStoredPlan(d *sweep.Design, trials []sweep.Trial) (sweep.Trial, *plan.Plan) {
	for _, curve := range d.Curves(trials) {
		for _, setting := range curve.Settings {
			for _, trial := range trials {
				if trial.Control || trial.Excluded != "" || !slices.Equal(trial.Levels, setting.Levels) {
					continue
				}
				var p plan.Plan
				if trial.Dir() != "" && run.ReadJSON(run.FS(trial.Dir()), run.PlanFile, &p) == nil {
					return trial, &p
				}
			}
		}
	}
	return sweep.Trial{}, nil
}

// describeOrder returns sentences on the order of the trials, their clusters and their seeds, each followed by a space.
func describeOrder(d *sweep.Design, trials []sweep.Trial) string {
	const seeds = "The runs of a block shared a seed, which rose by 1 with each block. "
	if step := d.Sweep.Stairs; step > 0 {
		return fmt.Sprintf("Each run, on a new cluster, stepped up through the loads and down again, for %s each. ",
			quantity.Duration(step)) + seeds
	}
	controls := ""
	if slices.ContainsFunc(trials, func(t sweep.Trial) bool { return t.Control }) {
		controls = " with fault-free controls"
	}
	clusters := "each on a new cluster"
	if d.Sweep.Standing {
		clusters = "in sequence on long-running clusters, each compared with the fault-free period before it"
		if d.Sweep.Rest > 0 {
			clusters += ", with a pause of " + quantity.Duration(d.Sweep.Rest)
		}
		if slices.ContainsFunc(trials, func(t sweep.Trial) bool { return t.SpoiledCluster }) {
			clusters += "; a new cluster followed each trial that changed the leader or overloaded the store"
		}
	}
	return "Trials ran in randomized blocks" + controls + ", " + clusters + ". " + seeds
}

// describeMetrics returns sentences on what each trial contributes to the main metric and to each limit, each followed
// by a space.
func describeMetrics(d *sweep.Design, trials []sweep.Trial) string {
	hasFaultPhase := slices.ContainsFunc(trials, func(t sweep.Trial) bool {
		_, ok := t.Phase("fault")
		return ok
	})
	sentences := "Each trial gave one value of the main metric: " + defineMetric(d.Metric, hasFaultPhase) + ". "
	for _, limit := range d.Limits {
		definition := "the main metric"
		if limit.Metric != d.Metric {
			definition = defineMetric(limit.Metric, hasFaultPhase)
		}
		sentences += fmt.Sprintf("The limit “%s” refers to %s. ", limit.Text, definition)
	}
	return sentences
}

// defineMetric returns a noun phrase for a metric, with the phase in which it is measured and its reference.
func defineMetric(metric sweep.Metric, hasFaultPhase bool) string {
	definition := "the " + metric.Title()
	if hasFaultPhase && metric.Period.String() == "" && !metric.CountsFromHeal() {
		definition += " in the fault phase"
	}
	if metric.Relative {
		definition += ", divided by its value in the " + metric.Reference() + " phase"
	}
	return definition
}
