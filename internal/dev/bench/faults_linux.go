package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"text/tabwriter"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/run"
	"brownout/internal/target/install"
)

// The rows under faults come from runs of brownout, so each fault is verified, and each history is checked.

// A faultCase is a fault under an open loop of 300 requests a second, half of them writes.
type faultCase struct {
	name      string
	fault     string        // as in a scenario
	roundTrip time.Duration // what a link delay adds; 0 for a fault under which batching must stay
}

var faultCases = []faultCase{
	{"delay 50ms", "net.delay: {from: leader, to: followers, add: 50ms}", 50 * time.Millisecond},
	{"delay 200ms", "net.delay: {from: leader, to: followers, add: 200ms}", 200 * time.Millisecond},
	{"leader's fsync 40ms", "disk.delay: {on: leader, op: fsync, add: 40ms}", 0},
	{"followers' fsync 40ms", "disk.delay: {on: followers, op: fsync, add: 40ms}", 0},
	{"leader's CPU 8%", "cpu.quota: {on: leader, percent: 8%}", 0},
	{"bandwidth 700kbit/s", "net.rate: {from: leader, to: followers, limit: 700kbit/s}", 0},
}

const faultScenario = `version: 1
name: bench
target: %s
workload: {load: {rate: 300/s}, endpoints: leader}
timeline: {warmup: 1s, baseline: 1s, faults: [{at: 0s, for: 5s, %s}], recovery: 1s}
`

var faultTargets = map[string]string{
	ourName:         "{kind: kvserver}",
	oneInFlightName: "{kind: kvserver, config: {max_in_flight: 1}}",
	"etcd":          "{kind: etcd}",
}

// These are the goals: latencies as multiples of the round trip, and of the latency with one entry in flight.
const (
	maxMedianPerRoundTrip = 1.1
	maxP99PerRoundTrip    = 1.3
	maxMedianVsBatching   = 1.1
)

// A faultBench measures the latency of each system under each fault.
type faultBench struct {
	brownout string // the binary
	dir      string
	withEtcd bool
	samples  map[[2]string][]run.ReadWriteLatency // one for each round, by the names of the case and the system
}

func (b *faultBench) systemsFor(c faultCase) []string {
	if b.withEtcd && c.roundTrip > 0 {
		return []string{ourName, oneInFlightName, "etcd"}
	}
	return []string{ourName, oneInFlightName}
}

func (b *faultBench) measure(ctx context.Context, rounds int, wanted *regexp.Regexp) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := copyExecutable(self, filepath.Join(b.dir, "path", "etcd")); err != nil {
		return fmt.Errorf("install etcd: %w", err)
	}

	b.samples = map[[2]string][]run.ReadWriteLatency{}
	for round := range rounds {
		for _, c := range faultCases {
			if !wanted.MatchString(c.name) {
				continue
			}
			for _, system := range b.systemsFor(c) {
				latency, err := b.runScenario(ctx, fmt.Sprintf(faultScenario, faultTargets[system], c.fault), round)
				if err != nil {
					return fmt.Errorf("%s under %s: %w", system, c.name, err)
				}

				key := [2]string{c.name, system}
				b.samples[key] = append(b.samples[key], latency)
				fmt.Fprintf(os.Stderr, "round %d: %-50s write p50 %v\n", round+1, c.name+"/"+system,
					time.Duration(latency.Writes.P50))
			}
		}
	}
	return nil
}

func copyExecutable(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, content, 0o755))
}

// runScenario returns the latency during a scenario's only fault.
func (b *faultBench) runScenario(ctx context.Context, scenario string, seed int) (run.ReadWriteLatency, error) {
	file, out := filepath.Join(b.dir, "scenario.yaml"), filepath.Join(b.dir, "run")
	if err := errors.Join(os.RemoveAll(out), os.WriteFile(file, []byte(scenario), 0o644)); err != nil {
		return run.ReadWriteLatency{}, err
	}

	unix.Sync() // the writeback of a build or of the last run would stall the nodes' fsyncs

	// brownout prefers an etcd that it has built itself, so its directory of builds is an empty one.
	cmd := exec.CommandContext(ctx, b.brownout, "run", file, "--seed", fmt.Sprint(seed), "--out", out, "-o", "json")
	cmd.Env = append(os.Environ(), install.DirEnv+"="+filepath.Join(b.dir, "targets"),
		"PATH="+filepath.Join(b.dir, "path")+":"+os.Getenv("PATH"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()

	var result run.Result
	if json.Unmarshal(stdout, &result) != nil {
		return run.ReadWriteLatency{}, fmt.Errorf("run brownout: %w: %s", err, &stderr)
	}
	if result.Verdict != run.Pass {
		return run.ReadWriteLatency{}, fmt.Errorf("%s: %s", result.Verdict, result.Why)
	}
	return result.Periods[0].ReadWriteLatency, nil
}

// report prints the tables.
func (b *faultBench) report() error {
	cases := slices.DeleteFunc(slices.Clone(faultCases), func(c faultCase) bool {
		return b.samples[[2]string{c.name, ourName}] == nil
	})
	if len(cases) == 0 {
		return nil
	}

	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "\nlatency ÷ round trip\tsystem\twrite p50\tread p50\twrite p99\tread p99\tgoal")
	for _, c := range cases {
		if c.roundTrip > 0 {
			b.printDelayRows(w, c)
		}
	}

	fmt.Fprintln(w, "\nfault\twrite p50, ms\t÷ that with "+oneInFlightName+"\tgoal")
	for _, c := range cases {
		if c.roundTrip == 0 {
			b.printBatchingRow(w, c)
		}
	}

	return w.Flush()
}

func (b *faultBench) printDelayRows(w *tabwriter.Writer, c faultCase) {
	for _, system := range b.systemsFor(c) {
		var columns [4][]float64
		for _, s := range b.samples[[2]string{c.name, system}] {
			for i, nanos := range []int64{s.Writes.P50, s.Reads.P50, s.Writes.P99, s.Reads.P99} {
				columns[i] = append(columns[i], float64(nanos)/float64(c.roundTrip))
			}
		}

		fmt.Fprintf(w, "%s\t%s\t", c.name, system)
		for _, ratios := range columns {
			fmt.Fprintf(w, "%s\t", formatRatios(ratios))
		}
		if system == ourName {
			p50 := max(median(columns[0]), median(columns[1]))
			p99 := max(median(columns[2]), median(columns[3]))
			fmt.Fprintf(w, "p50 ≤ %gx: %s, p99 ≤ %gx: %s",
				maxMedianPerRoundTrip, goalStatus(p50 <= maxMedianPerRoundTrip),
				maxP99PerRoundTrip, goalStatus(p99 <= maxP99PerRoundTrip))
		}
		fmt.Fprintln(w)
	}
}

func (b *faultBench) printBatchingRow(w *tabwriter.Writer, c faultCase) {
	reference := b.samples[[2]string{c.name, oneInFlightName}]
	var millis, ratios []float64
	for round, s := range b.samples[[2]string{c.name, ourName}] {
		millis = append(millis, float64(s.Writes.P50)/1e6)
		ratios = append(ratios, float64(s.Writes.P50)/float64(reference[round].Writes.P50))
	}

	fmt.Fprintf(w, "%s\t%.1f\t%s\t≤ %gx: %s\n", c.name, median(millis), formatRatios(ratios), maxMedianVsBatching,
		goalStatus(median(ratios) <= maxMedianVsBatching))
}
