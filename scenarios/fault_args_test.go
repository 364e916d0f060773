package scenarios

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

func TestParseFaultValidatesCommandLineArguments(t *testing.T) {
	for _, tt := range []struct {
		name   string
		kind   string
		args   []string
		length time.Duration
		err    string
	}{
		{"no duration", "net.delay", []string{"from=leader", "to=followers", "add=5ms"}, 0, ""},
		{"explicit duration", "disk.delay", []string{"on=n2", "op=fsync", "add=20ms", "for=30s"}, 30 * time.Second, ""},
		{"intensity profile", "net.partition", []string{"split=n1 | n2,n3", "profile.flap=2s", "profile.duty=20%"}, 0, ""},
		{"unknown profile field", "net.partition", []string{"split=n1 | n2,n3", "profile.flip=2s"}, 0, "flap"},
		{"partition into two groups", "net.partition", []string{"split=n1 | n2,n3"}, 0, ""},
		{"several nodes", "cpu.quota", []string{"on=n1,n2", "percent=20%"}, 0, ""},
		{"fault that ends by itself", "gc.pause", []string{"on=leader", "length=200ms"}, 0, ""},
		{"kill without a restart time", "process.kill", []string{"on=leader"}, 0, ""},
		{"an unknown kind", "net.dealy", []string{"from=leader"}, 0, `unknown fault "net.dealy" — did you mean "net.delay"?`},
		{"unknown parameter", "net.delay", []string{"from=leader", "to=followers", "ad=5ms"}, 0, `"add"`},
		{"missing parameter", "net.delay", []string{"from=leader", "to=followers"}, 0, "add"},
		{"a missing length", "process.pause", []string{"on=leader", "every=4s"}, 0, "process.pause has no length — write length=20ms (an example value)"},
		{"a pause with only a duration", "process.pause", []string{"on=leader", "for=4s"}, 4 * time.Second, ""},
		{"missing node selector", "disk.delay", []string{"add=5ms"}, 0, "disk.delay requires on — write on=leader"},
		{"partition without any selector", "net.partition", nil, 0, `write split="minority | majority", or from=leader, to=followers`},
		{"step profile without an interval", "disk.delay", []string{"on=n2", "add=5ms", "profile.step=5"}, 0, "write profile.step=5 profile.every=2s"},
		{"no unit", "net.delay", []string{"from=leader", "to=followers", "add=5"}, 0, "5"},
		{"unknown node", "disk.delay", []string{"on=n7", "add=5ms"}, 0, "n7"},
		{"a shard's leader", "disk.delay", []string{"on=leader of shard 1", "add=5ms"}, 0, ""},
		{"a key's leader", "net.delay", []string{"from=leader of key k7", "to=followers of key k7", "add=5ms"}, 0, ""},
		{"no such shard", "disk.delay", []string{"on=leader of shard 2", "add=5ms"}, 0, "there is no shard 2: the cluster has 2 shards — shard 0 to shard 1"},
		{"shard qualifier on a selector that is not a role", "disk.delay", []string{"on=minority of shard 1", "add=5ms"}, 0, "minority of shard 1"},
		{"qualifier that is neither a shard nor a key", "disk.delay", []string{"on=leader of kings", "add=5ms"}, 0, "neither a shard nor a key"},
		{"pause of the cache", "process.pause", []string{"on=cache", "length=1s"}, 0, ""},
		{"delay from the leader to the cache", "net.delay", []string{"from=leader", "to=cache", "add=5ms"}, 0, ""},
		{"delay from the cache to itself", "net.delay", []string{"from=cache", "to=cache", "add=5ms"}, 0, "no link from cache to cache"},
		{
			"selected downstream node does not exist", "process.pause",
			[]string{"on=cache", "length=1s"},
			0,
			"there is no cache in this cluster — add one with target.downstream",
		},
		{"start time is not allowed", "disk.delay", []string{"on=n2", "add=5ms", "at=3s"}, 0, "injects the fault immediately"},
		{"profile without a field name", "disk.delay", []string{"on=n2", "add=5ms", "profile=2s"}, 0, "profile.flap=2s"},
		{"argument without a value", "disk.delay", []string{"on"}, 0, "NAME=VALUE"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, err := ParseFault(tt.kind, tt.args, 3, 2, strings.Contains(tt.name, "cache"))
			switch {
			case tt.err != "":
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("ParseFault(%s %v) = %+v, %v; want an error with %q", tt.kind, tt.args, f, err, tt.err)
				}
			case err != nil || f.Kind != tt.kind || f.End-f.Start != tt.length:
				t.Errorf("ParseFault(%s %v) = %+v, %v; want length %v", tt.kind, tt.args, f, err, tt.length)
			}
		})
	}
}

// TestCommandLineFaultErrorsDoNotUseYAMLSyntax checks that no error for a command-line fault shows a field in YAML
// syntax.
func TestCommandLineFaultErrorsDoNotUseYAMLSyntax(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for i, k := range plan.Kinds {
		names := append([]string{"on", "from", "to", "for", "every", "split", "profile"}, paramNames(k)...)
		yamlField := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `):( |$)`)
		for j, words := range [][]string{
			nil,
			{"on=leader"},
			{"from=leader"},
			{"from=leader", "to=followers"},
			{"on=leader", "for=4s"},
			{"on=leader", "from=n1"},
			{"on=n9"},
			{"every=1s"},
			{"on=leader", "every=1s", "for=500ms"},
			{"split=n1"},
			{"on=leader", "profile.step=5"},
			{"plane=client", "from=client", "to=client"},
		} {
			// Each kind gets a sixth of the mistakes, and its neighbours in the family get the others.
			if (i+j)%6 != 0 && !*tryAllMistakes {
				continue
			}
			_, err := ParseFault(k.Name, words, 3, 1, false)
			if err == nil {
				continue
			}
			if field := yamlField.FindString(strings.ReplaceAll(err.Error(), "fault "+k.Name+": ", "")); field != "" {
				t.Errorf("fault add %s %q: %v\nhas %q in the form of a file", k.Name, words, err, field)
			}
		}
	}
}

func paramNames(k plan.Kind) (names []string) {
	for _, p := range k.Params {
		names = append(names, p.Name)
	}
	return names
}
