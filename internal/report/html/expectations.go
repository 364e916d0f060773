package html

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// checkExplanations maps each history check to a short explanation for the reader.
var checkExplanations = map[string]string{
	string(expect.Linearizable): "all responses fit one order of operations, as with a single copy of the data",
	string(expect.Durable):      "checked against the final reads",
	expect.NoDuplicates:         "checked against the counts that verify read back",
}

// An expectationView is an expectation with a gauge that compares its observed value with its limit.
type expectationView struct {
	run.Expectation
	Gauge *gauge
	Means string // explanation of the expectation; "" if it needs none
}

// A gauge is a small chart with a bar for the observed value, a line for the limit, and the allowed range. All fields
// are in percent of the gauge's width.
type gauge struct {
	Value, Limit float64
	// AllowedFrom is the left edge of the allowed range, and AllowedWide is its width.
	AllowedFrom float64
	AllowedWide float64
}

// newGauge returns the gauge of an expectation, or nil if the expectation has no observed value or no limit.
func newGauge(e run.Expectation, res run.Result) *gauge {
	s, err := expect.ParseFromResult(e, res)
	if err != nil || s.Cmp == "" || e.Observed == nil || e.Limit == nil {
		return nil
	}
	value := *e.Observed
	limit := *e.Limit
	fullScale := 1.25 * max(value, limit)
	if fullScale <= 0 || math.IsInf(fullScale, 0) {
		return nil
	}
	at := func(v float64) float64 { return math.Round(1000*max(v, 0)/fullScale) / 10 }
	g := &gauge{Value: at(value), Limit: at(limit)}
	switch s.Cmp[0] {
	case '<':
		g.AllowedWide = g.Limit
	case '>':
		g.AllowedFrom = g.Limit
		g.AllowedWide = 100 - g.Limit
	default:
		g.AllowedFrom = g.Limit
		g.AllowedWide = 1
	}
	return g
}

// A faultView is a fault with its requested and measured intensity as text.
type faultView struct {
	run.Fault
	Dose  string // the requested and the measured intensity of the fault
	Rest  string // the full text of the probe's measurement, if Dose has only its first clause
	After string // a description of how long latency took to recover after the fault
}

func newFaultView(f run.Fault, load run.Load) faultView {
	b := faultView{Fault: f}
	requested := text.FormatRequested(f.Kind, f.Requested)
	switch {
	case !text.WasInjected(f):
		b.Dose = joinClauses(strings.TrimSpace("requested "+requested), "not injected",
			f.Explanation())
		return b
	case f.IsUnreachedLimit():
		b.Dose = f.DescribeUnreached()
		b.Rest = f.Why
	case f.Why == "":
		b.Dose = fmt.Sprintf("requested %s; measured %s",
			cmp.Or(requested, f.Kind), cmp.Or(text.FormatParams(f.Measured), "nothing"))
	case f.Brief != "":
		b.Dose = text.RoundMeasurements(f.Brief)
		b.Rest = f.Why
	default:
		b.Dose = f.Why
	}
	switch {
	case f.NotBack:
		b.After = "the store did not recover"
	case load.Tool.UnreliableLatency() != "":
		b.After = "the recovery time was not measured"
	case f.Recovery < 0:
		b.After = "the run ended before a recovery was observed"
	case f.Recovery == 0:
		b.After = "latency recovered immediately"
	default:
		b.After = "recovered after " + quantity.Time(f.Recovery)
	}
	return b
}

// fixItems returns a list item for each fix: when it was applied and how much performance it restored.
func fixItems(r run.Result) (out []ListItem) {
	for _, f := range r.Fixes {
		when := "never applied"
		if f.Done > 0 {
			when = "at " + quantity.TimeOffset(f.Done)
		}
		if f.Regained != nil {
			when += fmt.Sprintf("; recovered %s %% of the regression (%s)",
				quantity.ThreeDigits(100**f.Regained), f.Lost)
		}
		name := strings.TrimSpace(f.ID + " " + f.Kind + " " + describeLocation(f.Nodes))
		out = append(out, ListItem{verdictMark(f.TookHold), name, joinClauses(when, f.Why)})
	}
	return out
}

// scenarioInfo holds a scenario's description, tags and load.
type scenarioInfo struct {
	Description string    `json:"description"`
	Tags        []string  `json:"tags"`
	Load        plan.Load `json:"load"`
}

// readScenarioInfo reads the scenarioInfo from the run's plan. It returns the zero value if the plan is unreadable.
func readScenarioInfo(fsys fs.FS) (a scenarioInfo) {
	if b, err := fs.ReadFile(fsys, run.PlanFile); err != nil || json.Unmarshal(b, &a) != nil {
		return scenarioInfo{}
	}
	return scenarioInfo{truncateText(a.Description, 2000), a.Tags[:min(len(a.Tags), 50)], a.Load}
}

// maxScenarioBytes is the maximum length of the scenario text that the page shows.
const maxScenarioBytes = 16 << 10

func readScenario(fsys fs.FS) (string, error) {
	f, err := fsys.Open(run.ScenarioFile)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxScenarioBytes))
	return strings.ToValidUTF8(string(b), "?"), err
}
