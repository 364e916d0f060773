package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
)

// groupedScenario is a valid scenario with three node groups: a primary, two standbys and a connection pool.
const groupedScenario = `version: 1
name: pooled
target:
  kind: exec
  groups:
    primary: {nodes: 1, init: "initdb -D {data} && echo ${X} >> {data}/x"}
    standby: {nodes: 2, after: primary, env: {B: b}, ready: {log: "accept"}}
    pool:    {after: [primary, standby], replica: false, port: 6432, command: "pgbouncer {primary.ip}", init: []}
  port: 5432
  leader: primary
  client: ./client
  command: postgres -D {data}
  init: pg_basebackup
  env: {A: a}
  ready: {command: pg_isready, timeout: 3s}
  start_timeout: 2m
  setup: [{on: primary, command: "psql -c 'create table t (i int)'"}, "echo ${X}"]
workload: {endpoints: pool}
timeline:
  faults:
    - {at: 0s, for: 1s, net.delay: {from: pool, to: follower of standby, add: 1ms}}
    - {at: 0s, for: 1s, process.pause: {on: n4, length: 20ms}}
`

func TestNodeGroupsInheritAndOverrideTargetFields(t *testing.T) {
	s, _, err := parse([]byte(groupedScenario), "s.yaml",
		[]string{"target.groups.standby.nodes=3", "target.groups.pool.env.A=c"})
	if err != nil {
		t.Fatal(err)
	}
	base := plan.Program{
		Command: []string{"postgres", "-D", "{data}"}, Port: 5432, Client: []string{"./client"},
		Env: map[string]string{"A": "a"}, Init: []string{"pg_basebackup"}, Leader: plan.Question{Node: "primary"},
		Ready: plan.Question{Command: []string{"pg_isready"}, Timeout: 3 * time.Second},
	}
	primary, standby, pool := base, base, base
	primary.Init = []string{"/bin/sh", "-ec", "initdb -D {data} && echo ${X} >> {data}/x"}
	standby.Env, standby.Ready = map[string]string{"A": "a", "B": "b"}, plan.Question{Log: "accept"}
	pool.Command, pool.Init, pool.Port = []string{"pgbouncer", "{primary.ip}"}, nil, 6432
	pool.Env = map[string]string{"A": "c"}
	want := plan.Target{
		Kind: "exec", Nodes: 4, Program: &base, StartTimeout: 2 * time.Minute,
		Groups: []plan.Group{
			{Name: "primary", Count: 1, Serves: true, Program: &primary},
			{Name: "standby", Count: 3, Serves: true, Program: &standby, After: []plan.After{{Group: "primary"}}},
			{Name: "pool", Count: 1, Program: &pool, After: []plan.After{{Group: "primary"}, {Group: "standby"}}},
		},
		Setup: []plan.Step{
			{On: "primary", Command: []string{"psql", "-c", "create table t (i int)"}},
			{Command: []string{"/bin/sh", "-ec", "echo ${X}"}},
		},
	}
	if diff := cmp.Diff(want, s.Target.toPlan()); diff != "" {
		t.Error(diff)
	}
}

func TestErrorInANodeGroupIsReportedOnceWithItsLineNumber(t *testing.T) {
	for _, tt := range []struct{ old, new, want string }{
		{"after: primary", "after: primry", `s.yaml:7:32  there is no group "primry" — did you mean "primary"?`},
		{"{nodes: 1,", "{after: standby,", "s.yaml:6:22  after forms a cycle: primary → standby → primary"},
		{"{primary.ip}", "{primry.ip}", "s.yaml:8:79  unknown placeholder {primry.ip}"},
		{"postgres -D {data}", "postgres {dat}", "s.yaml:12:12  unknown placeholder {dat}"},
		{"leader: primary", "leader: nobody", `s.yaml:10:11  "nobody" is neither a node nor a group`},
		{"leader: primary", "leader: n4", "s.yaml:10:11  n4 is not a replica"},
		{"on: primary", "on: replica", `s.yaml:17:16  unknown selector "replica"`},
		{"on: n4", "on: n5", "there is no n5: the cluster has 4 nodes"},
		{`"accept"`, `"("`, "s.yaml:7:67  error parsing regexp"},
		{"port: 6432", "port: 0", "s.yaml:18:23  pool has no client port"},
		{"  port: 5432", "  nodes: 2\n  port: 0", "port 0 is out of range"},
		{"nodes: 2,", "nodes: 24,", "the groups have 26 nodes"},
		{"nodes: 2,", "nodes: 2, disk: plain,", "set target.disk"},
		{"nodes: 2,", "nodes: 2, client: redis,", "replicas differ in client"},
		{"  client: ./client\n", "", "has no client protocol"},
		{"endpoints: pool", "endpoints: pol", `did you mean "pool"?`},
	} {
		_, err := Parse([]byte(strings.Replace(groupedScenario, tt.old, tt.new, 1)), "s.yaml")
		if errs, _ := err.(Errors); len(errs) != 1 || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v\nwant only %s", tt.new, err, tt.want)
		}
	}
}

func TestNodeGroupsCanOverrideBuiltInTarget(t *testing.T) {
	s, err := Parse([]byte(`version: 1
name: mixed
target:
  config: {log: bolt}
  groups:
    durable:  {nodes: 2}
    volatile: {config: {log: memory}}
    proxy:    {replica: false, command: ./proxy, port: 80}
    sessions: {replica: false, kind: redis}
timeline: {baseline: 1s}
`), "s.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range s.Target.Groups {
		of := s.Target.toPlan().Of(g)
		got = append(got, of.Kind+" "+of.Config["log"])
	}
	if diff := cmp.Diff([]string{"kvserver bolt", "kvserver memory", "exec ", "redis "}, got); diff != "" {
		t.Error(diff)
	}
}
