package page

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/sweep"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios"
)

const sweepFile = `version: 1
name: zone
timeline:
  baseline: 4s
  faults:
    - {at: 0s, for: 4s, disk.delay: {on: leader, op: fsync, add: 1ms}}
vary:
  timeline.faults[0].disk.delay.add: [1ms, 10ms, 100ms]
  timeline.faults[0].disk.delay.on: [leader, one follower]
limits: [p50 > 3x baseline, leader_changes > 0]
repeats: 3
`

// simulateSweep returns the design and the trials of a sweep in which only the leader's delay affects clients.
func simulateSweep(t *testing.T, file string) (*sweep.Design, []sweep.Trial) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "sweep.yaml"), []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := scenarios.LoadSweep(filepath.Join(dir, "sweep.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	d, err := sweep.New(s, sweep.Shard{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	var trials []sweep.Trial
	for next := d.Next(nil); len(next) > 0; next = d.Next(trials) {
		for _, v := range next {
			times := max(1.5, map[string]float64{"10ms": 6, "100ms": 40}[v.Levels[0]])
			if v.Control || slices.Contains(v.Levels, "one follower") {
				times = 1
			}
			for name, p50 := range map[string]float64{"baseline": 1e6, "fault": 1e6 * times * (1 + 0.05*float64(v.Block))} {
				ops := run.Ops{Rate: 300, Response: run.Quantiles{P50: int64(p50), P99: int64(2 * p50), N: 99}}
				v.Phases = append(v.Phases, run.Phase{Name: name, Ops: map[string]run.Ops{"all": ops, "put": ops}})
			}
			trials = append(trials, v)
		}
	}
	return d, trials
}

// writeSweepPage simulates a sweep, writes its page and returns the directory.
func writeSweepPage(t *testing.T, file string) string {
	t.Helper()
	dir := t.TempDir()
	d, trials := simulateSweep(t, file)
	trials[0].Excluded = "a <busy> host"
	if err := Write(dir, d, trials); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestPageShowsThresholdsAndWritesValidSVGAndPDFCharts(t *testing.T) {
	dir := writeSweepPage(t, sweepFile)
	b, err := os.ReadFile(filepath.Join(dir, File))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"p50 &gt; 3x baseline (Fault location: leader) begins between 1ms and 10ms; n=9; add search: true",
		"p50 &gt; 3x baseline (Fault location: one follower) holds at no tested value", "a &lt;busy&gt; host",
		"20 of 21 trials valid",
		">Added fsync latency (ms)</text>", ">p99 latency (× baseline)</text>", ">Fault location: one follower</text>",
		">100</text>", // an axis tick, in milliseconds
	} {
		if !strings.Contains(string(b), want) {
			t.Errorf("the page has no %q", want)
		}
	}
	drawn, err := filepath.Glob(filepath.Join(dir, figure.Dir, "*.svg"))
	if err != nil || len(drawn) != 6 {
		t.Errorf("figures %q, %v; want 6", drawn, err)
	}
	for _, name := range drawn {
		pdf := strings.TrimSuffix(name, ".svg") + ".pdf"
		if b, err := os.ReadFile(pdf); err != nil || !bytes.HasPrefix(b, []byte("%PDF-")) ||
			!bytes.Contains(b, []byte("/FontFile2")) {
			t.Errorf("%s is no PDF with its fonts: %v", pdf, err)
		}
		f, err := os.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for dec := xml.NewDecoder(f); err == nil; {
			_, err = dec.Token()
		}
		if !errors.Is(err, io.EOF) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestExternalSweepPagesRenderInABrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	const web = "../../../report/html/web"
	needs.Host(t, needs.Browser(web))
	chromium, _ := exec.LookPath("chromium")
	scenario, _, _ := strings.Cut(sweepFile, "vary:")
	args := []string{web + "/test/static.js", chromium}
	for i, text := range []string{sweepFile, scenario + `vary:
  timeline.faults[0]:
    - '{at: 0s, for: 4s, cpu.quota: {on: one follower, percent: 5%}}'
    - '{at: 0s, for: 4s, cpu.contend: {on: one follower, burners: 2, weight: 1600}}'
    - '{at: 0s, for: 4s, disk.rate: {on: one follower, op: write, limit: 128KiB/s}}'
    - '{at: 0s, for: 4s, net.delay: {from: one follower, add: 40ms, plane: both}}'
repeats: 2
`} {
		dir := writeSweepPage(t, text)
		args = append(args, filepath.Join(dir, fmt.Sprint("sweep", i, ".html")))
		if err := os.Rename(filepath.Join(dir, File), args[len(args)-1]); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestStoppedSweepHasItsTablesAndSaysThatItIsUnfinished(t *testing.T) {
	d, trials := simulateSweep(t, sweepFile)
	d.IsUnfinished = true
	for _, done := range []int{0, 2} {
		dir := t.TempDir()
		if err := Write(dir, d, trials[:done]); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]string{File: "is unfinished", "points.csv": "estimate", "runs.csv": "block"} {
			if text, err := os.ReadFile(filepath.Join(dir, name)); !bytes.Contains(text, []byte(want)) {
				t.Errorf("after %d trials, %s lacks %q: %v", done, name, want, err)
			}
		}
	}
}

func TestPooledMedianKeepsItsRowsAndItsFileButIsNotDrawn(t *testing.T) {
	scenario, _, _ := strings.Cut(sweepFile, "limits:")
	dir := writeSweepPage(t, scenario+"repeats: 1\n")

	points, _ := os.ReadFile(filepath.Join(dir, figure.Table+".csv"))
	for _, metric := range []string{",p50 / baseline,", ",p50(put) / baseline,"} {
		if !strings.Contains(string(points), metric) {
			t.Errorf("the points lack %s", metric)
		}
	}
	for _, name := range []string{File, "figures/p50-baseline.svg"} {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		if !strings.Contains(string(text), "p50 latency of put vs.") || strings.Contains(string(text), "p50 latency vs.") {
			t.Errorf("%s does not show only the median of the writes", name)
		}
	}
}
