package scenarios

import (
	"fmt"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/target"
)

// targetSpec is what runs on the nodes. What its settings are depends on its kind, which may
// stand below them: so that is looked up first.
func targetSpec(t *Target) *spec {
	store := func(name, value string) {
		if t.Config == nil {
			t.Config = map[string]string{}
		}
		t.Config[name] = value
	}
	through := func(name, value string) { t.Downstream[name] = value }
	config := &spec{doc: "settings of the target", fields: anySettings(configOf, store)}
	downstream := &spec{
		doc:    "a cache beside the nodes that the leader writes through to, after applying and before it answers; {} has one with all defaults",
		begin:  func(*node) { t.Downstream = map[string]string{} },
		fields: anySettings(cacheOf, through),
	}
	sp := &spec{doc: "what runs on the nodes", fields: []field{
		{"kind", false, targetKindSpec(&t.Kind)},
		{"nodes", false, integer("how many nodes", "3", 1, maxNodes, func(v int64) error {
			if v < 1 || v > maxNodes {
				return fmt.Errorf("%d nodes; a cluster has 1 to %d", v, maxNodes)
			}
			t.Nodes = int(v)
			return nil
		})},
		{"config", false, config},
		{"downstream", false, downstream},
		{"disk", false, text("what the nodes' data lie on: slowfs, brownout's file system, which most faults of disks need; or plain, the host's as it is, which is faster; by default what the target and the faults need", diskSlowFS, &t.Disk, diskSlowFS, diskPlain)},
	}}
	sp.fields = append(sp.fields, programFields(t)...)
	sp.begin = func(n *node) {
		name := target.Default
		if e := n.entry("kind"); e != nil {
			name = e.value.text
		}
		if k, ok := target.Named(name); ok {
			config.doc, config.fields = "settings of "+k.Name, settingFields(k.Settings, store)
			if k.Cache != nil {
				downstream.fields = settingFields(k.Cache, through)
			}
		}
	}
	return sp
}

func targetKindSpec(v *string) *spec {
	sp := text("what runs on the nodes: "+strings.Join(target.Names(), ", "), target.Default, v)
	sp.leaf.set = func(t string) error { *v = t; return validateTarget(t) }
	return sp
}

// validateTarget says what is wrong with a target's kind.
func validateTarget(kind string) error {
	if _, ok := target.Named(kind); ok {
		return nil
	}
	hint := nearest.Hint(strings.ToLower(kind), target.Names())
	if hint == "" {
		hint = "there are " + strings.Join(target.Names(), ", ") + "; exec runs any program"
	}
	return &hinted{fmt.Sprintf("unknown target %q", kind), hint}
}
