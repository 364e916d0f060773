package scenarios

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target"
	"brownout/internal/target/compose"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// ensureProgram returns the target's program, and creates it on first use.
func (t *Target) ensureProgram() *plan.Program {
	if t.Program == nil {
		t.Program = &plan.Program{}
	}
	return t.Program
}

// programFields returns the YAML fields that describe a user's program. They apply to a target of kind exec.
func programFields(t *Target) []spec.Field {
	p := t.ensureProgram
	image := &spec.Scalar{Example: "./rootfs", Set: func(v string) error { p().Image = v; return nil }}
	return []spec.Field{
		spec.Optional("command", commandSpec(
			"with `kind: exec`, the command that starts each node. It can contain placeholders such as {name}, "+
				"{ip}, {data} and {peers <ip>:7000}",
			"./mystore --listen {ip}:7000", func() *[]string { return &p().Command })),
		spec.Optional("init", scriptSpec("with `kind: exec`, a command that prepares a node's data. It runs before "+
			"`command` whenever the node's disk is empty",
			"initdb -D {data}", func() *[]string { return &p().Init })),
		spec.Optional("workdir", spec.LazyText("with `kind: exec`, the working directory of `command` and `init` in "+
			"the node (default /). Write `\"{data}\"` for a program that keeps its files there",
			"/data", func() *string { return &p().WorkDir })),
		spec.Optional("port", spec.Int("with `kind: exec` or `compose`, the port on which each node serves "+
			"clients", "7000",
			"port %d", 1, 65535, func(v int) { p().Port = v })),
		spec.Optional("client", clientSpec(p)),
		spec.Optional("database", spec.LazyText("with `kind: exec` or `compose`, the database in which the "+
			"`postgres` or `mysql` client creates its table. The default is `postgres` for PostgreSQL, and a new "+
			"database `brownout` for MySQL. For the `amqp` client, it is the virtual host (default /). With `kind: "+
			"compose`, the project's own setting replaces these defaults",
			"app", func() *string { return &p().Database })),
		spec.Optional("env", spec.StringMap("the environment variables of each node's program, which is a built-in "+
			"store or that of `kind: exec`, as in `{GOGC: 400}`. A value can contain placeholders such as {name}. "+
			"With `kind: compose`, the values of the variables that the compose file uses",
			func() *map[string]string { return &p().Env })),
		spec.Optional("files", spec.StringMap("with `kind: exec`, files that brownout creates on each node, as a "+
			"mapping from path to content. The content can contain placeholders such as {ip}",
			func() *map[string]string { return &p().Files })),
		spec.Optional("ready", readinessProbeSpec(func() *plan.Question { return &p().Ready })),
		spec.Optional("leader", leaderProbeSpec(func() *plan.Question { return &p().Leader })),
		spec.Optional("leaders", leaderCountSpec(p)),
		spec.Optional("position", positionSpec(func() *plan.Position { return &p().Position })),
		spec.Optional("guarantees", guaranteesSpec(p)),
		spec.Optional("show", spec.StringList("with `kind: exec`, further files and directories of the host that each "+
			"node can see. They are mounted read-only", "./certificates",
			func() *[]string { return &p().Show })),
		spec.Optional("image", &spec.Spec{
			Doc: "with `kind: exec`, a directory with an unpacked container image, which becomes the root file " +
				"system of each node", Scalar: image,
		}),
		spec.Optional("rootfs",
			&spec.Spec{Doc: "with `kind: exec`, another name for the field `image`", Scalar: image}),
		spec.Optional("tmp_size", tmpfsSizeSpec("with `kind: exec`, the size of each node's /tmp, and also of its "+
			"/var (default 1GiB)",
			func(v int64) { p().TmpBytes = v })),
		spec.Optional("shm_size", tmpfsSizeSpec("with `kind: exec`, the size of each node's /dev/shm (default 1GiB)",
			func(v int64) { p().ShmBytes = v })),
	}
}

// tmpfsSizeSpec returns a spec that decodes the size of a tmpfs, which must be at least 1 MiB, and passes it to set.
func tmpfsSizeSpec(doc string, set func(int64)) *spec.Spec {
	return spec.Size(doc, "256MiB", new(int64), func(t string) (int64, error) {
		v, err := quantity.ParseSize(t)
		if err == nil && v < 1<<20 {
			err = fmt.Errorf("%s is less than 1MiB", t)
		}
		set(v)
		return v, err
	})
}

// guaranteesSpec returns the spec that decodes target.guarantees, the guarantees that the user's program claims to
// provide.
func guaranteesSpec(p func() *plan.Program) *spec.Spec {
	return &spec.Spec{
		Doc: "with `kind: exec` or `compose`, the guarantees that your program claims to give. When brownout finds " +
			"a violation, the result says whether it breaks one of them",
		Fields: settingFields(program.GuaranteeSettings, func(name, value string) {
			if p().Guarantees == nil {
				p().Guarantees = map[string]string{}
			}
			p().Guarantees[name] = value
		}),
	}
}

// commandSpec returns a spec that decodes a command, which is written as one string or as a list of arguments.
func commandSpec(doc, example string, dest func() *[]string) *spec.Spec {
	sp := spec.StringList(doc, example, dest)
	sp.SplitScalar = program.SplitCommand
	sp.Scalar = &spec.Scalar{Example: example, Set: func(t string) (err error) {
		*dest(), err = program.SplitCommand(t)
		return err
	}}
	return sp
}

// scriptSpec is like [commandSpec], but a command that is written as one string may use shell syntax.
func scriptSpec(doc, example string, dest func() *[]string) *spec.Spec {
	sp := commandSpec(doc+". If you write it as one string, it can use shell syntax", example, dest)
	sp.SplitScalar = program.ScriptArgv
	sp.Scalar.Set = func(t string) (err error) {
		*dest(), err = program.ScriptArgv(t)
		return err
	}
	return sp
}

// readinessProbeSpec returns a spec that decodes the probe that determines whether a node is ready.
func readinessProbeSpec(probe func() *plan.Question) *spec.Spec {
	sp := probeSpec("with `kind: exec` or `compose`, the check that tells brownout when a node is ready for "+
		"requests. By default, a node is ready once its `port` accepts a TCP connection, or the login of an SQL "+
		"client. A compose service's default check is its health check", probe)
	sp.Fields = append(sp.Fields,
		spec.Optional("tcp", spec.Int("a port that accepts TCP connections once the node is ready", "8080",
			"port %d", 1, 65535, func(v int) { probe().TCP = v })),
		spec.Optional("log", spec.LazyText("a regular expression for a log line that the node prints once it is ready",
			"ready to accept connections", func() *string { return &probe().Log })),
	)
	return sp
}

// leaderProbeSpec returns a spec that decodes either the probe that finds the leader, or the names of fixed leaders.
func leaderProbeSpec(probe func() *plan.Question) *spec.Spec {
	sp := probeSpec("with `kind: exec` or `compose`, how brownout finds the leader. The clients for PostgreSQL, "+
		"MySQL, Redis and etcd find it by default. If the leader never changes, name its node or group. Otherwise "+
		"give a line of the log, or an HTTP request or a command that brownout runs for each node", probe)
	sp.Fields = append(sp.Fields,
		spec.Optional("log", spec.LazyText("a regular expression for the log line that a node prints when it becomes "+
			"the leader", "became leader", func() *string { return &probe().Log })),
		spec.Optional("term", spec.LazyText("where the same response or log line has the term: a JSON field, or a "+
			"regular expression with a group", "term", func() *string { return &probe().Term })),
	)
	sp.Scalar = spec.LazyText("", "n1", func() *string { return &probe().Node }).Scalar
	sp.Scalar.Separators = []string{","}
	return sp
}

// probeSpec returns a spec with the fields that all probes have in common. The decoded probe replaces an inherited
// probe as a whole.
func probeSpec(doc string, probe func() *plan.Question) *spec.Spec {
	var q plan.Question
	command := func() *[]string { return &probe().Command }
	return &spec.Spec{
		Doc: doc, BeforeDecode: func(*yamldoc.Node) { *probe() = plan.Question{} },
		AfterDecode: func() (string, error) {
			p := probe()
			p.Timeout, p.Interval = q.Timeout, q.Interval
			if p.Field != "" && p.HTTP == "" && p.Command == nil {
				return "field", spec.Problem{
					Msg:  "the probe has no response to take a field from",
					Hint: "remove field, or use http or command",
					Code: UnusedField,
				}
			}
			return "", nil
		},
		Fields: []spec.Field{
			spec.Optional("http", spec.LazyText("the port and path to which the probe sends an HTTP GET request, such "+
				"as `:8080/status`", ":8080/status",
				func() *string { return &probe().HTTP })),
			spec.Optional("field", spec.LazyText("the field of the probe's JSON response that holds the answer, such "+
				"as `raft.state`. By default, the whole response is the answer. Without `match`, a node "+
				"is `ready` once the field exists and is not `false`",
				"role", func() *string { return &probe().Field })),
			spec.Optional("command", commandSpec("the command to run inside the node", "mystore-cli status", command)),
			spec.Optional("shell", scriptSpec("a command for the probe to run, as an alternative to `command`",
				"mystore-cli status | head -1", command)),
			spec.Optional("match", spec.LazyText("a regular expression that the probe's response must match. If it "+
				"has a group in parentheses, the text of the first group is the answer",
				`role:(\w+)`, func() *string { return &probe().Match })),
			spec.Optional("timeout", timeoutSpec("the time limit for one run of the probe's command (default 10s)",
				&q.Timeout)),
			spec.Optional("interval", timeoutSpec("the time between two runs of the probe's command. By default, "+
				"brownout chooses it by how long the command takes", &q.Interval)),
		},
	}
}

func isBuiltInStore(kind string) bool { return kind != program.Kind.Name && kind != compose.Kind.Name }

// separateStoreEnv returns the environment variables of a built-in store, and what remains of the decoded program p.
// The field env is always decoded into a program, but by itself it does not describe one.
func separateStoreEnv(kind string, p *plan.Program) (map[string]string, *plan.Program) {
	hasOnlyEnv := p != nil && p.Env != nil && reflect.DeepEqual(*p, plan.Program{Env: p.Env})
	if hasOnlyEnv && isBuiltInStore(cmp.Or(kind, target.DefaultKind)) {
		return p.Env, nil
	}
	return nil, p
}

// validateStoreEnv checks the environment variables of each group that runs a built-in store.
func (t *Target) validateStoreEnv() (out []spec.Problem) {
	hasEnv := func(g plan.Group) bool { return len(g.Env) > 0 }
	if len(t.Env) == 0 && !slices.ContainsFunc(t.Groups, hasEnv) {
		return nil
	}

	planned := t.toPlan()
	planned.Nodes = max(planned.Nodes, 1)
	nodes := program.PlannedNodeInfos(planned)
	for _, g := range planned.NodeGroups() {
		groupTarget := planned.Of(g)
		if !isBuiltInStore(groupTarget.Kind) && len(groupTarget.Env) > 0 { // only Go code can write this
			return []spec.Problem{{Path: "target.env", Msg: "Env is for a built-in store", Hint: "set Program.Env"}}
		}

		self := slices.IndexFunc(nodes, func(n program.NodeInfo) bool { return n.Group == g.Name })
		for _, m := range target.CheckEnv(groupTarget, self, nodes) {
			p := spec.Problem{Path: "target.env." + m.Setting, Msg: m.Msg, Hint: m.Hint, DependsOn: clusterFieldPaths}
			if _, isOwn := g.Env[m.Setting]; isOwn {
				p.Path = "target.groups." + g.Name + ".env." + m.Setting
			}

			isReported := func(other spec.Problem) bool { return other.Path == p.Path } // by a group that inherits it
			if !slices.ContainsFunc(out, isReported) {
				out = append(out, p)
			}
		}
	}
	return out
}
