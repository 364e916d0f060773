package whatif

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/runner"
	"brownout/scenarios/scenariotest"
)

func TestMain(m *testing.M) { scenariotest.Main(m) }

// The clients' link adds 30 ms to each request, and the node takes far less, so most of the latency must be attributed
// to the link.
func TestSlowClientLinkIsBlamedForTheLatency(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	p := mustDesign(t, "target: {nodes: 1}\nnetwork: {delay: 15ms}\nworkload: {load: {rate: 300/s, clients: 64}}\n"+
		faultFreeTimeline, Options{Metric: "p50", Slice: 350 * time.Millisecond})
	w := p.WhatIf
	w.Resources = slices.DeleteFunc(w.Resources, func(r plan.Subject) bool { return r.Links == nil })
	w.Order, w.Start = []int{0, 0, 0, 0}, 200*time.Millisecond
	p.Phases = []plan.Phase{{Name: "baseline", End: w.Start + time.Duration(len(w.Slices()))*w.Slice + leadOut}}
	dir := filepath.Join(t.TempDir(), "run")
	out := runner.Run(t.Context(), runner.Options{Plan: p, Dir: dir, ID: runner.NewID("test"), NoStacks: true})
	needs.Supported(t, out.Err)
	r, err := Analyze(os.DirFS(dir), "")
	if err != nil {
		t.Fatal(err)
	}
	link := r.Resources[0]
	if link.Share == nil || *link.Share < 0.5 || len(out.Result.Cleanup.Residue) > 0 {
		var text strings.Builder
		_ = r.Text(&text, true)
		t.Errorf("want most of the latency on the link, and no residue %v:\n%s", out.Result.Cleanup.Residue, &text)
	}
}
