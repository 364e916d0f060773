package export

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/escape"
	"brownout/internal/run"
)

// A metricFamily is an OpenMetrics metric family: a metric and its time series, keyed by their labels.
type metricFamily struct {
	run.Metric
	series map[string]*timeSeries
}

type point struct {
	at    int64
	value float64
}

// writeOpenMetrics writes a run's telemetry and the periods in which each fault was active. It returns the number of
// samples.
func writeOpenMetrics(w io.Writer, r Run, dir string) (n int, err error) {
	zero, err := wallClockStart(r.Files)
	if err != nil {
		return 0, err
	}
	zero = zero.Truncate(time.Millisecond)
	points, err := newSpillFile(dir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, points.close()) }()
	all, err := readFamilies(r.Files, points)
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriter(w)
	id := formatLabel("run", r.Result.Run)
	var b []byte
	line := func(name, labels string, p point) {
		at := zero.Add(time.Duration(p.at)).UnixMilli()
		b = append(append(append(append(append(append(b[:0], name...), '{'), id...), ','), labels...), "} "...)
		b = strconv.AppendInt(append(strconv.AppendFloat(b, p.value, 'g', -1, 64), ' '), at/1000, 10)
		// A write error is returned by Flush.
		out.Write(append(b, '.', '0'+byte(at/100%10), '0'+byte(at/10%10), '0'+byte(at%10), '\n'))
		n++
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		f := all[name]
		sample := name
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
		for _, labels := range slices.Sorted(maps.Keys(f.series)) {
			last := int64(math.MinInt64)
			points.forEachPoint(f.series[labels], func(p point) {
				if p.at/1e6 > last { // Prometheus accepts at most one sample per millisecond, in ascending order.
					line(sample, labels, p)
					last = p.at / 1e6
				}
			})
		}
	}
	fmt.Fprintln(out, "# TYPE brownout_fault gauge\n# HELP brownout_fault 1 while the fault is active")
	for _, f := range r.Result.Faults {
		if f.Provider == "" {
			continue // The fault never fired.
		}
		labels := formatLabel("fault", f.ID) + "," + formatLabel("kind", f.Kind)
		line("brownout_fault", labels, point{f.Start, 1})
		if f.End > f.Start {
			line("brownout_fault", labels, point{f.End, 0})
		}
	}
	fmt.Fprintln(out, "# EOF")
	return n, out.Flush()
}

func formatLabel(name, value string) string { return name + `="` + escape.OpenMetrics(value) + `"` }

// readFamilies reads a run's telemetry and returns its metric families by name. The samples are stored in points.
func readFamilies(fsys fs.FS, points *spillFile) (map[string]*metricFamily, error) {
	all := map[string]*metricFamily{}
	known := map[run.Series]*timeSeries{}
	err := eachTelemetryValue(fsys, func(v run.Value) {
		id := run.Series{Node: v.Node, Source: v.Source, Name: v.Name}
		s := known[id]
		if s == nil {
			metric, labels := metricAndLabels(id)
			name := escape.MetricName("brownout_" + v.Source + "_" + metric)
			if all[name] == nil {
				m, _ := run.LookupMetric(v.Source, v.Name)
				all[name] = &metricFamily{m, map[string]*timeSeries{}}
			}
			s = cmp.Or(all[name].series[labels], &timeSeries{})
			known[id] = s
			all[name].series[labels] = s
		}
		points.add(s, point{v.T, v.V})
	})
	return all, err
}

// metricAndLabels returns the metric name and the labels of a series. A scraped label named node or run gets the prefix
// exported_, as in Prometheus.
func metricAndLabels(id run.Series) (metric, labels string) {
	labels = formatLabel("node", id.Node)
	metric, scraped, ok := run.ParseSeries(id.Name)
	if !ok {
		return id.Name, labels
	}
	for _, name := range slices.Sorted(maps.Keys(scraped)) {
		value := scraped[name]
		if name == "node" || name == "run" {
			name = "exported_" + name
		}
		labels += "," + formatLabel(escape.MetricName(name), value)
	}
	return metric, labels
}

// wallClockStart returns the wall-clock time of a run's time 0.
func wallClockStart(fsys fs.FS) (time.Time, error) {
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
