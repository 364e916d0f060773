package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestUpCommandFlagsOverrideTheScenariosStoreAndNodeCount(t *testing.T) {
	_, bare := writeScenario(t, "version: 1\nname: bare\ntarget: {nodes: 5}\n")
	for _, tt := range []struct {
		file string
		opt  runOptions
		want string
	}{
		{"", runOptions{}, "3 kvserver"},
		{"", runOptions{target: "etcd", nodes: 1, nodesSet: true}, "1 etcd"},
		{"", runOptions{target: "etdc"}, "etcd"},
		{bare, runOptions{}, "5 kvserver"},
		{bare, runOptions{target: "nats"}, "5 nats"},
		{"quickstart", runOptions{overrides: []string{"target.nodes=7"}}, "7 kvserver"},
	} {
		p, _, err := loadClusterPlan(tt.file, upOptions{runOptions: tt.opt})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.Target.Nodes, " ", p.Target.Kind)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%q %+v: got %s, want %s", tt.file, tt.opt, got, tt.want)
		}
	}
}
