package sweep

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// Merge reads a sweep's shards from dirs or their subdirectories. notes lists incomplete and missing shards.
func Merge(dirs []string) (d *Design, trials []Trial, notes []string, err error) {
	found, err := findSweepDirs(dirs)
	if err != nil {
		return nil, nil, nil, err
	}
	set, err := shard.Gather(found, func(dir string) (State, shard.Identity, error) {
		s, err := sweepDirFormat.ReadState(dir)
		return s, s.Identity(), err
	})
	if err != nil {
		return nil, nil, nil, err
	}
	isUnfinished := false
	for _, part := range set.Parts {
		dir := part.Dir
		shardDesign, _, err := Load(dir)
		if err != nil {
			return nil, nil, nil, err
		}
		d = shardDesign
		shardTrials, err := ReadTrials(dir)
		if err != nil {
			return nil, nil, nil, err
		}
		if left := len(shardDesign.Next(shardTrials)); left > 0 {
			isUnfinished = true
			notes = append(notes, fmt.Sprintf("%s is incomplete; brownout sweep resumes it", dir))
		}
		// Measure the latencies again, one run at a time, because older versions did not count failed operations as
		// timeouts.
		for rest := shardTrials; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].dir == rest[0].dir {
				n++
			}
			if err := d.remeasureOldTrials(run.FS(rest[0].dir), rest[:n]); err != nil {
				notes = append(notes, fmt.Sprintf("%s: failed operations keep their measured latency: %v",
					rest[0].dir, err))
			}
			rest = rest[n:]
		}
		trials = append(trials, shardTrials...)
	}
	d.Shard = Shard{}
	d.IsUnfinished = isUnfinished
	d.LacksShards = set.Missing != nil
	return d, trials, append(notes, set.Missing...), nil
}

// findSweepDirs returns the sweep directories among dirs and their subdirectories.
func findSweepDirs(dirs []string) ([]string, error) {
	found, none, err := shard.FindDirs(dirs, StateFile)
	if len(none) > 0 {
		return nil, fmt.Errorf("%s: not a sweep: no %s in it or in its subdirectories", none[0], StateFile)
	}
	return found, err
}

// RunDirs returns the run directories of the sweep in dir or of the sweeps below it, or none if there is no sweep.
func RunDirs(dir string) (runs []string, err error) {
	found, _ := findSweepDirs([]string{dir}) // An error means that dir has no sweep, which is not an error here.
	for _, part := range found {
		trials, err := ReadTrials(part)
		if err != nil {
			return nil, err
		}
		for _, v := range trials {
			// A run that could not be judged has no phases, and so no rows in the tables.
			if len(v.Phases) > 0 && !slices.Contains(runs, v.dir) {
				runs = append(runs, v.dir)
			}
		}
	}
	if found != nil && runs == nil {
		return nil, fmt.Errorf("%s: the sweep has no finished run yet", dir)
	}
	return runs, nil
}

// CheckHostsComparable returns an error if trials from several hosts cannot be merged. hostSummary describes the hosts'
// baselines, and is empty for a single host.
func (d *Design) CheckHostsComparable(trials []Trial) (hostSummary string, err error) {
	if d.Metric.Relative && d.Metric.CountsFromHeal() {
		return "", fmt.Errorf("%s has no value in the baseline; remove --relative", d.Metric.Query)
	}
	var hosts []string
	for _, v := range trials {
		if v.Excluded == "" && !slices.Contains(hosts, v.Host) {
			hosts = append(hosts, v.Host)
		}
	}
	if len(hosts) < 2 {
		return "", nil
	}
	baseline := d.Metric
	if baseline.MayBeZero() { // The hosts are compared by a geometric mean, which needs a positive metric.
		baseline = d.Median()
	}
	baseline.Relative = false
	baseline.Period = metric.Phase("baseline")
	var each []string
	var first stats.GeometricMean
	for i, host := range hosts {
		var values []float64
		for _, v := range trials {
			if x, ok := baseline.ValueIn(v); ok && v.Excluded == "" && v.Host == host && x > 0 {
				values = append(values, x)
			}
		}
		g := stats.NewGeometricMean(values)
		text := fmt.Sprintf("%s on %s", Format(g.Mean, baseline.Unit()), host)
		if i == 0 {
			first = g
		} else {
			text += fmt.Sprintf(" (%.2f times the first)", g.Mean/first.Mean)
		}
		each = append(each, text)
	}
	hostSummary = fmt.Sprintf("%d hosts; %s is %s", len(hosts), baseline, strings.Join(each, ", "))
	for _, f := range d.requestedMetrics() {
		if f.CountsFromHeal() {
			return hostSummary, fmt.Errorf("%s cannot be merged across hosts, and has no ratio to a baseline: %s; "+
				"merge the directories of one host", f, hostSummary)
		}
		if !f.Relative && !f.countsEvents() {
			return hostSummary, fmt.Errorf("%s cannot be merged across hosts, only its ratio to each host's baseline: %s; "+
				"merge the directories of one host, or use --relative", f, hostSummary)
		}
	}
	return hostSummary, nil
}
