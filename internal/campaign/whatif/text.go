package whatif

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// maxForecasts is the number of top-ranked resources whose forecast is printed.
const maxForecasts = 3

// Text prints the ranking, beginning with the resource that has the largest share.
// With details, it adds the evidence of each resource.
func (r *Ranking) Text(w io.Writer, details bool) error {
	var b strings.Builder
	baseline := formatNanos(r.Baseline)
	shareOf := r.Metric
	if strings.HasPrefix(r.Metric, throughput) {
		baseline = quantity.ThreeDigits(r.Baseline) + "/s"
		shareOf = "the time per operation"
	}
	if r.Baseline == 0 {
		baseline = "unknown"
	}
	if len(r.Resources) > 0 && r.Resources[0].hasSignificantShare() {
		top := r.Resources[0]
		fmt.Fprintf(&b, "Largest    %s: %.0f %% of %s\n", top.Name, 100**top.Share, shareOf)
	} else {
		b.WriteString("Largest    inconclusive: no resource has a share that is clearly above 0\n")
	}
	fmt.Fprintf(&b, "What if    %s, seed %d: %s is %s\n", r.Scenario, r.Seed, r.Metric, baseline)
	for _, note := range r.Notes {
		fmt.Fprintf(&b, "Note       %s\n", note)
	}
	fmt.Fprintf(&b, "\nShare of %s, with its 95 %% confidence interval:\n", shareOf)
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for _, resource := range r.Resources {
		fmt.Fprintf(table, "  %s\t%s\t%s\n", resource.Culprit, resource.location(), resource.summary())
		for _, line := range resource.Evidence {
			if details {
				fmt.Fprintf(table, "\t\t\t\t%s\n", line)
			}
		}
	}
	_ = table.Flush() // Writing to a strings.Builder cannot fail.
	b.WriteString("\n")
	for _, resource := range r.Resources[:min(maxForecasts, len(r.Resources))] {
		if resource.Forecast != "" {
			fmt.Fprintf(&b, "  %s\n", resource.Forecast)
		}
	}
	if len(r.Resources) > 0 && r.Resources[0].hasSignificantShare() {
		fmt.Fprintf(&b, "  remedy: %s\n  in production: %s\n", r.Resources[0].Remedy, r.Resources[0].Command)
	}
	if r.Violation != "" {
		fmt.Fprintf(&b, "\nViolation  %s\n", r.Violation)
	}
	if r.Failure != "" {
		fmt.Fprintf(&b, "\nFailure    %s\n", r.Failure)
	}
	fmt.Fprintf(&b, "\nRun        %s\n", r.Dir)
	_, err := io.WriteString(w, b.String())
	return err
}

func (r Resource) location() string {
	switch {
	case r.subject.Links != nil:
		return strings.TrimPrefix(r.Name, "the delay ")
	case r.Node == plan.AllNodes:
		return "all nodes"
	case r.Role != "":
		return r.Node + " (" + r.Role + ")"
	}
	return r.Node
}

func (r Resource) summary() string {
	if r.Share == nil {
		return "    ?\t\t" + r.Why
	}
	cost := r.Name
	if r.Cost != nil {
		cost = costName(r.subject) + " " + quantity.Time(*r.Cost)
	}
	return fmt.Sprintf("%3.0f %%\t(%.0f–%.0f %%)\t%s", 100**r.Share, 100*r.Interval.Low, 100*r.Interval.High,
		cost)
}

// DescribeExperiment returns a one-line description of an experiment that has not run yet.
func DescribeExperiment(w *plan.WhatIf) string {
	length := time.Duration(len(w.Slices())) * w.Slice
	return fmt.Sprintf("%s of %d resources: %d rounds in slices of %v, %v in all", w.Metric, len(w.Resources), w.Rounds,
		w.Slice, length.Round(time.Second))
}

// PrintPlan prints what an experiment will do.
func PrintPlan(out io.Writer, p *plan.Plan) error {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "What if    %s, seed %d: %s\n", p.Scenario, p.Seed, DescribeExperiment(p.WhatIf))
	for _, note := range p.WhatIf.Notes {
		fmt.Fprintf(table, "Note       %s\n", note)
	}
	fmt.Fprintln(table)
	for _, r := range p.WhatIf.Resources {
		fmt.Fprintf(table, "  %s\t%s\t%s\n", r.Culprit, r.Name, strings.Trim(fmt.Sprint(r.Treatments()), "[]"))
	}
	_ = table.Flush() // Writing to a strings.Builder cannot fail.
	_, err := io.WriteString(out, b.String())
	return err
}

// ProgressEvent converts the event that starts a round of the experiment into a progress note. It returns any other
// event unchanged.
func ProgressEvent(w *plan.WhatIf, e run.Event) run.Event {
	d, err := run.Unpack[run.SliceData](e)
	if perRound := len(w.Slices()) / w.Rounds; err == nil && d.Index%perRound == 0 && d.Index/perRound < w.Rounds {
		text := fmt.Sprintf("whatif     round %d of %d", d.Index/perRound+1, w.Rounds)
		return run.Event{T: e.T, Type: run.Note, Text: text}
	}
	return e
}
