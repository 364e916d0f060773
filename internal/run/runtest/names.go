// Package runtest has test helpers for code that writes a run's files, such as a check of metric names against the
// tables in package run.
package runtest

import (
	"regexp"
	"testing"

	"brownout/internal/run"
)

var (
	digitsPattern = regexp.MustCompile(`\d+`)
	// targetPrefixPattern matches a prefix such as "etcd: ", which marks the Doc of a target-specific metric.
	targetPrefixPattern = regexp.MustCompile(`^\w+: `)
)

// CheckMetricNames fails the test unless values, which holds all metrics of one source, has exactly the names that
// [run.Metrics] lists for that source. Target-specific metrics may be absent.
func CheckMetricNames(t testing.TB, source string, values map[string]float64) {
	t.Helper()
	written := map[string]bool{run.FailedSamples: true} // the sampler writes this metric for every source
	for name := range values {
		if _, ok := run.LookupMetric(source, name); !ok {
			t.Errorf("%s reports %q, which is not in run.Metrics", source, name)
		}
		written[name] = true
		written[digitsPattern.ReplaceAllString(name, "#")] = true
	}
	for _, m := range run.Metrics {
		if m.Source != source || targetPrefixPattern.MatchString(m.Doc) {
			continue
		}
		for _, name := range m.Names() {
			if !written[name] {
				t.Errorf("nothing writes %q of %s, which run.Metrics has", name, source)
			}
		}
	}
}
