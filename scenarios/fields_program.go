package scenarios

import (
	"fmt"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/program"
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
func programFields(t *Target) []field {
	p := t.ensureProgram
	image := &scalarSpec{example: "./rootfs", set: func(v string) error { p().Image = v; return nil }}
	return []field{
		{"command", false, commandSpec(
			"with `kind: exec`, the command that starts each node. It can contain placeholders such as {name}, "+
				"{ip}, {data} and {peers <ip>:7000}",
			"./mystore --listen {ip}:7000", func() *[]string { return &p().Command })},
		{"init", false, scriptSpec("with `kind: exec`, a command that prepares a node's data. It runs before "+
			"`command` whenever the node's disk is empty",
			"initdb -D {data}", func() *[]string { return &p().Init })},
		{"port", false, intSpec("with `kind: exec` or `compose`, the port on which each node serves "+
			"clients", "7000",
			"port %d", 1, 65535, func(v int) { p().Port = v })},
		{"client", false, clientSpec(p)},
		{"database", false, lazyTextSpec("with `kind: exec` or `compose`, the database in which the `postgres` or "+
			"`mysql` client creates its table. The default is `postgres` for PostgreSQL, and a new database "+
			"`brownout` for MySQL. For the `amqp` client, it is the virtual host (default /). With `kind: "+
			"compose`, the project's own setting replaces these defaults",
			"app", func() *string { return &p().Database })},
		{"env", false, stringMapSpec("with `kind: exec`, the environment variables of each node's program. With "+
			"`kind: compose`, the values of the variables that the compose file uses",
			func() *map[string]string { return &p().Env })},
		{"files", false, stringMapSpec("with `kind: exec`, files that brownout creates on each node, as a "+
			"mapping from path to content. The content can contain placeholders such as {ip}",
			func() *map[string]string { return &p().Files })},
		{"ready", false, readinessProbeSpec(func() *plan.Question { return &p().Ready })},
		{"leader", false, leaderProbeSpec(func() *plan.Question { return &p().Leader })},
		{"leaders", false, leaderCountSpec(p)},
		{"position", false, positionSpec(func() *plan.Position { return &p().Position })},
		{"guarantees", false, guaranteesSpec(p)},
		{"show", false, stringListSpec("with `kind: exec`, further files and directories of the host that each "+
			"node can see. They are mounted read-only", "./certificates",
			func() *[]string { return &p().Show })},
		{"image", false, &spec{
			doc: "with `kind: exec`, a directory with an unpacked container image, which becomes the root file " +
				"system of each node", scalar: image,
		}},
		{"rootfs", false, &spec{doc: "with `kind: exec`, another name for the field `image`", scalar: image}},
		{"tmp_size", false, tmpfsSizeSpec("with `kind: exec`, the size of each node's /tmp, and also of its /var "+
			"(default 1GiB)",
			func(v int64) { p().TmpBytes = v })},
		{"shm_size", false, tmpfsSizeSpec("with `kind: exec`, the size of each node's /dev/shm (default 1GiB)",
			func(v int64) { p().ShmBytes = v })},
	}
}

// tmpfsSizeSpec returns a spec that decodes the size of a tmpfs, which must be at least 1 MiB, and passes it to set.
func tmpfsSizeSpec(doc string, set func(int64)) *spec {
	return sizeSpec(doc, "256MiB", new(int64), func(t string) (int64, error) {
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
func guaranteesSpec(p func() *plan.Program) *spec {
	return &spec{
		doc: "with `kind: exec` or `compose`, the guarantees that your program claims to give. When brownout finds " +
			"a violation, the result says whether it breaks one of them",
		fields: settingFields(program.GuaranteeSettings, func(name, value string) {
			if p().Guarantees == nil {
				p().Guarantees = map[string]string{}
			}
			p().Guarantees[name] = value
		}),
	}
}

// commandSpec returns a spec that decodes a command, which is written as one string or as a list of arguments.
func commandSpec(doc, example string, dest func() *[]string) *spec {
	sp := stringListSpec(doc, example, dest)
	sp.splitScalar = program.SplitCommand
	sp.scalar = &scalarSpec{example: example, set: func(t string) (err error) {
		*dest(), err = program.SplitCommand(t)
		return err
	}}
	return sp
}

// scriptSpec is like [commandSpec], but a command that is written as one string may use shell syntax.
func scriptSpec(doc, example string, dest func() *[]string) *spec {
	sp := commandSpec(doc+". If you write it as one string, it can use shell syntax", example, dest)
	sp.splitScalar = program.ScriptArgv
	sp.scalar.set = func(t string) (err error) {
		*dest(), err = program.ScriptArgv(t)
		return err
	}
	return sp
}

// stringListSpec returns a spec that decodes a list of strings. The decoded list replaces any list that a node group
// has inherited from the target.
func stringListSpec(doc, example string, dest func() *[]string) *spec {
	return &spec{
		doc: doc, maxItems: 1000, beforeDecode: func(*yamldoc.Node) { *dest() = nil },
		itemSpec: func(int) *spec {
			return &spec{doc: "list item", scalar: &scalarSpec{example: example, set: func(t string) error {
				*dest() = append(*dest(), t)
				return nil
			}}}
		},
	}
}

// stringMapSpec returns a spec that decodes a mapping from user-chosen names to strings.
func stringMapSpec(doc string, dest func() *map[string]string) *spec {
	return &spec{doc: doc, specForKey: func(name string) *spec {
		return &spec{doc: "value", scalar: &scalarSpec{example: "text", set: func(t string) error {
			if *dest() == nil {
				*dest() = map[string]string{}
			}
			(*dest())[name] = t
			return nil
		}}}
	}}
}

// readinessProbeSpec returns a spec that decodes the probe that determines whether a node is ready.
func readinessProbeSpec(probe func() *plan.Question) *spec {
	sp := probeSpec("with `kind: exec` or `compose`, the check that tells brownout when a node is ready for "+
		"requests. By default, a node is ready once its `port` accepts a TCP connection, or the login of an SQL "+
		"client. A compose service's default check is its health check", probe)
	sp.fields = append(sp.fields,
		field{"tcp", false, intSpec("a port that accepts TCP connections once the node is ready", "8080",
			"port %d", 1, 65535, func(v int) { probe().TCP = v })},
		field{"log", false, lazyTextSpec("a regular expression for a log line that the node prints once it is ready",
			"ready to accept connections", func() *string { return &probe().Log })},
	)
	return sp
}

// leaderProbeSpec returns a spec that decodes either the probe that finds the leader, or the names of fixed leaders.
func leaderProbeSpec(probe func() *plan.Question) *spec {
	sp := probeSpec("with `kind: exec` or `compose`, how brownout finds the leader. The clients for PostgreSQL, "+
		"MySQL, Redis and etcd find it by default. If the leader never changes, name its node or group. Otherwise "+
		"give a probe, which is an HTTP request or a command that brownout runs for each node. A node counts as the "+
		"leader if it answers with a word such as `leader`, `primary` or `true`. Alternatively, the nodes can "+
		"answer with the name or address of the current leader", probe)
	sp.scalar = lazyTextSpec("", "n1", func() *string { return &probe().Node }).scalar
	sp.scalar.separators = []string{","}
	return sp
}

// probeSpec returns a spec with the fields that all probes have in common. The decoded probe replaces an inherited
// probe as a whole.
func probeSpec(doc string, probe func() *plan.Question) *spec {
	var q plan.Question
	command := func() *[]string { return &probe().Command }
	return &spec{
		doc: doc, beforeDecode: func(*yamldoc.Node) { *probe() = plan.Question{} },
		afterDecode: func() (string, error) {
			p := probe()
			p.Timeout, p.Interval = q.Timeout, q.Interval
			if p.Field != "" && p.HTTP == "" && p.Command == nil {
				return "field", problem{
					msg:  "the probe has no response to take a field from",
					hint: "remove field, or use http or command",
					code: UnusedField,
				}
			}
			return "", nil
		},
		fields: []field{
			{"http", false, lazyTextSpec("the port and path to which the probe sends an HTTP GET request, such "+
				"as `:8080/status`", ":8080/status",
				func() *string { return &probe().HTTP })},
			{"field", false, lazyTextSpec("the field of the probe's JSON response that holds the answer, such "+
				"as `raft.state`. By default, the whole response is the answer. Without `match`, a node "+
				"is `ready` once the field exists and is not `false`",
				"role", func() *string { return &probe().Field })},
			{"command", false, commandSpec("the command to run inside the node", "mystore-cli status", command)},
			{"shell", false, scriptSpec("a command for the probe to run, as an alternative to `command`",
				"mystore-cli status | head -1", command)},
			{"match", false, lazyTextSpec("a regular expression that the probe's response must match. If it "+
				"has a group in parentheses, the text of the first group is the answer",
				`role:(\w+)`, func() *string { return &probe().Match })},
			{"timeout", false, timeoutSpec("the time limit for one run of the probe's command (default 10s)",
				&q.Timeout)},
			{"interval", false, timeoutSpec("the time between two runs of the probe's command. By default, "+
				"brownout chooses it by how long the command takes", &q.Interval)},
		},
	}
}

// lazyTextSpec returns a spec that decodes a string. It calls dest only when the file sets the value, so dest may
// create the struct that holds the string.
func lazyTextSpec(doc, example string, dest func() *string) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, set: func(t string) error { *dest() = t; return nil }}}
}
