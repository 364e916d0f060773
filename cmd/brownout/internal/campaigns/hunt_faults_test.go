package campaigns

import (
	"errors"
	"slices"
	"testing"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/campaign/hunt"
	"brownout/internal/campaign/search"
)

var validSearchLimits = search.Options{Tries: 1, Jobs: 1, ConfirmTimeout: time.Minute}

func TestRandomFaultsIncludeOnlyKindsThatSuitTheScenario(t *testing.T) {
	for _, tt := range []struct {
		set              string
		clock, processes bool
	}{
		{"target.kind=etcd", true, false},
		{"target.kind=redis", false, false},
		{"target.config.reads=lease", false, false},
		{"timeline.faults[0].process.kill.process=brownout", true, true},
	} {
		opt := searchOptions{Options: validSearchLimits}
		opt.RunOptions = execute.RunOptions{DryRun: true, Overrides: []string{tt.set}}
		s, err := newFaultSearch(t.Context(), &console.Output{}, "hunt", "kill-leader", opt)
		if err != nil {
			t.Fatal(err)
		}
		cells := s.newFaultGenerator(1).Cells()
		for family, want := range map[string]bool{"wall clock": tt.clock, "one process": tt.processes, "zeros": true} {
			if got := slices.ContainsFunc(cells, func(c hunt.Cell) bool { return c.Family == family }); got != want {
				t.Errorf("%s: draws %s: %v, want %v", tt.set, family, got, want)
			}
		}
	}
}

func TestHuntLearnsCallsOnlyForAnApplicationOrOnRequest(t *testing.T) {
	httpLoad := []string{
		"target={kind: exec, nodes: 2, port: 80, command: sleep 9}", "expect=[]", "timeline={baseline: 1s}",
		"workload={kind: http, load: {rate: 9/s}, requests: [{name: home, path: /}]}",
	}
	requestFault := []string{"timeline.faults=[{at: 0s, for: 2s, grpc.error: {to: all}}]", "expect=[]"}
	for _, tt := range []struct {
		name        string
		set, filter []string
		calls, rest bool // whether the hunt injects faults into calls, and other faults
	}{
		{"a store", nil, nil, false, true},
		{"an HTTP load", httpLoad, nil, true, true},
		{"a request fault in the timeline", requestFault, nil, true, true},
		{"only gRPC faults", nil, []string{"grpc"}, true, false},
		{"only kills", httpLoad, []string{"process.kill"}, false, true},
	} {
		opt := searchOptions{Options: validSearchLimits, faults: tt.filter}
		opt.RunOptions = execute.RunOptions{DryRun: true, Overrides: tt.set}
		s, err := newFaultSearch(t.Context(), &console.Output{}, "hunt", "kill-leader", opt)
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		calls := s.shouldLearnCalls()
		rest := s.maySelectFault(search.Fault{For: time.Second, Kind: "process.kill", Params: "on: n1, restart: {for}"})
		if calls != tt.calls || rest != tt.rest {
			t.Errorf("%s: faults on calls: %t, other faults: %t", tt.name, calls, rest)
		}
	}
	if validateFaultFilter([]string{"http", "net.delay"}) != nil || validateFaultFilter([]string{"htp"}) == nil {
		t.Error("--fault must accept exactly the names of faults and families")
	}
}

func TestFaultFlagSelectsLinkGraphsThatAreValidScenarios(t *testing.T) {
	leaderless := "target={kind: exec, port: 1, command: sleep 9, client: redis, leaders: none}"
	for _, tt := range []struct {
		nodes  int
		set    []string
		filter []string
		want   int
	}{
		{3, nil, nil, 35},
		{3, []string{leaderless}, []string{"net"}, 15},
		{3, nil, []string{"chain"}, 2},
		{3, nil, []string{"disk"}, 0},
		{4, []string{leaderless}, []string{"net.partition"}, 6},
		{5, nil, []string{"graphs"}, 11},
		{5, nil, []string{"ring", "hub"}, 4},
		{8, nil, []string{"graphs"}, 12},
	} {
		opt := searchOptions{Options: validSearchLimits}
		opt.RunOptions = execute.RunOptions{DryRun: true, Nodes: tt.nodes, Overrides: tt.set}
		opt.faults = tt.filter
		s, err := newFaultSearch(t.Context(), &console.Output{}, "hunt", "hunt", opt)
		if err != nil {
			t.Fatal(err)
		}
		var plans []hunt.Plan
		for _, g := range s.selectGraphs() {
			plans = append(plans, g.Plan(time.Second))
		}
		err = errors.Join(validateFaultFilter(tt.filter), s.validateTimeline(hunt.NewSession(s.Like, plans).Faults))
		if err != nil || len(plans) != tt.want {
			t.Errorf("%d nodes, --fault %q: %d graphs, want %d; %v", tt.nodes, tt.filter, len(plans), tt.want, err)
		}
	}
}
