package target

import (
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
)

func TestEachNodeGroupGetsItsOwnCommandAndSettings(t *testing.T) {
	proxy := &plan.Program{Command: []string{"sh", "{name}", "{peers <ip>}"}, Port: 80, Client: []string{"redis"}}
	groups, err := NewGroups(plan.Target{
		Kind: "kvserver", Nodes: 3, Config: map[string]string{"log": "bolt"}, Downstream: map[string]string{},
		Groups: []plan.Group{
			{Name: "disk", Count: 2, Serves: true},
			{Name: "proxy", Count: 1, Program: proxy},
			{Name: "volatile", Count: 1, Config: map[string]string{"log": "memory"}, Serves: true},
		},
	}, ".")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{
		"n1":    {`"log": "bolt"`, "10.77.0.4:7000", `"addr": "10.77.0.6:6379"`},
		"n2":    {`"id": "n2"`},
		"n3":    {"/sh n3 10.77.0.3"},
		"n4":    {`"log": "memory"`, `"raft": "10.77.0.4:7000"`, "10.77.0.1:7000"},
		"cache": {`"id": "cache"`},
	}
	for _, n := range cluster.NewNodes("/run", groups) {
		c := n.Target().Command(n)
		text := strings.Join(c.Argv, " ") + string(c.Files["run/kv.json"])
		for _, part := range want[n.Name()] {
			if !strings.Contains(text, part) {
				t.Errorf("%s lacks %s: %s", n.Name(), part, text)
			}
		}
		delete(want, n.Name())
	}
	if len(want) > 0 {
		t.Errorf("missing nodes: %v", want)
	}
}

func TestBrownoutCommandNeedNotBeInPATH(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	p := &plan.Program{Command: []string{"brownout", "kvserver"}, Port: 80, Client: []string{"redis"}}
	target, err := New(plan.Target{Kind: "exec", Program: p}, ".")
	if err != nil {
		t.Fatal(err)
	}
	if argv := target.Command(cluster.NewNode("/run", 0, 1)).Argv; strings.Join(argv, " ") != "brownout kvserver" {
		t.Errorf("the command is %q", argv)
	}
}

func TestStoreGetsItsEnvWithPlaceholdersAndProcs(t *testing.T) {
	env := map[string]string{"GOMAXPROCS": "7", "NODE": "{name}"}
	groups, err := NewGroups(plan.Target{Kind: "kvserver", Nodes: 2, Env: env}, ".")
	if err != nil {
		t.Fatal(err)
	}

	n := cluster.NewNodes("/run", groups)[1]
	if got := strings.Join(groups[0].Env(n), " "); got != "GOMAXPROCS=7 NODE=n2" {
		t.Errorf("the variables are %s", got)
	}
	if config := string(n.Target().Command(n).Files["run/kv.json"]); !strings.Contains(config, `"procs": 7`) {
		t.Errorf("kvserver would replace GOMAXPROCS: %s", config)
	}
}
