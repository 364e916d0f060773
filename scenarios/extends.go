package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/nearest"
	"brownout/internal/target"
	"brownout/internal/target/program"
)

// maxExtends bounds the length of a chain of extends.
const maxExtends = 16

// A parent is a file that a document extends. Its lines are numbered on from those of the files before it, so that a
// line number alone identifies the file.
type parent struct {
	*document
	before int // lines of the files before it
}

// open reads a scenario or sweep file and resolves its aliases, extends and variables.
func open(src []byte, name string) (*document, Errors) {
	return (&document{name: name, text: normalize(src)}).open()
}

func (doc *document) open() (*document, Errors) {
	if err := doc.read(); err != nil {
		return nil, Errors{doc.yamlMistake(err)}
	}
	doc.root.eachNode(func(n *node) { doc.composed = doc.composed || n.aliased })
	doc.hadSecrets = doc.findSecrets().Len() > 0
	if e := doc.root.entry("extends"); e != nil {
		if doc.recorded {
			return nil, Errors{doc.errorAt(e.value, errors.New("a stored file cannot extend another"))}
		}
		doc.composed, doc.external, doc.extendsLine = true, true, e.at.line
	}
	keys := len(doc.root.keys)
	if err := doc.inherit(doc.root, []string{doc.name}); err != nil {
		return nil, Errors{err}
	}
	doc.composed = doc.composed || len(doc.root.keys) != keys // x- blocks are gone
	if errs := doc.substitute(); errs != nil {
		return nil, errs
	}
	if doc.composed {
		doc.rebase()
	}
	return doc, nil
}

// inherit drops the x- blocks of root, which is the tree of the last file of chain, and merges in what it extends.
func (doc *document) inherit(root *node, chain []string) *Error {
	root.keys = slices.DeleteFunc(root.keys, func(e entry) bool { return strings.HasPrefix(e.key, "x-") })
	i := slices.IndexFunc(root.keys, func(e entry) bool { return e.key == "extends" })
	if i < 0 {
		return nil
	}
	e := root.keys[i]
	if root.keys = slices.Delete(root.keys, i, i+1); e.value.kind != scalar || root.entry("extends") != nil {
		at := &node{at: e.at, raw: e.key}
		return doc.errorAt(at, &hinted{"extends takes one file or built-in scenario", "write extends: base.yaml"})
	}
	name, src, err := readParent(e.value.text, chain)
	if err != nil {
		return doc.errorAt(e.value, err)
	}
	p := parent{&document{name: name, text: normalize(src)}, len(doc.lines())}
	if err := p.read(); err != nil {
		return p.yamlMistake(err)
	}
	if p.root.kind != mapping {
		return doc.errorAt(e.value, fmt.Errorf("%s is not a scenario: it has no fields", name))
	}
	if n := len(doc.parents); n > 0 {
		p.before = doc.parents[n-1].before + len(doc.parents[n-1].lines())
	}
	p.root.eachNode(func(n *node) { n.shift(p.before) })
	doc.parents = append(doc.parents, p)
	if err := doc.inherit(p.root, append(chain, name)); err != nil {
		return err
	}
	*root = *merge(p.root, root, "")
	return nil
}

// readParent reads the built-in scenario or the file that the last file of chain extends.
func readParent(written string, chain []string) (name string, src []byte, err error) {
	if name, err = expand(written); err != nil {
		return "", nil, err
	}
	short := strings.TrimPrefix(name, "builtin:")
	if src, ok := Get(short); ok {
		return "builtin:" + short, src, nil
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(filepath.Dir(chain[len(chain)-1]), name)
	}
	info, err := os.Stat(name)
	same := func(file string) bool {
		other, err := os.Stat(file)
		return err == nil && os.SameFile(other, info)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil, &hinted{
			"no such file or built-in scenario: " + name,
			cmp.Or(nearest.Hint(short, names()), "the path is relative to the directory of this file"),
		}
	case err != nil:
		return "", nil, err
	case !info.Mode().IsRegular():
		return "", nil, fmt.Errorf("%s is not a regular file", name)
	case slices.ContainsFunc(chain, same):
		return "", nil, fmt.Errorf("extends forms a cycle: %s → %s", strings.Join(chain, " → "), name)
	case len(chain) > maxExtends:
		return "", nil, fmt.Errorf("more than %d levels of extends", maxExtends)
	}
	src, err = readFile(name)
	return name, src, err
}

// replaced are the mappings whose fields make sense only together, so that a child's replaces its parent's.
var replaced = []string{"workload.mix", "target.ready", "target.leader", "vary"}

// scripts are the commands whose text may use shell syntax, and the probes.
var scripts = []string{
	"target.init", "target.setup", "target.setup.command",
	"target.ready.command", "target.ready.shell", "target.leader.command", "target.leader.shell",
}

// merge returns child with the fields of base that it lacks. Mappings merge; lists and scalars replace; null removes.
func merge(base, child *node, path string) *node {
	if child.kind == mapping || path == "workload.load" {
		base, child = longForm(base, path), longForm(child, path)
	}
	if base.kind != mapping || child.kind != mapping || slices.Contains(replaced, ungrouped(path)) {
		return child
	}
	out := *child
	out.keys = slices.DeleteFunc(slices.Clone(base.keys), func(e entry) bool {
		return superseded(base, child, path, e.key)
	})
	for i, e := range child.keys {
		at := slices.IndexFunc(out.keys, func(o entry) bool { return o.key == e.key })
		switch {
		case child.entry(e.key) != &child.keys[i] || at < 0 && e.value.kind != null: // the decoder reports a duplicate
			out.keys = append(out.keys, e)
		case at >= 0 && e.value.kind == null:
			out.keys = slices.Delete(out.keys, at, at+1)
		case at >= 0:
			e.value = merge(out.keys[at].value, e.value, join(path, e.key))
			out.keys[at] = e
		}
	}
	return &out
}

// longForm returns the mapping that a shorthand stands for: {profile: wan} for network: wan.
func longForm(n *node, path string) *node {
	value, key := *n, "profile"
	switch {
	case n.kind == scalar && path == "network":
	case n.kind == scalar && path == "workload.load" && strings.EqualFold(n.text, "closed"):
		key, value.text = "closed", "true"
	default:
		return n
	}
	return &node{kind: mapping, at: n.at, keys: []entry{{key: key, at: n.at, value: &value}}}
}

// superseded reports whether child contradicts the field key of base without naming it.
func superseded(base, child *node, path, key string) bool {
	value := func(n *node, key string) string {
		if e := n.entry(key); e != nil {
			text, _ := expand(e.value.text) // substitute reports an error
			return strings.ToLower(text)
		}
		return ""
	}
	switch path {
	case "":
		return key == "description" && child.entry("name") != nil
	case "target": // settings belong to one kind
		kind := value(child, "kind")
		return key != "nodes" && key != "disk" && kind != "" && kind != cmp.Or(value(base, "kind"), target.Default)
	case "workload.load":
		return key == "closed" && value(child, "rate") != "" ||
			key == "rate" && slices.Contains(booleans[0], value(child, "closed"))
	}
	return false
}

// origin returns the file that a line belongs to and the line's number in it.
func (doc *document) origin(line int) (*document, int) {
	for _, p := range slices.Backward(doc.parents) {
		if line > p.before {
			return p.document, line - p.before
		}
	}
	return doc, line
}

// rebase rewrites relative paths, which count from the file that has them. Those of traces become absolute, so that the
// flattened source works anywhere. Those of an exec target stay relative, to doc's directory, because only a relative
// argument is mounted into the nodes.
func (doc *document) rebase() {
	home, _ := filepath.Abs(filepath.Dir(doc.name))
	doc.root.eachScalar("", func(n *node, path string) {
		from, _ := doc.origin(n.at.line)
		dir, _ := filepath.Abs(filepath.Dir(from.name))
		moved := func(file string) string {
			if rel, err := filepath.Rel(home, filepath.Join(dir, file)); err == nil && !filepath.IsAbs(file) {
				return "./" + filepath.ToSlash(rel)
			}
			return file
		}
		whole := strings.TrimPrefix(path, "vary.")
		path = ungrouped(whole)
		switch file, ok := strings.CutPrefix(n.text, "@"); {
		case ok && strings.HasSuffix(path, ".trace") && !filepath.IsAbs(file):
			n.text = "@" + filepath.Join(dir, file)
		case dir == home:
		case path == "target.image" || path == "target.rootfs" || path == "target.show":
			n.text = moved(n.text)
		case path == "target.command" || path == "target.client":
			rebaseCommand(n, doc.root.find(whole), dir, moved)
		case slices.Contains(scripts, path):
			n.text = program.ReplacePaths(n.text, dir, moved)
		}
	})
}

// rebaseCommand applies moved to the files that n names. n is all of command, or one word of it.
func rebaseCommand(n, command *node, dir string, moved func(string) string) {
	if n == command {
		words, err := program.Split(n.text)
		if err != nil {
			return // the decoder reports it
		}
		n.kind = list
		for _, w := range words {
			n.items = append(n.items, &node{at: n.at, text: w, variables: n.variables}) // visited next
		}
		return
	}
	isProgram := command != nil && len(command.items) > 0 && command.items[0] == n && strings.Contains(n.text, "/")
	_, missing := os.Stat(filepath.Join(dir, n.text))
	if isProgram || missing == nil && (strings.HasPrefix(n.text, "./") || strings.HasPrefix(n.text, "../")) {
		n.text = moved(n.text)
	}
}
