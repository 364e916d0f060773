package scrape

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"brownout/internal/run"
)

// These constants limit the series that are recorded for one node over a whole run.
const (
	MaxSeries    = 3000 // required metrics may raise the total to twice this
	maxNameBytes = 500
)

// A Recorder turns the scrapes of one node into samples of bounded size; see [run.PrometheusSource].
type Recorder struct {
	Keep     []string // patterns of the metric names to record; nil records all metrics
	Required []string // metrics that are recorded even if Keep omits them, with a higher series limit

	DroppedSeries int // number of series in the latest scrape that exceeded the limits

	acceptedSeries map[string]bool
	lastValues     map[string]float64 // values of the latest scrape; nil before the first full sample
	lastText       []byte             // the response text that lastValues was parsed from
}

// Sample returns the values to record for one scrape, whose response is text in the Prometheus text format.
func (r *Recorder) Sample(text []byte) (sample map[string]float64, err error) {
	sample, ok := r.parseChangedLines(text)
	if !ok {
		sample, err = r.parseAll(text)
	}
	if err == nil {
		r.lastText = append(r.lastText[:0], text...)
	}
	return sample, err
}

// parseChangedLines parses only the lines that differ from the previous scrape, which for etcd is a tenth of them. ok
// is false unless both scrapes have the same series.
func (r *Recorder) parseChangedLines(text []byte) (sample map[string]float64, ok bool) {
	var changed []byte
	before := r.lastText
	for line := range bytes.Lines(text) {
		was := before
		if end := bytes.IndexByte(before, '\n'); end >= 0 {
			was = before[:end+1]
		}
		before = before[len(was):]
		if bytes.Equal(line, was) {
			continue
		}
		if !bytes.Equal(seriesNameOf(line), seriesNameOf(was)) {
			return nil, false
		}
		changed = append(changed, line...)
	}
	if len(before) > 0 || r.lastValues == nil {
		return nil, false
	}
	sample, lines, err := r.parse(changed)
	if err != nil || len(sample) != lines { // a value is missing if it has become NaN or infinite
		return nil, false
	}
	for name := range sample {
		if _, known := r.lastValues[name]; !known {
			return nil, false
		}
	}
	maps.Copy(r.lastValues, sample)
	sample[run.ScrapeUp] = 1
	return sample, true
}

// seriesNameOf returns the start of a line up to the end of its metric name and labels.
func seriesNameOf(line []byte) []byte {
	line = bytes.TrimSpace(line)
	if end := bytes.LastIndexByte(line, '}'); end >= 0 {
		return line[:end]
	}
	return metricNameOf(line)
}

// parse returns the values of the metrics that r records, and the number of their lines.
func (r *Recorder) parse(text []byte) (values map[string]float64, lines int, err error) {
	metric := ""
	kept := r.Keep == nil
	values, err = Parse(text, func(name []byte) bool {
		if string(name) != metric { // a metric's lines are adjacent
			metric = string(name)
			kept = r.Keep == nil || matchesAnyPattern(r.Keep, metric) || matchesAnyPattern(r.Required, metric)
		}
		if kept {
			lines++
		}
		return kept
	})
	for _, own := range []string{run.ScrapeUp, run.ScrapeHasAllSeries} {
		if x, ok := values[own]; ok {
			values["exported_"+own] = x
			delete(values, own)
		}
	}
	return values, lines, err
}

// parseAll parses the whole text and returns the values to record.
func (r *Recorder) parseAll(text []byte) (map[string]float64, error) {
	now, _, err := r.parse(text)
	if err != nil {
		return nil, err
	}
	if err := r.enforceSeriesLimits(now); err != nil {
		return nil, err
	}
	sample := map[string]float64{run.ScrapeUp: 1}
	common := 0
	for name, x := range now {
		was, known := r.lastValues[name]
		if known {
			common++
		}
		if !known || x != was {
			sample[name] = x
		}
	}
	if r.lastValues == nil || common < len(r.lastValues) { // only a full sample shows that a series has disappeared
		maps.Copy(sample, now)
		sample[run.ScrapeHasAllSeries] = 1
	}
	r.lastValues = now
	return sample, nil
}

// SeriesCount returns the number of series of the latest scrape that were recorded.
func (r *Recorder) SeriesCount() int { return len(r.lastValues) }

// enforceSeriesLimits deletes from now the series that exceed the limits. It accepts or rejects new series by whole
// metric families, starting with the smallest family.
func (r *Recorder) enforceSeriesLimits(now map[string]float64) error {
	if r.acceptedSeries == nil {
		r.acceptedSeries = map[string]bool{}
	}
	added := map[string][]string{}
	for name := range now {
		if !r.acceptedSeries[name] {
			metric, _, _ := strings.Cut(name, "{")
			added[metricFamily(metric)] = append(added[metricFamily(metric)], name)
		}
	}
	r.DroppedSeries = 0
	bySize := func(a, b string) int { return cmp.Or(cmp.Compare(len(added[a]), len(added[b])), cmp.Compare(a, b)) }
	for _, f := range slices.SortedFunc(maps.Keys(added), bySize) {
		required := slices.ContainsFunc(r.Required, func(metric string) bool { return metricFamily(metric) == f })
		limit := MaxSeries
		if required {
			limit *= 2
		}
		fits := len(r.acceptedSeries)+len(added[f]) <= limit &&
			!slices.ContainsFunc(added[f], func(name string) bool { return len(name) > maxNameBytes })
		if required && !fits {
			return fmt.Errorf("%s exceeds the limit of %d series, or of %d bytes for a name with its labels",
				f, limit, maxNameBytes)
		}
		for _, name := range added[f] {
			if fits {
				r.acceptedSeries[name] = true
			} else {
				delete(now, name)
				r.DroppedSeries++
			}
		}
	}
	return nil
}

// metricFamily returns the name of the histogram or summary that a metric may belong to.
func metricFamily(metric string) string {
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if name, ok := strings.CutSuffix(metric, suffix); ok {
			return name
		}
	}
	return metric
}

func matchesAnyPattern(patterns []string, metric string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		whole, _ := path.Match(p, metric) // an invalid pattern matches nothing
		part, _ := path.Match(p, metricFamily(metric))
		return whole || part
	})
}
