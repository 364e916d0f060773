package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A family is a metric with its samples, by node.
type family struct {
	run.Metric
	nodes map[string][]point
}

type point struct {
	at    int64
	value float64
}

// telemetryText writes a run's telemetry, and when each fault was in force, and returns how
// many samples that are.
func telemetryText(w io.Writer, r Run) (n int, err error) {
	zero, err := startOf(r.Files)
	if err != nil {
		return 0, err
	}
	zero = zero.Truncate(time.Millisecond)
	all, err := families(r.Files)
	if err != nil {
		return 0, err
	}
	out, id := bufio.NewWriter(w), label("run", r.Result.Run)
	line := func(name, labels string, p point) {
		at := zero.Add(time.Duration(p.at)).UnixMilli()
		value := strconv.FormatFloat(p.value, 'g', -1, 64)
		fmt.Fprintf(out, "%s{%s,%s} %s %d.%03d\n", name, id, labels, value, at/1000, at%1000)
		n++
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		f, sample := all[name], name
		if f.Kind == run.Counter {
			sample += "_total"
		}
		fmt.Fprintf(out, "# TYPE %s %s\n", name, cmp.Or(string(f.Kind), "unknown"))
		if f.Unit != "" && strings.HasSuffix(name, "_"+string(f.Unit)) {
			fmt.Fprintf(out, "# UNIT %s %s\n", name, f.Unit)
		}
		if f.Doc != "" {
			fmt.Fprintf(out, "# HELP %s %s\n", name, escape.OpenMetrics(f.Doc))
		}
		for _, node := range slices.Sorted(maps.Keys(f.nodes)) {
			points := f.nodes[node]
			slices.SortStableFunc(points, func(a, b point) int { return cmp.Compare(a.at, b.at) })
			points = slices.CompactFunc(points, func(a, b point) bool { return b.at/1e6 == a.at/1e6 }) // Prometheus takes one a ms
			for _, p := range points {
				line(sample, label("node", node), p)
			}
		}
	}
	fmt.Fprintln(out, "# TYPE brownout_fault gauge\n# HELP brownout_fault 1 while the fault is active")
	for _, f := range r.Result.Faults {
		if f.Provider == "" {
			continue // it never fired
		}
		labels := label("fault", f.ID) + "," + label("kind", f.Kind)
		line("brownout_fault", labels, point{f.Start, 1})
		if f.End > f.Start {
			line("brownout_fault", labels, point{f.End, 0})
		}
	}
	fmt.Fprintln(out, "# EOF")
	return n, out.Flush()
}

func label(name, value string) string { return name + `="` + escape.OpenMetrics(value) + `"` }

func families(fsys fs.FS) (map[string]*family, error) {
	all := map[string]*family{}
	for s, err := range run.Samples(fsys) {
		if errors.Is(err, fs.ErrNotExist) {
			break // it was not measured
		}
		if err != nil {
			return nil, err
		}
		for metric, value := range s.Values {
			name := escape.MetricName("brownout_" + s.Source + "_" + metric)
			f := all[name]
			if f == nil {
				m, _ := run.MetricNamed(s.Source, metric)
				f = &family{m, map[string][]point{}}
				all[name] = f
			}
			f.nodes[s.Node] = append(f.nodes[s.Node], point{s.T, value})
		}
	}
	return all, nil
}

// startOf is the time of day at a run's zero.
func startOf(fsys fs.FS) (time.Time, error) {
	events, err := run.ReadEvents(fsys)
	if err != nil {
		return time.Time{}, err
	}
	for _, e := range events {
		if e.Type != run.LoadStarted {
			continue
		}
		d, err := run.Unpack[run.LoadStartData](e)
		if err != nil {
			return time.Time{}, err
		}
		if at, err := time.Parse(time.RFC3339Nano, d.ZeroTime); err == nil {
			return at, nil
		}
	}
	return time.Time{}, errors.New(
		"this format needs the run's wall-clock start, which was not recorded: use parquet or csv")
}
