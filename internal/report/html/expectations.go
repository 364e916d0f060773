package html

import (
	"encoding/json"
	"io"
	"io/fs"
	"math"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
)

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
