package html

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestNodeHealthChartsShowValuesDerivedFromTelemetry(t *testing.T) {
	files := fstest.MapFS{}
	addTelemetry(t, files)
	metrics, err := readNodeMetrics(files, 10e9)
	if err != nil {
		t.Fatal(err)
	}
	rows, charts, _, unknown := metrics.signalRows()
	if len(rows) != 3 || len(charts) != 9 || len(rows[0].Cells) != 3 || !slices.Contains(unknown, "GC CPU time") {
		t.Fatalf("%d rows, %d charts, unknown: %v", len(rows), len(charts), unknown)
	}
	for _, tt := range []struct {
		chart  string
		at     int // index of the time slice
		values float64
	}{{"node-cpu-n1", 20, 0.25}, {"node-fsync-n2", 20, 1e6}, {"node-fsync-n1", 40, 2e7}, {"node-way-n3", 10, 2e5}} {
		i := slices.IndexFunc(charts, func(c Chart) bool { return c.ID == tt.chart })
		if i < 0 {
			t.Errorf("there is no %s", tt.chart)
		} else if got := charts[i].Lines[0].Values[tt.at]; got < 0.99*tt.values || got > 1.01*tt.values {
			t.Errorf("%s is %v, want %v", tt.chart, got, tt.values)
		}
	}
}

func TestCounterResetGivesNoNegativeDelta(t *testing.T) {
	line := metricSeries{{1e8, 100}, {2e8, 150}, {}, {4e8, 30}, {5e8, 50}, {}}
	got := counterDeltas(line, 5)
	want := []counterDelta{{}, {50, 1e8}, {}, {30, 2e8}, {20, 1e8}}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
