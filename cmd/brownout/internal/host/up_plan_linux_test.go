package host

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/cmd/brownout/internal/execute"
)

func TestUpCommandFlagsOverrideTheScenariosStoreAndNodeCount(t *testing.T) {
	bare := filepath.Join(t.TempDir(), "scenario.yaml")
	if err := os.WriteFile(bare, []byte("version: 1\nname: bare\ntarget: {nodes: 5}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		file string
		opt  execute.RunOptions
		want string
	}{
		{"", execute.RunOptions{}, "3 kvserver"},
		{"", execute.RunOptions{Target: "etcd", Nodes: 1, NodesSet: true}, "1 etcd"},
		{"", execute.RunOptions{Target: "etdc"}, "etcd"},
		{bare, execute.RunOptions{}, "5 kvserver"},
		{bare, execute.RunOptions{Target: "nats"}, "5 nats"},
		{"quickstart", execute.RunOptions{Overrides: []string{"target.nodes=7"}}, "7 kvserver"},
	} {
		p, _, err := LoadClusterPlan(tt.file, UpOptions{RunOptions: tt.opt})
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.Target.Nodes, " ", p.Target.Kind)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%q %+v: got %s, want %s", tt.file, tt.opt, got, tt.want)
		}
	}
}
