package main

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

const (
	maxCanaryShift = 0.02 // the fraction by which canaries may move a metric, unless the runs differ by more
	canaryPairs    = 3
)

// A canaryStore is a target, with the links that its slow link delays.
type canaryStore struct {
	name, target, links string
	hasGroupCommit      bool
}

var canaryStores = []canaryStore{
	{"kvserver", "{kind: kvserver, nodes: 3}", "from: leader, to: followers", true},
	{
		"no-group-commit",
		`{kind: exec, nodes: 1, command: "serve-keys :7000 {data}", port: 7000, ` +
			`client: {http: {get: "/{key}", put: "/{key}"}}}`,
		"from: client, to: n1",
		false,
	},
}

// A canaryLoad is a load, with the length of its fault and the delays that stress a store without overloading it.
type canaryLoad struct {
	name, load, mix, length string
	delay                   string // of a link, or of an fsync that writes share
	serialFsyncDelay        string // without group commit; in an open loop, it keeps the disk about 70% busy
}

// With an even mix, the median of all requests would jump between that of the reads and that of the writes. One client
// completes so few requests that its throughput would depend on how many of them happen to be reads.
var canaryLoads = []canaryLoad{
	{"1-client", "closed: true, clients: 1", "put: 100%", "5s", "100ms", "100ms"},
	{"16-clients", "closed: true, clients: 16", "get: 30%, put: 70%", "4s", "20ms", "10ms"},
	{"10-per-second", "rate: 10/s", "get: 30%, put: 70%", "10s", "100ms", "100ms"},
	{"300-per-second", "rate: 300/s", "get: 30%, put: 70%", "4s", "20ms", "3ms"},
}

// canaryMetrics are the metrics of the fault's period that canaries must not change.
var canaryMetrics = []struct {
	name string
	of   func(run.Period) float64
}{
	{"write p50 (ms)", func(p run.Period) float64 { return float64(p.Writes.P50) / 1e6 }},
	{"write p90 (ms)", func(p run.Period) float64 { return float64(p.Writes.P90) / 1e6 }},
	{"p50 (ms)", func(p run.Period) float64 { return float64(p.Ops.Response.P50) / 1e6 }},
	{"p90 (ms)", func(p run.Period) float64 { return p90Latency(p.Ops) }},
	{"ok/s", func(p run.Period) float64 { return throughput(p.Ops) }},
}

// The subtests are named STORE/LOAD/FAULT, and take about 13 minutes together. Each logs a row of a Markdown table,
// whose cells hold the medians with and without canaries, their difference, and the spread of the runs.
func TestAccuracyCanariesDoNotChangeTimings(t *testing.T) {
	needs.QuietHost(t)
	needs.Host(t, needs.Root)

	logTableHeader(t, "canary writes")

	for _, store := range canaryStores {
		for _, load := range canaryLoads {
			fsyncDelay := load.serialFsyncDelay
			if store.hasGroupCommit {
				fsyncDelay = load.delay
			}

			for _, fault := range []struct{ name, entry string }{
				{"slow-disk", "disk.delay: {on: all, op: fsync, add: " + fsyncDelay + "}"},
				{"slow-link", "net.delay: {" + store.links + ", add: " + load.delay + "}"},
			} {
				names := []string{store.name, load.name, fault.name}
				t.Run(strings.Join(names, "/"), func(t *testing.T) {
					scenario := canaryScenario(store, load, fault.entry)
					cells := compareWithout(t, scenario, "workload.canaries", isCanaryWrite)
					logTableRow(t, append(names, cells...))
				})
			}
		}
	}
}

func canaryScenario(store canaryStore, load canaryLoad, fault string) string {
	return fmt.Sprintf(`version: 1
name: canaries
target: %s
workload: {load: {%s}, mix: {%s}, timeout: 5s}
timeline:
  baseline: 1s
  faults: [{at: 0s, for: %s, %s}]
seed: 1
`, store.target, load.load, load.mix, load.length, fault)
}

func isCanaryWrite(o *history.Op) bool { return history.IsCanaryWrite(o.ID) }

// compareWithout runs a scenario alternately with and without the untimed requests of a setting, and checks that each
// metric agrees. It returns a table cell for each metric, and one for the number of those requests.
func compareWithout(t *testing.T, scenario, setting string, isCounted func(*history.Op) bool) (cells []string) {
	_, file := writeScenario(t, scenario)
	var with, without []run.Period
	var counts []int
	for range canaryPairs {
		period, count := measureFaultPeriod(t, file, isCounted)
		with = append(with, period)
		counts = append(counts, count)

		period, _ = measureFaultPeriod(t, file, isCounted, setting+"=false")
		without = append(without, period)
	}

	for _, m := range canaryMetrics {
		got, gotSpread := medianAndSpread(with, m.of)
		want, wantSpread := medianAndSpread(without, m.of)
		shift := got/want - 1
		spread := max(gotSpread, wantSpread) / want

		cell := fmt.Sprintf("%.4g vs %.4g (%+.1f%%, spread %.1f%%)", got, want, 100*shift, 100*spread)
		if want == 0 || math.Abs(shift) > max(maxCanaryShift, spread) {
			t.Errorf("%s differs with %s: %s", m.name, setting, cell)
		}
		cells = append(cells, cell)
	}
	return append(cells, fmt.Sprint(stats.Median(counts)))
}

// measureFaultPeriod runs a scenario with one fault, and returns the metrics and the counted requests during it.
func measureFaultPeriod(
	t *testing.T, file string, isCounted func(*history.Op) bool, overrides ...string,
) (_ run.Period, requests int) {
	t.Helper()
	res, dir := runForResult(t, file, overrides...)
	checkRunOfCorrectStore(t, res)
	fault := res.Faults[0]
	if fault.Bit != run.EffectVerified {
		t.Fatalf("the fault was not verified: %s", fault.Why)
	}

	count := func(o *history.Op) {
		if isCounted(o) && fault.Start <= o.Call && o.Call < fault.End {
			requests++
		}
	}
	if _, err := history.Scan(os.DirFS(dir), count, run.HistoryFile, run.SpoolFile); err != nil {
		t.Fatal(err)
	}
	return res.Periods[0], requests
}

// medianAndSpread returns the median of a metric, and the difference between its largest and its smallest value.
func medianAndSpread(periods []run.Period, metric func(run.Period) float64) (median, spread float64) {
	var values []float64
	for _, p := range periods {
		values = append(values, metric(p))
	}
	return stats.Median(values), slices.Max(values) - slices.Min(values)
}

func logTableHeader(t *testing.T, counted string) {
	t.Helper()
	header := []string{"store", "load", "fault"}
	for _, m := range canaryMetrics {
		header = append(header, m.name)
	}
	logTableRow(t, append(header, counted))
	logTableRow(t, slices.Repeat([]string{"---"}, len(header)+1))
}

func logTableRow(t *testing.T, cells []string) {
	t.Helper()
	t.Logf("| %s |", strings.Join(cells, " | "))
}
