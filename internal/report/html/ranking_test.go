package html

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestReportOfAWhatifExperimentShowsItsRanking(t *testing.T) {
	for stored, wants := range map[string][]string{
		`{"schema": "brownout.whatif/1", "metric": "p50(put)", "baseline": 2e6, "resources": [
			{"name": "the <disk> of n1", "share": 0.9, "interval": {"low": 0.8, "high": 1}, "remedy": "use an SSD"},
			{"name": "the CPU of n2", "share": null, "interval": null, "why": "too few trials"}]}`: {
			"Largest share:</b> the &lt;disk&gt; of n1, 90 % of p50(put)", "80 to 100 %", "use an SSD", "too few trials",
		},
		`{"metric": "throughput", "resources": [{"share": 0.1, "interval": {"low": 0, "high": 0.3}}]}`: {
			"no resource has a share that is clearly above 0", "the time per operation",
		},
		`{"metric": `: {"Missing from this report:</b> the ranking"},
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{
			run.WhatIfFile: stored, run.ManifestFile: `{"schema": "brownout.manifest/1"}`,
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		path := filepath.Join(dir, FileName)
		if err := Write(dir, path); err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(path)
		for _, want := range wants {
			if !strings.Contains(string(page), want) {
				t.Errorf("the report lacks %q (error: %v)", want, err)
			}
		}
	}
}
