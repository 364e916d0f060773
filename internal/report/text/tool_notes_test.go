package text

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestLatencyTableMarksUnmeasuredPeriodsAndDroppedRequests(t *testing.T) {
	latency := run.Quantiles{P50: 1e6, P99: 3e9, Max: 3e9, N: 10}
	result := run.Result{Phases: []run.Phase{
		{Name: "baseline", Ops: map[string]run.Ops{"all": {NotMeasured: true, Response: latency}}},
		{Name: "recovery", Ops: map[string]run.Ops{"all": {OK: 6, Fail: 4, Dropped: 4, Rate: 2, Response: latency}}},
	}}

	report := &shortReport{result: result}
	rows := latencyRows(report.result, true)
	var got []string
	for _, row := range rows {
		line := row.name
		for _, column := range latencyColumns(report.result) {
			line += " " + column.cell(row)
		}
		got = append(got, line)
	}
	got = append(got, LoadToolNotes(result)...)

	want := []string{
		"baseline – 1ms 3s 3s – –",
		"recovery 2 1ms >3s >3s 10 4",
		"not measured (no whole summary of the load tool): baseline",
		"dropped by the load tool, and counted as errors and as slowest: 4 in recovery",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
