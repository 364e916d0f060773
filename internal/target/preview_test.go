package target

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/target/install"
)

func TestCommandPreviewNeedsNoInstalledPrograms(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv(install.DirEnv, t.TempDir())
	absent := &plan.Program{Command: []string{"./absent", "{name}", "{others <ip>}"}, Port: 7000}
	cases := map[string]plan.Target{
		"{n2 store 10.77.0.2:7000 [./absent n2 10.77.0.1] []}": {Kind: "exec", Nodes: 2, Program: absent},
		"{n3 store 10.77.0.3 [etcd] []}":                       {Kind: "etcd", Nodes: 3},
	}
	if runtime.GOOS == "linux" {
		cache := plan.Target{Kind: "kvserver", Nodes: 3, Downstream: map[string]string{}}
		cases["{cache cache 10.77.0.5:6379 [/bin/brownout kvserver --config /run/kv.json] []}"] = cache
		if err := CheckInstalled("etcd"); err == nil || !strings.Contains(err.Error(), "brownout target build etcd") {
			t.Errorf("Installed(etcd) = %v", err)
		}
	}
	for want, target := range cases {
		all := PreviewCommands(target, ".")
		if got := fmt.Sprint(all[len(all)-1]); got != want {
			t.Errorf("the last node is %s, want %s", got, want)
		}
	}
	for _, name := range []string{"kvserver", "exec"} {
		if err := CheckInstalled(name); err != nil {
			t.Errorf("Installed(%s) = %v", name, err)
		}
	}
}
