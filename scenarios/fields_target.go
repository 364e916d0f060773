package scenarios

import (
	"fmt"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/scenarios/internal/yamldoc"
)

// targetSpec returns the spec that decodes a scenario's target field into t. The valid settings depend on the target's
// kind, which may come later in the file, so the spec looks up the kind before it decodes the fields.
func targetSpec(t *Target) *spec {
	store := func(name, value string) {
		if t.Config == nil {
			t.Config = map[string]string{}
		}
		t.Config[name] = value
	}
	storeCache := func(name, value string) { t.Downstream[name] = value }
	config := &spec{doc: "settings of the target", fields: allTargetSettings(configSettings, store)}
	downstream := &spec{
		doc:          "cache that the leader writes through to before it responds; {} uses the defaults",
		beforeDecode: func(*yamldoc.Node) { t.Downstream = map[string]string{} },
		fields:       allTargetSettings(cacheSettings, storeCache),
	}
	sp := &spec{doc: "system under test", fields: []field{
		{"kind", false, targetKindSpec(&t.Kind)},
		{"nodes", false, intSpec("number of nodes (default 3)", "3",
			"%d nodes", 1, maxNodes, func(v int) { t.Nodes = v })},
		{"config", false, config},
		{"downstream", false, downstream},
		{"disk", false, textSpec("file system of the data: slowfs, which most disk faults need, or plain, the host's, "+
			"which is faster (default: chosen by target and faults)", diskSlowFS, &t.Disk, diskSlowFS, diskPlain)},
		{"resources", false, resourcesSpec(&t.Resources)},
		{"placement", false, textSpec("auto gives the testbed and each node CPUs of their own if the host has enough; "+
			"off lets them share all CPUs", plan.PlacementAuto, &t.Placement, plan.PlacementAuto, plan.PlacementOff)},
	}}
	sp.fields = append(sp.fields, programFields(t)...)
	sp.fields = append(sp.fields,
		field{"metrics", false, metricsSpec("Prometheus endpoint to scrape on each replica", &t.Metrics)},
		field{"auth", false, authSpec(&t.Auth)},
		field{"tls", false, tlsSpec(&t.TLS)},
		field{"restart", false, restartSpec("restart policy for a node that exits by itself (default: never, or the "+
			"compose file's). An exit without a fault on the node still fails the run", &t.Restart)},
		field{"shards", false, shardsSpec(&t.Slots)},
		field{"groups", false, groupsSpec()},
		field{"actions", false, targetActionsSpec(t)},
		field{"setup", false, setupSpec(&t.Setup)},
		field{"start_timeout", false, timeoutSpec("timeout for init, readiness and setup "+
			"(default 30s, plus 2s for each node above nine)", &t.StartTimeout)},
	)
	sp.fields = append(sp.fields, composeFields(t)...)
	sp.beforeDecode = func(n *yamldoc.Node) {
		sp.afterDecode = func() (string, error) { return t.readGroups(n) }
		name := target.DefaultKind
		if e := n.Entry("kind"); e != nil {
			name = strings.ToLower(e.Value.Text)
		}
		if k, ok := target.LookupKind(name); ok {
			rejectProgramFields(sp, n, k.Name)
			config.doc = "settings of " + k.Name
			config.fields = settingFields(k.Settings, store)
			if k.CacheSettings != nil {
				downstream.fields = settingFields(k.CacheSettings, storeCache)
			}
		}
	}
	return sp
}

// targetKindSpec returns a spec that decodes the name of a target kind, such as etcd, and rejects unknown names.
func targetKindSpec(v *string) *spec {
	sp := withLowerCasing(textSpec("target kind: "+strings.Join(target.Names(), ", "), target.DefaultKind, v))
	sp.scalar.set = func(t string) error { *v = t; return validateTargetKind(t) }
	return sp
}

func validateTargetKind(kind string) error {
	if _, ok := target.LookupKind(kind); ok {
		return nil
	}
	p := newUnknownWordProblem(fmt.Sprintf("unknown target %q", kind), kind, target.Names(),
		"valid kinds: "+strings.Join(target.Names(), ", ")+"; exec runs any program")
	p.corrections = correctionsOfServer(kind)
	return p
}
