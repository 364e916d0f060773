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
	config := &spec{doc: "the settings of a built-in store, such as its timeouts. Each store has its own " +
		"settings", fields: allTargetSettings(configSettings, store)}
	downstream := &spec{
		doc: "adds a cache behind kvserver. The leader copies each write to this cache, by default before it " +
			"replies to the client. Write `downstream: {}` to use the default settings",
		beforeDecode: func(*yamldoc.Node) { t.Downstream = map[string]string{} },
		fields:       allTargetSettings(cacheSettings, storeCache),
	}
	sp := &spec{
		doc: "the system under test: which program runs, on how many nodes, and with which settings",
		fields: []field{
			{"kind", false, targetKindSpec(&t.Kind)},
			{"nodes", false, intSpec("the number of nodes in the cluster (default 3). With `groups` or `kind: "+
				"compose`, each group or service has its own number", "3",
				"%d nodes", 1, maxNodes, func(v int) { t.Nodes = v })},
			{"config", false, config},
			{"downstream", false, downstream},
			{"disk", false, textSpec("the file system that holds the nodes' data. `slowfs` is brownout's "+
				"fault-injecting file system, which most disk faults need. `plain` is the host's file system, "+
				"which is faster, and the default unless a fault or an expectation needs slowfs. `fuse` is slowfs "+
				"without its fsync filter: no signal interrupts an fsync, but the fsyncs of one file wait for each other",
				diskSlowFS, &t.Disk, diskSlowFS, diskPlain, plan.DiskFUSE)},
			{"resources", false, resourcesSpec(&t.Resources)},
			{"placement", false, textSpec("how the host's CPUs are divided. With `auto`, brownout itself and each "+
				"node get CPUs of their own, if the host has enough. With `off`, they all share all CPUs",
				plan.PlacementAuto, &t.Placement, plan.PlacementAuto, plan.PlacementOff)},
		},
	}
	sp.fields = append(sp.fields, programFields(t)...)
	sp.fields = append(sp.fields,
		field{"metrics", false, metricsSpec("a Prometheus endpoint on each replica, whose metrics brownout "+
			"records during the run", &t.Metrics)},
		field{"auth", false, authSpec(&t.Auth)},
		field{"tls", false, tlsSpec(&t.TLS)},
		field{"restart", false, restartSpec("whether brownout restarts a node whose process exits by itself. The "+
			"default is `never`, or the policy in the compose file. Even with a restart, the run fails if a replica "+
			"exits under load while no fault affects it", &t.Restart)},
		field{"shards", false, shardsSpec(&t.Slots)},
		field{"groups", false, groupsSpec()},
		field{"actions", false, targetActionsSpec(t)},
		field{"setup", false, setupSpec(&t.Setup)},
		field{"start_timeout", false, timeoutSpec("the time that the cluster may take to start, including the "+
			"`init` and `setup` commands. The default is 30s, plus 2s for each node beyond the ninth. With `kind: "+
			"compose`, the default is 2m, and health checks can add to the time",
			&t.StartTimeout)},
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
	sp := withLowerCasing(textSpec("the kind of system to test. `exec` runs your own program, `compose` runs a "+
		"compose file, and the others are built-in stores. The kinds are "+strings.Join(target.Names(), ", "),
		target.DefaultKind, v))
	sp.scalar.set = func(t string) error { *v = t; return validateTargetKind(t) }
	return sp
}

func validateTargetKind(kind string) error {
	if _, ok := target.LookupKind(kind); ok {
		return nil
	}
	p := newUnknownWordProblem(fmt.Sprintf("unknown target %q", kind), kind, target.Names(),
		"for a store that is not built in, write kind: exec with its command (brownout init --example lists complete "+
			"scenarios); valid kinds: "+strings.Join(target.Names(), ", "))
	p.corrections = correctionsOfServer(kind)
	return p
}
