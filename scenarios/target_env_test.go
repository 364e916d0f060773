package scenarios

import (
	"maps"
	"strings"
	"testing"

	"brownout/internal/target"
)

func TestEveryBuiltInStoreAcceptsEnv(t *testing.T) {
	for _, name := range target.Names() {
		if !isBuiltInStore(name) {
			continue
		}
		_, p := loadPlan(t, "target: {kind: "+name+", env: {GOGC: off}}", "target.env.NODE=x{name}")
		want := map[string]string{"GOGC": "off", "NODE": "x{name}"}
		if !maps.Equal(p.Target.Env, want) || p.Target.Program != nil {
			t.Errorf("%s: %+v", name, p.Target)
		}
	}
}

func TestOnlyGroupsOfTheSameStoreInheritEnv(t *testing.T) {
	_, p := loadPlan(t, `target:
  env: {A: 1, B: 1}
  downstream: {}
  groups:
    same: {nodes: 2}
    own: {env: {B: 2}}
    other: {kind: redis, replica: false, env: {C: 3}}
    proxy: {command: proxy, port: 80, replica: false}`)
	want := map[string]map[string]string{"same": {"A": "1", "B": "1"}, "own": {"A": "1", "B": "2"}, "other": {"C": "3"}}
	for _, g := range p.Target.NodeGroups() {
		if got := p.Target.Of(g).Env; !maps.Equal(got, want[g.Name]) {
			t.Errorf("group %s has %v, want %v", g.Name, got, want[g.Name])
		}
	}
}

func TestInvalidEnvOfAStoreIsRefusedAtItsLine(t *testing.T) {
	for fields, want := range map[string]string{
		"env: {A: 'x{nmae}'}":                      "unknown placeholder",
		"env: {A=B: c}":                            "contain =",
		"env: {PATH: /opt}":                        "its own PATH",
		"env: {GOMAXPROCS: many}":                  "many",
		"env: {GOMAXPROCS: 2}, config: {procs: 1}": "config.procs",
		"groups: {a: {env: {PATH: /opt}}}":         "its own PATH",
	} {
		_, err := Parse([]byte("version: 1\nname: a\ntimeline: {baseline: 2s}\ntarget: {"+fields+"}"), "a.yaml")
		if err == nil || !strings.HasPrefix(err.Error(), "a.yaml:4:") || !strings.Contains(err.(Errors)[0].Msg, want) {
			t.Errorf("%s: %v, want %q", fields, err, want)
		}
	}
}
