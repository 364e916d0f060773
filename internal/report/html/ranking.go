package html

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A ranking is the part of [run.WhatIfFile] that the page shows: the resources of a whatif experiment, ordered by their
// share of a metric.
type ranking struct {
	Metric    string           `json:"metric"`
	Baseline  float64          `json:"baseline"` // in nanoseconds or operations per second
	Notes     []string         `json:"notes"`
	Resources []rankedResource `json:"resources"`
}

// A rankedResource is one row of a [ranking]. Share and Interval are fractions, and nil if the share is unknown.
type rankedResource struct {
	Name     string   `json:"name"`
	Role     string   `json:"role"`
	Share    *float64 `json:"share"`
	Interval *struct {
		Low  float64 `json:"low"`
		High float64 `json:"high"`
	} `json:"interval"`
	Cost     *int64 `json:"cost_ns"`
	Why      string `json:"why"`
	Forecast string `json:"forecast"`
	Remedy   string `json:"remedy"`
	Command  string `json:"command"`
}

// readRanking returns the ranking of a whatif experiment, or nil if the run has none.
func (r *runData) readRanking() *ranking {
	var stored ranking
	content, err := fs.ReadFile(r.fsys, run.WhatIfFile)
	if err == nil {
		err = json.Unmarshal(content, &stored) // run.ReadJSON would refuse the keys that the page does not show
	}
	if err == nil {
		return &stored
	}
	if !errors.Is(err, fs.ErrNotExist) {
		r.gaps.add("the ranking of the resources", err)
	}
	return nil
}

func (r *ranking) isOfThroughput() bool { return strings.HasPrefix(r.Metric, "throughput") }

// Whole names the quantity of which each resource has a share.
func (r *ranking) Whole() string {
	if r.isOfThroughput() {
		return "the time per operation"
	}
	return r.Metric
}

// BaselineText returns the value of the metric while no resource was changed.
func (r *ranking) BaselineText() string {
	switch {
	case r.Baseline == 0:
		return "unknown"
	case r.isOfThroughput():
		return quantity.ThreeDigits(r.Baseline) + "/s"
	}
	return quantity.Time(int64(r.Baseline))
}

// Largest returns the resource with the largest share, or nil if that share is not clearly above 0.
func (r *ranking) Largest() *rankedResource {
	if len(r.Resources) == 0 || !r.Resources[0].IsMeasured() || r.Resources[0].Interval.Low <= 0 {
		return nil
	}
	return &r.Resources[0]
}

// IsMeasured reports whether the share of the resource is known.
func (r rankedResource) IsMeasured() bool { return r.Share != nil && r.Interval != nil }

// ShareText returns the share in percent. The share must be known.
func (r rankedResource) ShareText() string { return fmt.Sprintf("%.0f %%", 100**r.Share) }

// IntervalText returns the confidence interval of the share in percent. The share must be known.
func (r rankedResource) IntervalText() string {
	return fmt.Sprintf("%.0f to %.0f %%", 100*r.Interval.Low, 100*r.Interval.High)
}

// CostText returns the time that the resource adds to an operation, or "" if that time is unknown.
func (r rankedResource) CostText() string {
	if r.Cost == nil {
		return ""
	}
	return quantity.Time(*r.Cost)
}
