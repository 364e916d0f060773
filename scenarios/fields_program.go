package scenarios

import (
	"fmt"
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
		{"command", false, commandSpec("exec: the program of each node and its arguments, with placeholders like {name}, {ip}, {data} and {peers <ip>:7000}", "./mystore --listen {ip}:7000", func() *[]string { return &p().Command })},
		{"port", false, integer("exec: where nodes listen for clients", "7000", 1, 65535, func(v int64) error {
			if v < 1 || v > 65535 {
				return fmt.Errorf("%d is no port; 1 to 65535", v)
			}
			p().Port = int(v)
			return nil
		})},
		{"client", false, commandSpec("exec: how clients speak to it: "+strings.Join(program.Protocols, ", ")+", or a program that reads operations and writes answers", "redis", func() *[]string { return &p().Client })},
		{"env", false, namedTexts("exec: environment variables", func() *map[string]string { return &p().Env })},
		{"files", false, namedTexts("exec: files that it finds, by path in a node's box, with placeholders", func() *map[string]string { return &p().Files })},
		{"ready", false, questionSpec("exec: what answers once a node is ready; without it, a connection to its port", func() *plan.Question { return &p().Ready })},
		{"leader", false, questionSpec("exec: what says which node leads: leader, true or primary if the node itself does, else the other's name or address", func() *plan.Question { return &p().Leader })},
		{"guarantees", false, guaranteesSpec(p)},
		{"show", false, listOfTexts("exec: further files and folders of this host that nodes see, read-only", "./certificates", func() *[]string { return &p().Show })},
		{"image", false, &spec{doc: "exec: folder with a container image's content, instead of this host's programs", leaf: image}},
		{"rootfs", false, &spec{doc: "exec: another name for image", leaf: image}},
	}
}

// guaranteesSpec is what the scenario declares that its program promises.
func guaranteesSpec(p func() *plan.Program) *spec {
	return &spec{
		doc: "exec: what the program promises; a violation says whether it broke that",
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
		return &spec{doc: "one of them", leaf: &leaf{example: example, set: func(t string) error {
			*at() = append((*at())[:i:i], t)
			return nil
		}}}
	}}
}

func namedTexts(doc string, at func() *map[string]string) *spec {
	return &spec{doc: doc, free: func(name string) *spec {
		return &spec{doc: "its value", leaf: &leaf{example: "text", set: func(t string) error {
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
		{"field", false, &spec{doc: "field of the JSON answer, as in raft.state; without it, all of the answer", leaf: &leaf{example: "role", set: func(t string) error { at().Field = t; return nil }}}},
		{"command", false, commandSpec("a command that is run in the node's box", "mystore-cli status", func() *[]string { return &at().Command })},
	}}
}
