package scenarios

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

func loadPlan(t *testing.T, fields string, set ...string) (*Scenario, *plan.Plan) {
	t.Helper()
	if !strings.Contains(fields, "timeline:") {
		fields += "\ntimeline: {baseline: 2s}"
	}
	s, _, err := LoadText([]byte("version: 1\nname: old\n"+fields), "old.yaml", set)
	if err != nil {
		t.Fatalf("%s: %v", fields, err)
	}

	s.Hash = "the same for every text"
	p, err := resolve(s, 0, "", describeNoOps)
	if err != nil {
		t.Fatalf("%s: %v", fields, err)
	}
	return s, p
}

func TestUnusedFieldGetsAWarningWithItsLine(t *testing.T) {
	const fault = "timeline: {faults: [{at: 0s, for: 5s, "
	const exec = "target: {kind: exec, command: db, port: 80, client: redis, "
	for fields, want := range map[string][]string{
		"workload: {backoff: 1s}":             {"workload.backoff"},
		"workload: {backoff: 1s, retries: 0}": nil,
		"workload: {backoff: 1s, retries: 1}": nil,
		"workload: {load: {jitter: 5%, retry_budget: 5%}}": {
			"workload.load.jitter", "workload.load.retry_budget",
		},
		"workload: {command: bench, backoff: 1s}":                        {"workload.backoff"},
		"workload: {command: bench, timeout: 2s}":                        nil,
		"workload: {command: b, kind: watch, watchers: 2}":               {"workload.kind", "workload.watchers"},
		"workload: {kind: txn, value: 1KiB}\ntarget: {kind: etcd}":       {"workload.value"},
		"workload: {kind: lease, compression: 3x}\ntarget: {kind: etcd}": {"workload.compression"},
		exec + "ready: {tcp: 80, field: ok}}":                            {"target.ready.field"},
		exec + "groups: {a: {ready: {log: up, field: ok}}}}":             {"target.groups.a.ready.field"},
		"target: {kind: redis, config: {wait_timeout: 1s}}":              {"target.config.wait_timeout"},
		"target: {kind: zookeeper, config: {garbage_kept: 1MiB}}":        {"target.config.garbage_kept"},
		fault + "net.loss: {from: n1, every: 5, burst: 3}}]}":            {"timeline.faults[0].net.loss.burst"},
		fault + "disk.delay: {on: n1, add: 5ms, unit: ms}}]}":            {"timeline.faults[0].disk.delay.unit"},
		"timeline: {baseline: 2s, time_limit: 1m}":                       {"timeline.time_limit"},
	} {
		s, p := loadPlan(t, fields)
		var got []string
		for _, w := range s.Warnings {
			got = append(got, w.Path)
		}
		if !slices.Equal(got, want) || len(p.Warnings) != len(want) {
			t.Errorf("%s: warnings of %v, and %q in the plan; want %v", fields, got, p.Warnings, want)
		}
		for _, w := range p.Warnings {
			if !strings.HasPrefix(w, "old.yaml:3: ") {
				t.Errorf("%s: %q lacks the line", fields, w)
			}
		}
	}
}

func TestUnusedFieldDoesNotReachThePlan(t *testing.T) {
	const delay = "timeline: {faults: [{at: 0s, for: 5s, net.delay: {from: leader, add: 5ms"
	for with, without := range map[string]string{
		"workload: {command: b, kind: txn, endpoints: n9, load: closed, retries: 2}": "workload: {command: b}",
		delay + ", corr: 30%, dist: normal}}]}":                                      delay + "}}]}",
		"checks: [{command: 'true', timeout: 0s}]":                                   "checks: [{command: 'true'}]",
	} {
		_, a := loadPlan(t, with)
		_, b := loadPlan(t, without)
		got, _ := json.Marshal(a) // A plan is plain data.
		want, _ := json.Marshal(b)
		if string(got) != string(want) {
			t.Errorf("%s gives\n%s\nwant\n%s", with, got, want)
		}
	}
}

func TestUnusedFieldHidesNoError(t *testing.T) {
	_, err := Parse([]byte("version: 1\nname: old\ntimeline: {baseline: 2s}\nworkload: {backoff: 2m}"), "old.yaml")
	if err == nil || !strings.Contains(err.Error(), "out of range") || strings.Contains(err.Error(), "no effect") {
		t.Errorf("got %v, want only the range", err)
	}
}

func TestUnusedFieldOfAScenarioInGoGetsAWarning(t *testing.T) {
	s := &Scenario{Name: "old", Workload: Workload{Backoff: time.Second}, Timeline: Timeline{Baseline: time.Second}}
	p, err := ResolveBrief(s, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	if len(p.Warnings) != 1 || !strings.HasPrefix(p.Warnings[0], "workload.backoff: ") {
		t.Errorf("warnings: %q", p.Warnings)
	}
}
