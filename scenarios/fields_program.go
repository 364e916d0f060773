package scenarios

import (
	"fmt"
	"strings"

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
			"exec: command line of each node, with placeholders like {name}, {ip}, {data} and {peers <ip>:7000}",
			"./mystore --listen {ip}:7000", func() *[]string { return &p().Command })},
		{"init", false, scriptSpec("exec: command that runs first whenever the node's disk is empty",
			"initdb -D {data}", func() *[]string { return &p().Init })},
		{"port", false, intSpec("exec: client port of each node", "7000",
			"port %d", 1, 65535, func(v int) { p().Port = v })},
		{"client", false, commandSpec("exec: client protocol: "+strings.Join(program.Protocols, ", ")+
			", or a command that reads operations and writes responses",
			"redis", func() *[]string { return &p().Client })},
		{"database", false, lazyTextSpec("exec: database in which client: postgres or mysql creates its table "+
			"(default: postgres; for mysql, a new database brownout), or the virtual host of amqp (default: /)",
			"app", func() *string { return &p().Database })},
		{"env", false, stringMapSpec("exec: environment variables", func() *map[string]string { return &p().Env })},
		{"files", false, stringMapSpec("exec: files to create in each node's sandbox, by path; may contain placeholders",
			func() *map[string]string { return &p().Files })},
		{"ready", false, readinessProbeSpec(func() *plan.Question { return &p().Ready })},
		{"leader", false, leaderProbeSpec(func() *plan.Question { return &p().Leader })},
		{"leaders", false, leaderCountSpec(p)},
		{"guarantees", false, guaranteesSpec(p)},
		{"show", false, stringListSpec("exec: additional host files and directories to mount read-only", "./certificates",
			func() *[]string { return &p().Show })},
		{"image", false, &spec{
			doc: "exec: directory with an unpacked container image, used as the root file system", scalar: image,
		}},
		{"rootfs", false, &spec{doc: "exec: alias of image", scalar: image}},
		{"tmp_size", false, tmpfsSizeSpec("exec: size of /tmp (default 1GiB)", func(v int64) { p().TmpBytes = v })},
		{"shm_size", false, tmpfsSizeSpec("exec: size of /dev/shm (default 1GiB)", func(v int64) { p().ShmBytes = v })},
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
		doc: "exec: guarantees that the program claims; a violation reports whether it breaks one",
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
	sp.scalar = &scalarSpec{example: example, set: func(t string) (err error) {
		*dest(), err = program.SplitCommand(t)
		return err
	}}
	return sp
}

// scriptSpec is like [commandSpec], but a command that is written as one string may use shell syntax.
func scriptSpec(doc, example string, dest func() *[]string) *spec {
	sp := commandSpec(doc+"; as a string it may use shell syntax", example, dest)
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
	sp := probeSpec("exec: readiness probe (default: a TCP connection to the port)", probe)
	sp.fields = append(sp.fields,
		field{"tcp", false, intSpec("port that accepts connections once the node is ready", "8080",
			"port %d", 1, 65535, func(v int) { probe().TCP = v })},
		field{"log", false, lazyTextSpec("regular expression for a line that the process prints once it is ready",
			"ready to accept connections", func() *string { return &probe().Log })},
	)
	return sp
}

// leaderProbeSpec returns a spec that decodes either the probe that finds the leader, or the names of fixed leaders.
func leaderProbeSpec(probe func() *plan.Question) *spec {
	sp := probeSpec("exec: the fixed primaries (nodes or groups), or a query that returns leader, true or "+
		"primary on the leader, or the leader's name or address", probe)
	sp.scalar = lazyTextSpec("", "n1", func() *string { return &probe().Node }).scalar
	sp.scalar.separators = []string{","}
	return sp
}

// probeSpec returns a spec with the fields that readiness probes and leader probes have in common. The decoded probe
// replaces an inherited probe as a whole.
func probeSpec(doc string, probe func() *plan.Question) *spec {
	var q plan.Question
	command := func() *[]string { return &probe().Command }
	return &spec{
		doc: doc, beforeDecode: func(*yamldoc.Node) { *probe() = plan.Question{} },
		afterDecode: func() (string, error) { probe().Timeout, probe().Interval = q.Timeout, q.Interval; return "", nil },
		fields: []field{
			{"http", false, lazyTextSpec("port and path of a GET request to the node", ":8080/status",
				func() *string { return &probe().HTTP })},
			{"field", false, lazyTextSpec("field of the JSON response, such as raft.state (default: the whole response)",
				"role", func() *string { return &probe().Field })},
			{"command", false, commandSpec("command to run in the node's sandbox", "mystore-cli status", command)},
			{"shell", false, scriptSpec("in place of command", "mystore-cli status | head -1", command)},
			{"match", false, lazyTextSpec("regular expression for the response; its first group, if any, is the answer",
				`role:(\w+)`, func() *string { return &probe().Match })},
			{"timeout", false, timeoutSpec("timeout of one run of the command (default 10s)", &q.Timeout)},
			{"interval", false, timeoutSpec("pause between two runs (default: by their run time)", &q.Interval)},
		},
	}
}

// lazyTextSpec returns a spec that decodes a string. It calls dest only when the file sets the value, so dest may
// create the struct that holds the string.
func lazyTextSpec(doc, example string, dest func() *string) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, set: func(t string) error { *dest() = t; return nil }}}
}
