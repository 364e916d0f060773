package scenarios

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	httpClient  = `client: {http: {get: "/{key}", put: "/{key}"}}`
	fixedLeader = httpClient + ", leader: n1"
	staleReads  = "guarantees: {consistency: stale_reads}"
)

// ownStore returns a scenario whose target, in the first line, has further fields.
func ownStore(targetFields, rest string) string {
	return "target: {kind: exec, command: ./store, port: 7000, " + targetFields + "}\n" + rest
}

func mustLoadText(t *testing.T, text string, set ...string) *Scenario {
	t.Helper()
	s, source, err := LoadText([]byte(text), "s.yaml", set)
	if err != nil {
		t.Fatalf("%s\n%v", text, err)
	}

	stored, err := Parse(source, "stored.yaml")
	if err != nil || fmt.Sprint(stored.Target.toPlan().Layout()) != fmt.Sprint(s.Target.toPlan().Layout()) {
		t.Fatalf("the stored source has another cluster: %v\n%s", err, source)
	}
	return s
}

func TestAnotherStoresNodeCountDoesNotMultiplyGroups(t *testing.T) {
	for _, tt := range []struct{ fields, override, want string }{
		{"groups: {first: {}, rest: {nodes: 2}}", "seed=1", "[1 2]"},
		{"groups: {first: {nodes: 1}, rest: {nodes: 4}}", "seed=1", "[1 4]"},
		{"groups: {store: {}, proxy: {replica: false}}", "seed=1", "[3 1]"},
		{"groups: {store: {nodes: 5}}", "seed=1", "[5]"},
		{"nodes: 2, groups: {first: {}, rest: {}}", "seed=1", "[2 2]"},
		{"groups: {first: {}, rest: {}}", "target.nodes=2", "[2 2]"},
	} {
		s := mustLoadText(t, ownStore(fixedLeader+", "+tt.fields, "extends: demo"), tt.override)

		var sizes []int
		for _, group := range s.Target.Groups {
			sizes = append(sizes, group.Count)
		}
		if got := fmt.Sprint(sizes); got != tt.want {
			t.Errorf("%s with %s: the groups have %s nodes, want %s", tt.fields, tt.override, got, tt.want)
		}
	}
}

func TestOnlyAnInheritedLinearizableYieldsToStaleReads(t *testing.T) {
	const minute = "extends: raft-minute"
	for _, tt := range []struct {
		fields, rest, override string
		want                   int
	}{
		{staleReads, minute, "seed=1", 1},
		{"groups: {store: {nodes: 3, " + staleReads + "}}", minute, "seed=1", 1},
		{"nodes: 3", minute, "target.guarantees.consistency=stale_reads", 1},
		{staleReads, "", "timeline=demo", 1},
		{"guarantees: {consistency: linearizable}", minute, "seed=1", 2},
		{staleReads, minute + "\nexpect: [linearizable, errors < 1%]", "seed=1", 2},
		{staleReads, minute, "expect=[linearizable, errors < 1%]", 2},
	} {
		s := mustLoadText(t, ownStore(fixedLeader+", "+tt.fields, tt.rest), tt.override)
		isModifier := func(e Expectation) bool { return e.Text == "within guarantees" }
		if len(slices.DeleteFunc(s.Expect, isModifier)) != tt.want {
			t.Errorf("%+v: got %v", tt, s.Expect)
		}
	}
}

func TestABuiltInChangeOfTheRateYieldsToAClosedLoop(t *testing.T) {
	for load, want := range map[string]int{"closed": 0, "{closed: true}": 0, "{rate: 50/s}": 2} {
		s := mustLoadText(t, ownStore(fixedLeader, "extends: raft-minute\nworkload: {load: "+load+"}"))
		if got := len(s.Timeline.Load); got != want {
			t.Errorf("%s: %d load entries, want %d", load, got, want)
		}
	}
}

func TestABuiltInTimelineReplacesTheFilesOwn(t *testing.T) {
	text := ownStore(fixedLeader+", nodes: 5", `extends: raft-minute
name: mine
workload: {load: {rate: 40/s}}
expect: [errors during f14 < 1%]
`)
	s := mustLoadText(t, text, "timeline=demo", "timeline.recovery=9s")

	timeline := s.Timeline
	got := fmt.Sprint(s.Name, " ", s.Target.Nodes, s.Workload.Load.Rate, s.Workload.Value, len(s.Expect),
		len(timeline.Faults), len(timeline.Load), timeline.NeedsFailover, timeline.Recovery)
	if want := "mine 5 40 1024 2 5 0 false 9s"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLeaderIsFoundByWritesOnlyIfTheScenarioNeedsOne(t *testing.T) {
	const head = "version: 1\nname: s\n"
	const byName = "timeline={faults: [{at: 0s, for: 1s, net.partition: {isolate: n1}}]}"
	for _, tt := range []struct {
		fields, rest, override string
		want                   string // the number of leaders, and the endpoints
	}{
		{httpClient, "extends: raft-minute", "seed=1", "one leader"},
		{"client: ./client", "extends: raft-minute", "seed=1", "one leader"},
		{httpClient, "", "timeline=demo", "one leader"},
		{httpClient, "extends: raft-minute", byName, "one leader"},
		{httpClient, head, byName, "none any"},
		{httpClient + ", leaders: one", head, byName, "one leader"},
	} {
		s := mustLoadText(t, ownStore(tt.fields, tt.rest), tt.override)
		if got := fmt.Sprint(s.Target.toPlan().Layout()[0].Leaders, " ", s.Workload.Endpoints); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}

func TestOneCauseGivesOneErrorInTheUsersFile(t *testing.T) {
	const s3 = "client: {s3: {bucket: brownout}}"
	const ownFaults = `version: 1
name: s
timeline:
  faults:
    - {at: 0s, for: 1s, net.partition: {isolate: leader}}
    - {at: 2s, for: 1s, net.partition: {isolate: one follower}}`

	for _, tt := range []struct{ fields, rest, want string }{
		{s3, "extends: raft-minute", "s.yaml:1: raft-minute selects the leader, but"},
		{httpClient + ", leaders: none", "extends: demo", `leader: {log: "became leader"}`},
		{fixedLeader + ", nodes: 1", "extends: raft-minute", "s.yaml:2: raft-minute does not fit this scenario: "},
		{httpClient + ", leader: {lgo: x}", "extends: raft-minute", `s.yaml:1: unknown field "lgo"`},
		{"client: ./client", "extends: demo\nworkload: {kind: queue}", "demo selects the leader, but"},
		{s3, ownFaults, "s.yaml:6: leader: brownout cannot determine"},
		{httpClient + ", workdir: data", "extends: raft-minute", `write workdir: "{data}"`},
		{httpClient + ", leader: {term: term}", "extends: raft-minute", "add http, command or log"},
	} {
		_, err := Parse([]byte(ownStore(tt.fields, tt.rest)), "s.yaml")
		errs, _ := errors.AsType[Errors](err)
		if len(errs) != 1 || !strings.Contains(errs[0].OneLine(), tt.want) {
			t.Errorf("%s: got %v\nwant one error with %q", tt.fields, err, tt.want)
		}
	}
}
