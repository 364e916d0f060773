// Package runtest checks the writers of a run's files against the tables in package run.
package runtest

import (
	"regexp"
	"testing"

	"brownout/internal/run"
)

var (
	number = regexp.MustCompile(`\d+`)
	owned  = regexp.MustCompile(`^\w+: `) // begins the meaning of numbers that one kind of target alone has
)

// Names fails a test unless values, all metrics of one source, has exactly the names that [run.Metrics] lists.
func Names(t testing.TB, source string, values map[string]float64) {
	t.Helper()
	written := map[string]bool{run.ReadingsFailed: true} // by the sampler, for every source
	for name := range values {
		if _, ok := run.MetricNamed(source, name); !ok {
			t.Errorf("%s reports %q, which is not in run.Metrics", source, name)
		}
		written[name] = true
		written[number.ReplaceAllString(name, "#")] = true
	}
	for _, m := range run.Metrics {
		if m.Source != source || owned.MatchString(m.Doc) {
			continue
		}
		for _, name := range m.Names() {
			if !written[name] {
				t.Errorf("nothing writes %q of %s, which run.Metrics has", name, source)
			}
		}
	}
}
