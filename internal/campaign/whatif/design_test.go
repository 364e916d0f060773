package whatif

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/scenarios"
)

const faultFreeTimeline = "timeline: {baseline: 1s}\n"

func designFromYAML(t *testing.T, text string, opt Options) (*plan.Plan, error) {
	t.Helper()
	sc, err := scenarios.Parse([]byte("version: 1\nname: test\n"+text), "test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.Resolve(sc, sc.Seed, "test")
	if err != nil {
		t.Fatal(err)
	}
	return Design(p, opt)
}

func mustDesign(t *testing.T, text string, opt Options) *plan.Plan {
	t.Helper()
	p, err := designFromYAML(t, text, opt)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestSeedDeterminesTheOrderInWhichResourcesAreMeasured(t *testing.T) {
	a, b := mustDesign(t, faultFreeTimeline, Options{}), mustDesign(t, faultFreeTimeline, Options{})
	if !bytes.Equal(plan.Encode(a), plan.Encode(b)) {
		t.Error("one seed gave two plans")
	}
	if other := mustDesign(t, faultFreeTimeline+"seed: 1", Options{}); slices.Equal(a.WhatIf.Order, other.WhatIf.Order) {
		t.Error("two seeds gave one order")
	}
}

// The experiment must measure the scenario's disks, CPUs, resource limits and network links.
func TestExperimentCoversDisksCPUsResourceLimitsAndNetworkLinks(t *testing.T) {
	for _, tt := range []struct{ name, scenario, want string }{
		{"one node", "target: {nodes: 1}", "disk@n1 cpu@n1 network@client"},
		{
			"limits", "target: {nodes: 2, resources: {overrides: {n2: {cpu: 1, disk: {iops: 100}}}}}",
			"disk@n1 cpu@n1 disk@n2* cpu@n2* throttling@n2* disk@all* cpu@all* throttling@all* network@all " +
				"network@client",
		},
		{
			"a cache", "target: {nodes: 1, downstream: {}}\nnetwork: lan",
			"disk@n1 cpu@n1 disk@cache cpu@cache downstream@cache* network@client*",
		},
		{
			"regions", "network: {regions: {a: [n1, n2], b: n3}, delays: [{between: [a, b], delay: 9ms}]}",
			"disk@n1 cpu@n1 disk@n2 cpu@n2 disk@n3 cpu@n3 disk@all cpu@all network@all* network@a,b* network@client",
		},
	} {
		var got []string // A * marks a resource whose emulated delay or limit the experiment removes.
		for _, r := range mustDesign(t, faultFreeTimeline+tt.scenario, Options{}).WhatIf.Resources {
			got = append(got, r.Culprit+"@"+r.Node+strings.Repeat("*", min(len(r.Lift), 1)))
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s:\n got %v\nwant %s", tt.name, got, tt.want)
		}
	}
}

func TestExperimentKeepsDelaysActiveThroughoutButDropsProcessKills(t *testing.T) {
	const scenario = `
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 3s, net.delay: {from: n1, to: n2, add: 1ms}}
    - {at: 4s, for: 9s, disk.delay: {on: leader, add: 1ms}}
    - {at: 6s, for: 5s, lock.hold: {on: leader, add: 1ms}}
    - {at: 0s, for: 20s, process.kill: {on: n3}}`
	for during, want := range map[string]string{"": "f2 f3", "f1": "f1", "net.delay": "f1", "baseline": ""} {
		p := mustDesign(t, scenario, Options{During: during})
		w, ids := p.WhatIf, []string{}
		for _, f := range p.Faults {
			if ids = append(ids, f.ID); f.Start >= w.Start || f.End <= w.Start+time.Duration(len(w.Slices()))*w.Slice {
				t.Errorf("%q: %s lasts only from %v to %v", during, f.ID, f.Start, f.End)
			}
		}
		if strings.Join(ids, " ") != want || !strings.Contains(w.Notes[len(w.Notes)-1], "f4 process.kill") {
			t.Errorf("%q: held %v, want %s; notes %q", during, ids, want, w.Notes)
		}
	}
	if _, err := designFromYAML(t, scenario, Options{During: "f4"}); err == nil ||
		!strings.Contains(err.Error(), "f1, f2, f3") {
		t.Errorf("a kill cannot be held: %v", err)
	}
}

func TestDefaultMetricDependsOnWorkloadAndUnusableMetricsAreRejected(t *testing.T) {
	const reads = "{kind: http, requests: [{name: list, path: /, weight: 9}"
	const app = "]}\ntarget: {kind: exec, command: ./app, port: 8080}"
	for _, tt := range []struct{ workload, metric, want string }{
		{"{}", "", "p50(put)"},
		{"{mix: {get: 70%, cas: 20%, put: 10%}}", "", "p50(cas)"},
		{reads + app, "", "p50"},
		{reads + ", {name: add-item, method: PUT, path: /}" + app, "", "p50(add-item)"},
		{"{load: closed}", "", "throughput"},
		{"{}", "P99(get)", "p99(get)"},
		{"{}", "throughput", "workload.load=closed"},
		{"{}", "errors", "not the time of a request"},
		{"{}", "p50 in baseline", "p50"},
		{"{}", "p50 in recovery", "one steady state"},
		{"{}", "trimmed_mean(put) of shard 0", "trimmed_mean(put) of shard 0"},
		{"{}", "p50(cas)", "has no cas"},
	} {
		p, err := designFromYAML(t, faultFreeTimeline+"workload: "+tt.workload, Options{Metric: tt.metric})
		if (err == nil && p.WhatIf.Metric != tt.want) || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s, %q: want %s; error %v", tt.workload, tt.metric, tt.want, err)
		}
	}
}
