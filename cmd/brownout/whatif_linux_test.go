package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/campaign/whatif"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestLiveWhatifCommandRanksEachResourceAndStoresTheRanking(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t, `version: 1
name: single
target: {nodes: 1}
workload: {keys: {count: 10}, load: {rate: 100/s, clients: 8}}
timeline: {baseline: 1s}
`)
	ranking, code := runForJSON[whatif.Ranking](t, dir, "whatif", file, "--for=1s", "--slice=400ms", "--out=r")
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil || code != ranking.ExitCode {
		t.Fatalf("exit %d, %v: %+v", code, err, ranking)
	}
	checkRunOfCorrectStore(t, res)
	checkHistoryIsCorrect(t, res)

	for _, culprit := range []string{run.CulpritDisk, run.CulpritCPU, run.CulpritNetwork} {
		if !slices.ContainsFunc(ranking.Resources, func(r whatif.Resource) bool { return r.Culprit == culprit }) {
			t.Errorf("the ranking lacks the %s: %+v", culprit, ranking.Resources)
		}
	}
	again, _ := runForJSON[whatif.Ranking](t, dir, "whatif", "r")
	if ranking.Baseline <= 0 || again.Baseline != ranking.Baseline {
		t.Errorf("the baseline is %v, and %v from the stored run", ranking.Baseline, again.Baseline)
	}
	if !console.IsFile(filepath.Join(dir, "r", run.WhatIfFile)) {
		t.Errorf("the run has no %s", run.WhatIfFile)
	}
}
