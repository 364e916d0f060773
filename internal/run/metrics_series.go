package run

import (
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// WarningNote is the [Event.Kind] of a [Note] event about missing telemetry. The run's result repeats such a note as a
// warning.
const WarningNote = "warning"

// FsyncBucketName returns the name of the [DeviceFsyncBucket] for latencies from lo to hi, in ns.
func FsyncBucketName(lo, hi int64) string {
	return "fsyncs_" + strconv.FormatInt(lo, 10) + "_to_" + strconv.FormatInt(hi, 10) + "_ns"
}

// ParseFsyncBucketName is the inverse of [FsyncBucketName]; ok is false for any other name.
func ParseFsyncBucketName(name string) (lo, hi int64, ok bool) {
	rest, ok := strings.CutPrefix(name, "fsyncs_")
	if !ok {
		return 0, 0, false
	}
	from, to, _ := strings.Cut(strings.TrimSuffix(rest, "_ns"), "_to_")
	lo, err := strconv.ParseInt(from, 10, 64)
	if err == nil {
		hi, err = strconv.ParseInt(to, 10, 64)
	}
	return lo, hi, err == nil
}

// SeriesName returns the name of a scraped series in Prometheus' notation, with sorted labels: name{a="x",b="y"}.
func SeriesName(metric string, labels map[string]string) string {
	if len(labels) == 0 {
		return metric
	}
	b := append([]byte(metric), '{')
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		b = append(strconv.AppendQuote(append(append(b, name...), '='), labels[name]), ',')
	}
	b[len(b)-1] = '}'
	return string(b)
}

// ParseSeries is the inverse of [SeriesName]. It also accepts spaces between labels.
func ParseSeries(name string) (metric string, labels map[string]string, ok bool) {
	metric, rest, labelled := strings.Cut(name, "{")
	if !labelled {
		return metric, nil, true
	}
	labels = map[string]string{}
	for {
		rest = strings.TrimLeft(rest, ", ")
		if rest == "}" {
			return metric, labels, true
		}
		label, value, _ := strings.Cut(rest, "=")
		value = strings.TrimLeft(value, " ")
		quoted, err := strconv.QuotedPrefix(value)
		if err != nil {
			return metric, nil, false
		}
		// cannot fail: QuotedPrefix has validated the string
		labels[strings.TrimSpace(label)], _ = strconv.Unquote(quoted)
		rest = value[len(quoted):]
	}
}

// EachFilledValue is like [EachValue], but calls visit only for the values that want accepts, and fills in unchanged
// series. A sample of [PrometheusSource] stores only the series that changed; visit also receives the unchanged series
// at each successful scrape.
func EachFilledValue(fsys fs.FS, want func(source, name string) bool, visit func(Value)) error {
	known := map[string]map[string]float64{} // latest value of each series, by node
	var scrape Value                         // identifies the sample that is being read
	changed := map[string]float64{}
	up := false
	full := false
	flush := func() {
		if full || known[scrape.Node] == nil {
			known[scrape.Node] = map[string]float64{}
		}
		values := changed
		if up {
			values = known[scrape.Node]
			maps.Copy(values, changed)
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			scrape.Name = name
			scrape.V = values[name]
			visit(scrape)
		}
		clear(changed)
		scrape = Value{}
		up = false
		full = false
	}
	err := EachValue(fsys, func(v Value) {
		if scrape.Source != "" && (v.Source != scrape.Source || v.Node != scrape.Node || v.T != scrape.T) {
			flush()
		}
		switch {
		case v.Source == PrometheusSource:
			scrape = v
			up = up || (v.Name == ScrapeUp && v.V == 1)
			full = full || v.Name == ScrapeHasAllSeries
			if v.Name != ScrapeHasAllSeries && want(v.Source, v.Name) {
				changed[v.Name] = v.V
			}
		case want(v.Source, v.Name):
			visit(v)
		}
	})
	if err == nil && scrape.Source != "" {
		flush()
	}
	return err
}
