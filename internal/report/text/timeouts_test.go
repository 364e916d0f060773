package text

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestDowntimeNamesAChangedTimeout(t *testing.T) {
	const timeout = "down_after=1s (default 30s)"
	detector := run.FailureDetector{Setting: "down_after", Timeout: time.Second, Default: 30 * time.Second}
	r := run.Result{
		Target:  run.Target{Stores: []run.StoreSettings{{Detector: detector}}},
		Periods: []run.Period{{ID: "f1", Downtime: run.Downtime{Of: "writes", Max: 2e9}}},
	}

	namesTimeout := func(note string) bool { return strings.Contains(note, timeout) }
	for _, notes := range [][]string{VerdictNotes(r), LatencyTableNotes(r)} {
		if !slices.ContainsFunc(notes, namesTimeout) {
			t.Errorf("%q lacks %s", notes, timeout)
		}
	}

	r.Periods = nil
	if notes := VerdictNotes(r); slices.ContainsFunc(notes, namesTimeout) {
		t.Errorf("a run without downtime has the notes %q", notes)
	}
}

func TestStoryOnAnotherPageLinksToTheLogsOfTheReport(t *testing.T) {
	page := StoryPage{ReportURL: "../report.html"}
	got := page.LogURL(StoryRow{At: "3.2", IsLog: true, Node: "n1", Place: "stderr.log:12"})
	if want := "../report.html#at=3.2&line=n1+stderr.log%3A12"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
