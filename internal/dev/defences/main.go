// Command defences measures how well kvserver withstands slow disks, CPUs and links with each of its defensive
// settings, such as load shedding, and how well etcd does. It prints the results as a Markdown table.
// kvserver/MEASUREMENTS.md has the method. It needs root.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A variant is a fault (a row of the table) or a store configuration (a column). override is its YAML fragment.
type variant struct{ name, override string }

var storeVariants = []variant{
	{"none", "target.config={}"},
	{"shedding", "target.config={drop_abandoned: true, max_queue_wait: 250ms}"},
	{"step_down_after", "target.config={step_down_after: 1s}"},
	{"hand_over", "target.config={hand_over: true}"},
	{"defend", "target.config={defend: true}"},
	{"etcd", "target.kind=etcd"},
}

var faultVariants = []variant{
	{"disk-10ms", "disk.delay: {on: leader, op: fsync, add: 10ms}"},
	{"disk-500ms", "disk.delay: {on: leader, op: fsync, add: 500ms}"},
	{"disk-hang", "disk.hang: {on: leader, op: fsync}"},
	{"cpu-5%", "cpu.quota: {on: leader, percent: 5%}"},
	{"link-50ms", "net.delay: {from: leader, to: followers, add: 50ms}"},
	{"all-disks-10ms", "disk.delay: {on: all, op: fsync, add: 10ms}"},
}

const (
	bucketWidth      = 100 * time.Millisecond
	recoveryBuckets  = 5  // number of consecutive time buckets over which the throughput must have recovered
	reportFromBucket = 20 // the reported throughput starts this many time buckets after the injection
)

func main() {
	log.SetFlags(0)
	binary := flag.String("brownout", "bin/brownout", "the brownout `binary`")
	out := flag.String("out", "runs/defences-"+time.Now().Format("20060102-150405"), "`directory` for the runs")
	load := flag.String("load", "{closed: true, clients: 16}", "workload.load, such as {rate: 400/s, clients: 32}")
	rows := flag.String("faults", "", "comma-separated `names` of the rows (default: all)")
	columns := flag.String("stores", "", "comma-separated `names` of the columns (default: all)")
	flag.Parse()
	faults := selectVariants(faultVariants, *rows)
	stores := selectVariants(storeVariants, *columns)

	table := "| fault |"
	failed := false
	for _, s := range stores {
		table += " " + s.name + " |"
	}
	table += "\n|" + strings.Repeat("---|", 1+len(stores))
	for _, f := range faults {
		table += "\n| " + f.name + " |"
		for _, s := range stores {
			dir := filepath.Join(*out, strings.TrimSuffix(f.name, "%")+"-"+s.name)
			cell, err := measureCell(*binary, dir, s.override, "workload.load="+*load,
				"timeline={warmup: 1s, baseline: 2s, faults: [{at: 0s, for: 4s, "+f.override+"}], recovery: 500ms}")
			if err != nil {
				log.Print(err)
				cell = "failed"
				failed = true
			}
			log.Printf("%s, %s: %s", f.name, s.name, cell)
			table += " " + cell + " |"
		}
	}
	fmt.Printf("%s\n\nEach cell: throughput from 2 s after the injection as a share of the baseline, time until 90 %% "+
		"were back, leader changes.\n", table)
	if failed {
		os.Exit(1)
	}
}

// selectVariants returns the variants with the given comma-separated names, or all if names is empty.
func selectVariants(all []variant, names string) (chosen []variant) {
	if names == "" {
		return all
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(v variant) bool { return v.name == name })
		if i < 0 {
			log.Fatalf("%q is not a row or column of the table in kvserver/MEASUREMENTS.md", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen
}

// measureCell runs brownout with the given overrides, and returns the text of one table cell. A run whose fault was not
// verified has no metrics, and a violation is an error.
func measureCell(binary, dir string, overrides ...string) (string, error) {
	cmd := exec.Command(binary, "run", "steady", "--no-stacks", "--out", dir)
	for _, set := range overrides {
		cmd.Args = append(cmd.Args, "--set", set)
	}
	output, failure := cmd.CombinedOutput()
	r, err := run.ReadResult(os.DirFS(dir))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w: %s", dir, failure, bytes.TrimSpace(output))
	case r.Verdict == run.Inconclusive:
		return "inconclusive: " + string(r.Reason), nil
	case r.Verdict != run.Pass:
		return "", fmt.Errorf("%s: %s: %s", dir, r.Verdict, r.Why)
	}
	f := r.Faults[0]
	completed := make([]float64, (f.End-f.Start)/int64(bucketWidth))
	_, err = history.Scan(os.DirFS(dir), func(op *history.Op) {
		if i := (op.Return - f.Start) / int64(bucketWidth); op.Outcome == history.OK && op.Return >= f.Start &&
			i < int64(len(completed)) {
			completed[i]++
		}
	}, run.SpoolFile, run.HistoryFile)
	baseline := r.Phases[slices.IndexFunc(r.Phases, func(p run.Phase) bool { return p.Name == "baseline" })]
	return formatCell(completed, baseline.Ops["all"].Rate*bucketWidth.Seconds(), r.LeaderChanges), err
}

// formatCell formats one cell of the table. completed holds the number of successful operations in each time bucket
// during the fault, and baseline is that number for one bucket of the baseline.
func formatCell(completed []float64, baseline float64, leaderChanges int) string {
	share := func(steps []float64) (sum float64) {
		for _, n := range steps {
			sum += n
		}
		return sum / float64(len(steps)) / baseline
	}
	recoveryTime := "never"
	for i := 0; i+recoveryBuckets <= len(completed); i++ {
		// The first time bucket must reach the threshold too, so that a burst of backlogged operations does not hide an
		// outage before it.
		if share(completed[i:i+1]) >= 0.9 && share(completed[i:i+recoveryBuckets]) >= 0.9 && share(completed[i:]) >= 0.8 {
			recoveryTime = fmt.Sprintf("%.1f s", (time.Duration(i) * bucketWidth).Seconds())
			break
		}
	}
	return fmt.Sprintf("%.0f %%, %s, %d", 100*share(completed[reportFromBucket:]), recoveryTime, leaderChanges)
}
