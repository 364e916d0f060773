package scenarios

import (
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/program"
)

// programFields describe a program of the user's, for kind: exec.
func programFields(t *Target) []field {
	p := func() *plan.Program {
		if t.Program == nil {
			t.Program = &plan.Program{}
		}
		return t.Program
	}
	image := &leaf{example: "./rootfs", set: func(v string) error { p().Image = v; return nil }}
	return []field{
		{"command", false, commandSpec("exec: command line of each node, with placeholders like {name}, {ip}, {data} and {peers <ip>:7000}", "./mystore --listen {ip}:7000", func() *[]string { return &p().Command })},
		{"port", false, integer("exec: client port of each node", "7000",
			"port %d", 1, 65535, func(v int) { p().Port = v })},
		{"client", false, commandSpec("exec: client protocol: "+strings.Join(program.Protocols, ", ")+", or a command that reads operations and writes responses", "redis", func() *[]string { return &p().Client })},
		{"env", false, namedTexts("exec: environment variables", func() *map[string]string { return &p().Env })},
		{"files", false, namedTexts("exec: files to create in each node's sandbox, by path; may contain placeholders", func() *map[string]string { return &p().Files })},
		{"ready", false, questionSpec("exec: readiness probe (default: a TCP connection to the port)", func() *plan.Question { return &p().Ready })},
		{"leader", false, questionSpec("exec: leader query; returns leader, true or primary on the leader, else the leader's name or address", func() *plan.Question { return &p().Leader })},
		{"guarantees", false, guaranteesSpec(p)},
		{"show", false, listOfTexts("exec: additional host files and directories to mount read-only", "./certificates", func() *[]string { return &p().Show })},
		{"image", false, &spec{doc: "exec: directory with an unpacked container image, used as the root file system", leaf: image}},
		{"rootfs", false, &spec{doc: "exec: alias of image", leaf: image}},
	}
}

// guaranteesSpec is what the scenario declares that its program promises.
func guaranteesSpec(p func() *plan.Program) *spec {
	return &spec{
		doc: "exec: guarantees that the program claims; a violation reports whether it breaks one",
		fields: settingFields(program.Declarable, func(name, value string) {
			if p().Guarantees == nil {
				p().Guarantees = map[string]string{}
			}
			p().Guarantees[name] = value
		}),
	}
}

// commandSpec is a command, as one text or as a list of words.
func commandSpec(doc, example string, at func() *[]string) *spec {
	sp := listOfTexts(doc, example, at)
	sp.leaf = &leaf{example: example, set: func(t string) (err error) {
		*at(), err = program.Split(t)
		return err
	}}
	return sp
}

func listOfTexts(doc, example string, at func() *[]string) *spec {
	return &spec{doc: doc, most: 1000, item: func(i int) *spec {
		return &spec{doc: "list item", leaf: &leaf{example: example, set: func(t string) error {
			*at() = append((*at())[:i:i], t)
			return nil
		}}}
	}}
}

func namedTexts(doc string, at func() *map[string]string) *spec {
	return &spec{doc: doc, free: func(name string) *spec {
		return &spec{doc: "value", leaf: &leaf{example: "text", set: func(t string) error {
			if *at() == nil {
				*at() = map[string]string{}
			}
			(*at())[name] = t
			return nil
		}}}
	}}
}

func questionSpec(doc string, at func() *plan.Question) *spec {
	return &spec{doc: doc, fields: []field{
		{"http", false, &spec{doc: "port and path of a GET request to the node", leaf: &leaf{example: ":8080/status", set: func(t string) error { at().HTTP = t; return nil }}}},
		{"field", false, &spec{doc: "field of the JSON response, such as raft.state (default: the whole response)", leaf: &leaf{example: "role", set: func(t string) error { at().Field = t; return nil }}}},
		{"command", false, commandSpec("command to run in the node's sandbox", "mystore-cli status", func() *[]string { return &at().Command })},
	}}
}
