package scenarios

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/internal/target/kind"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Target is the system under test.
type Target struct {
	Kind   string            // which system to run, such as etcd, redis or exec; default kvserver
	Nodes  int               // number of nodes; default 3
	Config map[string]string // settings of the target kind; [Schema] lists them

	// Downstream holds the settings of a cache that the leader writes through to. It is nil if there is no cache.
	Downstream map[string]string

	Program *plan.Program // the user's command and its client protocol, if Kind is exec

	// Env holds the environment variables of a built-in store's nodes, such as GOGC. A Program has its own.
	Env map[string]string `json:",omitempty"`

	// Compose specifies the compose files if Kind is compose. Program then holds only the port, the client protocol and
	// the probes.
	Compose *Compose `json:",omitempty"`
	// Warnings describes the parts of the compose file that have no effect. It is set when the file is read.
	Warnings []string `json:"-"`

	// Disk is the file system that holds the nodes' data: slowfs (brownout's FUSE file system, which most disk faults
	// need) or plain (the host's). If it is "", the choice depends on the target and the faults.
	Disk string

	Metrics *plan.Scrape `json:",omitempty"` // Prometheus endpoint to scrape on each replica

	// Groups divides the nodes into named groups. If it is set, Nodes becomes the number of replicas in the groups. A
	// group's Program must be complete: unlike in a file, it inherits no fields. A group without a Program runs the
	// target's Program.
	Groups       []plan.Group  `json:",omitempty"`
	Setup        []plan.Step   `json:",omitempty"` // commands that run once, when all nodes are ready
	StartTimeout time.Duration `json:",omitempty"` // timeout for init, readiness and setup; default 30s or more

	Resources plan.ResourceMap `json:",omitempty"` // CPU, memory and disk limits by node, group or "all"
	// Placement is the CPU placement: auto (the default) gives each node CPUs of its own, and off lets the nodes share
	// all CPUs.
	Placement string `json:",omitempty"`

	Actions map[string]*plan.Commands `json:",omitempty"` // the user's commands for operator actions, by action kind

	Auth *plan.Auth `json:",omitempty"` // credentials of brownout's clients and probes
	TLS  *plan.TLS  `json:",omitempty"` // TLS files of brownout's clients and probes
	// Restart is the restart policy for nodes that exit by themselves. By default they are not restarted.
	Restart *plan.Restart `json:",omitempty"`
	// Slots holds the first hash slot of each shard of a Redis Cluster. By default it is inferred from the target's
	// commands.
	Slots plan.Slots `json:",omitempty"`
}

// Values of Target.Disk: brownout's fault-injecting FUSE file system, and the host's own file system.
const (
	diskSlowFS = plan.DiskSlowFS
	diskPlain  = plan.DiskPlain
)

// targetSpec returns the spec that decodes a scenario's target field into t. The valid settings depend on the target's
// kind, which may come later in the file, so the spec looks up the kind before it decodes the fields.
func targetSpec(t *Target) *spec.Spec {
	store := func(name, value string) {
		if t.Config == nil {
			t.Config = map[string]string{}
		}
		t.Config[name] = value
	}
	storeCache := func(name, value string) { t.Downstream[name] = value }
	config := &spec.Spec{Doc: "the settings of a built-in store, such as its timeouts. Each store has its own " +
		"settings", Fields: allTargetSettings(configSettings, store)}
	downstream := &spec.Spec{
		Doc: "adds a cache behind kvserver. The leader copies each write to this cache, by default before it " +
			"replies to the client. Write `downstream: {}` to use the default settings",
		BeforeDecode: func(*yamldoc.Node) { t.Downstream = map[string]string{} },
		Fields:       allTargetSettings(cacheSettings, storeCache),
	}
	sp := &spec.Spec{
		Doc: "the system under test: which program runs, on how many nodes, and with which settings",
		Fields: []spec.Field{
			spec.Optional("kind", targetKindSpec(&t.Kind)),
			spec.Optional("nodes", spec.Int("the number of nodes in the cluster (default 3). With `groups` or `kind: "+
				"compose`, each group or service has its own number", "3",
				"%d nodes", 1, maxNodes, func(v int) { t.Nodes = v })),
			spec.Optional("config", config),
			spec.Optional("downstream", downstream),
			spec.Optional("disk", spec.Text("the file system that holds the nodes' data. `slowfs` is brownout's "+
				"fault-injecting file system, which most disk faults need. `plain` is the host's file system, "+
				"which is faster, and the default unless a fault or an expectation needs slowfs. `fuse` is slowfs "+
				"without its fsync filter: no signal interrupts an fsync, but the fsyncs of one file wait for each other",
				diskSlowFS, &t.Disk, diskSlowFS, diskPlain, plan.DiskFUSE)),
			spec.Optional("resources", resourcesSpec(&t.Resources)),
			spec.Optional("placement", spec.Text("how the host's CPUs are divided. With `auto`, brownout itself and "+
				"each node get CPUs of their own, if the host has enough. With `off`, they all share all CPUs",
				plan.PlacementAuto, &t.Placement, plan.PlacementAuto, plan.PlacementOff)),
		},
	}
	sp.Fields = append(sp.Fields, programFields(t)...)
	sp.Fields = append(sp.Fields,
		spec.Optional("metrics", metricsSpec("a Prometheus endpoint on each replica, whose metrics brownout "+
			"records during the run", &t.Metrics)),
		spec.Optional("auth", authSpec(&t.Auth)),
		spec.Optional("tls", tlsSpec(&t.TLS)),
		spec.Optional("restart", restartSpec("whether brownout restarts a node whose process exits by itself. The "+
			"default is `never`, or the policy in the compose file. Even with a restart, the run fails if a replica "+
			"exits under load while no fault affects it", &t.Restart)),
		spec.Optional("shards", shardsSpec(&t.Slots)),
		spec.Optional("groups", groupsSpec()),
		spec.Optional("actions", targetActionsSpec(t)),
		spec.Optional("setup", setupSpec(&t.Setup)),
		spec.Optional("start_timeout", timeoutSpec("the time that the cluster may take to start, including the "+
			"`init` and `setup` commands. The default is 30s, plus 2s for each node beyond the ninth. With `kind: "+
			"compose`, the default is 2m, and health checks can add to the time",
			&t.StartTimeout)),
	)
	sp.Fields = append(sp.Fields, composeFields(t)...)
	sp.BeforeDecode = func(n *yamldoc.Node) {
		sp.AfterDecode = func() (string, error) {
			t.Env, t.Program = separateStoreEnv(t.Kind, t.Program)
			return t.readGroups(n)
		}
		name := target.DefaultKind
		if e := n.Entry("kind"); e != nil {
			name = strings.ToLower(e.Value.Text)
		}
		if k, ok := target.LookupKind(name); ok {
			rejectProgramFields(sp, n, k.Name)
			config.Doc = "settings of " + k.Name
			config.Fields = settingFields(k.Settings, store)
			if k.CacheSettings != nil {
				downstream.Fields = settingFields(k.CacheSettings, storeCache)
			}
		}
	}
	return sp
}

// targetKindSpec returns a spec that decodes the name of a target kind, such as etcd, and rejects unknown names.
func targetKindSpec(v *string) *spec.Spec {
	sp := spec.WithLowerCasing(spec.Text("the kind of system to test. `exec` runs your own program, `compose` runs a "+
		"compose file, and the others are built-in stores. The kinds are "+strings.Join(target.Names(), ", "),
		target.DefaultKind, v))
	sp.Scalar.Set = func(t string) error { *v = t; return validateTargetKind(t) }
	return sp
}

func validateTargetKind(kind string) error {
	if _, ok := target.LookupKind(kind); ok {
		return nil
	}
	p := spec.NewUnknownWordProblem(fmt.Sprintf("unknown target %q", kind), kind, target.Names(),
		"for a store that is not built in, write kind: exec with its command (brownout init --example lists complete "+
			"scenarios); valid kinds: "+strings.Join(target.Names(), ", "))
	p.Corrections = spec.CorrectionsOfServer(kind)
	return p
}

// rejectProgramFields removes the fields that describe a user's program from the spec of a built-in target. If such a
// field were decoded, the target would be validated as a program whose other fields are missing.
func rejectProgramFields(sp *spec.Spec, n *yamldoc.Node, kind string) {
	if kind == program.Kind.Name || kind == compose.Kind.Name {
		return
	}
	sp.RejectedKeys = map[string]string{}
	sp.KeyCorrections = map[string][]spec.Correction{}
	for _, f := range programFields(new(Target)) {
		e := n.Entry(f.Name)
		if e == nil || f.Name == "env" || (e.Value.Kind == yamldoc.Mapping && len(e.Value.Keys) == 0) {
			continue
		}
		sp.Fields = slices.DeleteFunc(sp.Fields, func(o spec.Field) bool { return o.Name == f.Name })
		sp.RejectedKeys[f.Name] = fmt.Sprintf("the target %s is started by brownout; %s is for kind: exec",
			kind, f.Name)
		exec := spec.Correction{Hint: "write kind: exec", Name: "kind: exec", Value: spec.ScalarNode(program.Kind.Name)}
		exec.AddAt.Parent = "target.kind"
		if n.Entry("command") != nil || n.Entry("kind") == nil {
			sp.KeyCorrections[f.Name] = []spec.Correction{exec}
		}
		if n.Entry("command") == nil || n.Entry("kind") != nil {
			remove := spec.Correction{
				Hint: "remove " + f.Name, Name: "to remove it", IsGuess: true, RemovesField: true,
				RemoveAt: spec.KeyLocation{Parent: "target", Key: f.Name},
			}
			sp.KeyCorrections[f.Name] = append(sp.KeyCorrections[f.Name], remove)
		}
	}
}

// validate validates the target and its settings.
func (t *Target) validate() (out []spec.Problem) {
	k, ok := target.LookupKind(t.Kind)
	if !ok {
		return []spec.Problem{spec.ProblemAt("target.kind", validateTargetKind(t.Kind))}
	}
	if t.Nodes < 1 || t.Nodes > maxNodes {
		out = append(out, spec.Problem{
			Path: "target.nodes",
			Msg:  fmt.Sprintf("%d nodes is out of range (1 to %d)", t.Nodes, maxNodes),
		})
	}
	if disks := []string{diskSlowFS, diskPlain, plan.DiskFUSE}; t.Disk != "" && !slices.Contains(disks, t.Disk) {
		out = append(out, spec.Problem{Path: "target.disk", Msg: fmt.Sprintf("%q is not one of %s",
			t.Disk, strings.Join(disks, ", ")), Hint: nearest.Hint(strings.ToLower(t.Disk), disks)})
	}
	out = append(out, validateConfig(k, t.Config)...)
	out = append(out, t.validateProgram()...)
	out = append(out, t.validateGroups()...)
	out = append(out, t.validateStoreEnv()...)
	out = slices.Concat(out, t.validateAuthAndTLS(k), t.validateRestartPolicies(), t.validateShards(k))
	if t.Downstream != nil && k.CacheSettings == nil {
		return append(out, spec.Problem{
			Path: "target.downstream", Msg: k.Name + " cannot write through to a cache",
			DependsOn: []string{"target.kind"},
		})
	}
	return append(out, mistakesToProblems("target.downstream.",
		kind.CheckSettings(k.CacheSettings, t.Downstream, k.Name))...)
}

// validateProgram checks the fields that describe a user's program, and rejects them for a built-in target.
func (t *Target) validateProgram() []spec.Problem {
	if t.Kind == program.Kind.Name {
		if len(t.Groups) > 0 {
			return nil // validateGroups checks the program of each group
		}
		planned := plan.Target{Nodes: max(t.Nodes, 1), Program: t.Program}
		return mistakesToProblems("target.",
			program.Check(cmp.Or(t.Program, &plan.Program{}), 0, program.PlannedNodeInfos(planned)))
	}
	if t.Program == nil || slices.ContainsFunc(t.Groups, isComposeService) {
		return nil
	}
	hint := "write kind: exec"
	if len(t.Config) > 0 || t.Downstream != nil {
		hint += " and remove config and downstream, or remove command, port and client"
	}
	return []spec.Problem{{Path: "target", Msg: fmt.Sprintf("the target %s is started by brownout; command, "+
		"port and client are for kind: exec", t.Kind), Hint: hint}}
}

// settingSpec returns a spec that decodes one setting of a target, such as a field of target.config. store receives the
// value in its canonical form.
func settingSpec(s kind.Setting, store func(string)) *spec.Spec {
	l := &spec.Scalar{Example: s.Default, Set: func(t string) error {
		v, err := s.Canonical(t)
		if e, ok := err.(*kind.Error); ok {
			return spec.Problem{Msg: e.Msg, Hint: e.Hint, Suggestion: spec.NewSpellingSuggestion(e.Suggestion)}
		}
		if err == nil {
			store(v)
		}
		return err
	}}
	switch s.Type {
	case kind.Enum:
		l.Enum = s.Choices
		l.IsBool = slices.Equal(s.Choices, []string{"true", "false"})
	case kind.Time:
		l.Pattern = spec.DurationPattern
	case kind.Bytes:
		l.Pattern = spec.SizePattern
		l.Normalize = quantity.AsSize
		l.IsNumber = true
		l.MaxValue = math.MaxInt64
	case kind.Count:
		l.IsNumber = true
		l.MinValue = s.Min
		l.MaxValue = s.Max
		l.Pattern = spec.CountPattern
	case kind.Text:
		// The value is either a word or a duration, and the target parses it itself.
		if _, err := time.ParseDuration(s.Default); err == nil {
			l.Normalize = func(t string) string { return strings.ToLower(spec.NormalizeDurations(t)) }
		}
	}
	doc := s.Doc
	if s.Default != "" {
		doc += " (default " + s.Default + ")"
	}
	return &spec.Spec{Doc: doc, Scalar: l}
}

// settingFields returns one field for each of a target's settings. store is called for each setting in the file.
func settingFields(settings []kind.Setting, store func(name, value string)) (fields []spec.Field) {
	for _, s := range settings {
		fields = append(fields, spec.Optional(s.Name, settingSpec(s, func(v string) { store(s.Name, v) })))
	}
	return fields
}

// allTargetSettings returns the settings of all target kinds as YAML fields. The JSON schema and --set overrides use
// these fields, because they do not know the target's kind.
func allTargetSettings(
	settingsOf func(kind.Kind) []kind.Setting, store func(name, value string),
) (fields []spec.Field) {
	for _, k := range target.Defs {
		for _, f := range settingFields(settingsOf(k.Kind), store) {
			f.Spec.Doc = "for " + k.Name + ", " + f.Spec.Doc
			if i := slices.IndexFunc(fields, func(o spec.Field) bool { return o.Name == f.Name }); i >= 0 {
				fields[i].Spec.ExtraSchemaForms = append(fields[i].Spec.ExtraSchemaForms, f.Spec)
				continue
			}
			fields = append(fields, f)
		}
	}
	return fields
}

// configSettings returns the settings that target.config may have for the kind k.
func configSettings(k kind.Kind) []kind.Setting { return k.Settings }

// cacheSettings returns the settings that target.downstream may have for the kind k.
func cacheSettings(k kind.Kind) []kind.Setting { return k.CacheSettings }

// validateConfig validates the settings of a target, individually and in combination.
func validateConfig(k kind.Kind, config map[string]string) (out []spec.Problem) {
	mistakes := kind.CheckSettings(k.Settings, config, k.Name)
	for i, m := range mistakes {
		if _, isKnown := k.Setting(m.Setting); !isKnown {
			mistakes[i].Hint = spec.SeeHelp("target.config")
		}
	}

	if k.Check != nil {
		mistakes = append(mistakes, k.Check(config)...)
	}
	return mistakesToProblems("target.config.", mistakes)
}

// mistakesToProblems converts the errors that package kind finds in a target's settings to problems. The path of each
// problem is path followed by the setting's name.
func mistakesToProblems(path string, mistakes []kind.SettingError) (out []spec.Problem) {
	for _, m := range mistakes {
		p := spec.Problem{Path: path + m.Setting, Msg: m.Msg, Hint: m.Hint}
		if m.IsUnused {
			p.Code = UnusedField
		}
		out = append(out, p)
	}
	return out
}
