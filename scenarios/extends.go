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
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// maxExtendsDepth is the maximum length of a chain of files that extend each other.
const maxExtendsDepth = 16

// A parentFile is a file that a scenario inherits from through its extends field. Its line numbers continue after the
// last line of the preceding file in the chain of extends, so that a line number alone identifies the file.
type parentFile struct {
	*document
	lineOffset int // total number of lines in the preceding files
}

// openDocument parses a scenario or sweep file. It expands YAML aliases, merges in the files that the file extends, and
// substitutes environment variables.
func openDocument(src []byte, name string) (*document, Errors) {
	return (&document{name: name, text: yamldoc.Normalize(src)}).parseAndExpand()
}

// parseAndExpand parses doc.text. It expands YAML aliases, merges in the files that the text extends, and substitutes
// environment variables.
func (doc *document) parseAndExpand() (*document, Errors) {
	if err := doc.parseText(); err != nil {
		return nil, Errors{doc.yamlError(err)}
	}
	doc.root.EachNode(func(n *yamldoc.Node) { doc.treeDiffersFromText = doc.treeDiffersFromText || n.UsesAnchor })
	doc.hadSecrets = doc.findSecrets().Len() > 0
	if e := doc.root.Entry("extends"); e != nil {
		if doc.analysisOnly {
			return nil, Errors{doc.errorAt(e.Value, errors.New("a stored file cannot extend another"))}
		}
		doc.treeDiffersFromText = true
		doc.hasExternalInput = true
		doc.extendsLine = e.At.Line
	}
	keys := len(doc.root.Keys)
	if err := doc.mergeParent(doc.root, []string{doc.name}); err != nil {
		return nil, Errors{err}
	}
	// The number of keys also changes if mergeParent has removed top-level keys that start with "x-".
	doc.treeDiffersFromText = doc.treeDiffersFromText || len(doc.root.Keys) != keys
	if errs := doc.substituteVariables(); errs != nil {
		return nil, errs
	}
	if doc.treeDiffersFromText {
		doc.rebasePaths()
	}
	return doc, nil
}

// mergeParent merges into root the file that root extends. It also removes the top-level keys that start with "x-",
// which only hold YAML anchors. chain lists the files that have been read so far, and root is the YAML tree of the last
// file in chain.
func (doc *document) mergeParent(root *yamldoc.Node, chain []string) *Error {
	root.Keys = slices.DeleteFunc(root.Keys, func(e yamldoc.Entry) bool { return strings.HasPrefix(e.Key, "x-") })
	i := slices.IndexFunc(root.Keys, func(e yamldoc.Entry) bool { return e.Key == "extends" })
	if i < 0 {
		return nil
	}
	e := root.Keys[i]
	root.Keys = slices.Delete(root.Keys, i, i+1)
	if e.Value.Kind != yamldoc.Scalar || root.Entry("extends") != nil {
		at := &yamldoc.Node{At: e.At, Raw: e.Key}
		return doc.errorAt(at,
			&spec.HintedError{Msg: "extends takes one file or built-in scenario", Hint: "write extends: base.yaml"})
	}
	name, src, err := readParent(e.Value.Text, chain)
	if err != nil {
		return doc.errorAt(e.Value, err)
	}
	p, parseErr := doc.addParent(name, src)
	if parseErr != nil {
		return p.yamlError(parseErr)
	}
	if p.root.Kind != yamldoc.Mapping {
		return doc.errorAt(e.Value, fmt.Errorf("%s is not a scenario: it has no fields", name))
	}
	if err := doc.mergeParent(p.root, append(chain, name)); err != nil {
		return err
	}
	*root = *mergeNodes(p.root, root, "")
	return nil
}

// addParent parses a file and appends it to the document's parents. The file is returned even after an error.
func (doc *document) addParent(name string, src []byte) (parentFile, error) {
	p := parentFile{&document{name: name, text: yamldoc.Normalize(src)}, len(doc.lines())}
	if err := p.parseText(); err != nil {
		return p, err
	}

	if n := len(doc.parents); n > 0 {
		p.lineOffset = doc.parents[n-1].lineOffset + len(doc.parents[n-1].lines())
	}
	p.root.EachNode(func(n *yamldoc.Node) { n.ShiftLines(p.lineOffset) })
	doc.parents = append(slices.Clip(doc.parents), p)
	return p, nil
}

// readParent reads the built-in scenario or the file that the last file of chain extends. extendsValue is the value of
// that file's extends field.
func readParent(extendsValue string, chain []string) (name string, src []byte, err error) {
	if name, err = expandVariables(extendsValue); err != nil {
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
		return "", nil, &spec.HintedError{
			Msg:  "no such file or built-in scenario: " + name,
			Hint: cmp.Or(nearest.Hint(short, builtinNames()), "the path is relative to the directory of this file"),
		}
	case err != nil:
		return "", nil, err
	case !info.Mode().IsRegular():
		return "", nil, fmt.Errorf("%s is not a regular file", name)
	case slices.ContainsFunc(chain, same):
		return "", nil, fmt.Errorf("extends forms a cycle: %s → %s", strings.Join(chain, " → "), name)
	case len(chain) > maxExtendsDepth:
		return "", nil, fmt.Errorf("more than %d levels of extends", maxExtendsDepth)
	}
	src, err = readFile(name)
	return name, src, err
}

// pathsReplacedWhole lists the mappings whose fields make sense only together. If a file extends another file, such a
// mapping replaces the inherited mapping as a whole instead of being merged with it.
var pathsReplacedWhole = []string{"workload.mix", "target.ready", "target.leader", "vary"}

// scriptFieldPaths lists the fields that hold a command that may use shell syntax, and the fields that hold the
// commands of the readiness and leader probes.
var scriptFieldPaths = []string{
	"target.init", "target.setup", "target.setup.command",
	"target.ready.command", "target.ready.shell", "target.leader.command", "target.leader.shell",
}

// mergeNodes returns child with the fields of base that child lacks. Mappings are merged. A list or scalar in child
// replaces the value in base, and null removes it.
func mergeNodes(base, child *yamldoc.Node, path string) *yamldoc.Node {
	if child.Kind == yamldoc.Mapping || path == "workload.load" {
		base = expandShorthand(base, path)
		child = expandShorthand(child, path)
	}
	if base.Kind != yamldoc.Mapping || child.Kind != yamldoc.Mapping ||
		slices.Contains(pathsReplacedWhole, stripGroupFromPath(path)) {
		return child
	}
	out := *child
	out.Keys = slices.DeleteFunc(slices.Clone(base.Keys), func(e yamldoc.Entry) bool {
		return isSuperseded(base, child, path, e.Key)
	})
	for i, e := range child.Keys {
		at := slices.IndexFunc(out.Keys, func(o yamldoc.Entry) bool { return o.Key == e.Key })
		switch {
		case child.Entry(e.Key) != &child.Keys[i] || (at < 0 && e.Value.Kind != yamldoc.Null):
			// A duplicate key is appended too, so that the decoder reports it.
			out.Keys = append(out.Keys, e)
		case at >= 0 && e.Value.Kind == yamldoc.Null:
			out.Keys = slices.Delete(out.Keys, at, at+1)
		case at >= 0:
			e.Value = mergeNodes(out.Keys[at].Value, e.Value, spec.JoinPath(path, e.Key))
			out.Keys[at] = e
		}
	}
	return &out
}

// expandShorthand returns the mapping that a shorthand stands for, such as {profile: wan} for network: wan. It returns
// any other node unchanged.
func expandShorthand(n *yamldoc.Node, path string) *yamldoc.Node {
	value := *n
	key := "profile"
	switch {
	case n.Kind == yamldoc.Scalar && path == "network":
	case n.Kind == yamldoc.Scalar && path == "workload.load" && strings.EqualFold(n.Text, "closed"):
		key = "closed"
		value.Text = "true"
	default:
		return n
	}
	return &yamldoc.Node{Kind: yamldoc.Mapping, At: n.At, Keys: []yamldoc.Entry{{Key: key, At: n.At, Value: &value}}}
}

// isSuperseded reports whether the field key of base must be dropped because it conflicts with another field of child.
func isSuperseded(base, child *yamldoc.Node, path, key string) bool {
	value := func(n *yamldoc.Node, key string) string {
		if e := n.Entry(key); e != nil {
			text, _ := expandVariables(e.Value.Text) // substituteVariables reports the error later
			return strings.ToLower(text)
		}
		return ""
	}
	switch path {
	case "":
		return key == "description" && child.Entry("name") != nil
	case "target": // If the child changes the target's kind, it inherits only the fields nodes and disk.
		kind := value(child, "kind")
		isShared := slices.Contains([]string{"nodes", "disk"}, key)
		return !isShared && kind != "" && kind != cmp.Or(value(base, "kind"), target.DefaultKind)
	case "timeline":
		return key == "needs_failover" && child.Entry("faults") != nil
	case "workload.load":
		return (key == "closed" && value(child, "rate") != "") ||
			(key == "rate" && slices.Contains(spec.BoolSpellings[0], value(child, "closed")))
	}
	return false
}

// fileOfLine converts a line number of the merged YAML tree to the file that contains the line, and to the line's
// number in that file.
func (doc *document) fileOfLine(line int) (*document, int) {
	for _, p := range slices.Backward(doc.parents) {
		if line > p.lineOffset {
			return p.document, line - p.lineOffset
		}
	}
	return doc, line
}

// rebasePaths rewrites the relative file paths in the merged tree, each of which is relative to the file in which it
// was written. The paths of trace files become absolute, so that the merged scenario works in any directory. The paths
// of an exec target become relative to doc's directory, because only a relative argument is mounted into the nodes.
func (doc *document) rebasePaths() {
	docDir, _ := filepath.Abs(filepath.Dir(doc.name))
	forEachScalar(doc.root, "", func(n *yamldoc.Node, path string) {
		from, _ := doc.fileOfLine(n.At.Line)
		dir, _ := filepath.Abs(filepath.Dir(from.name))
		rebase := func(file string) string {
			if rel, err := filepath.Rel(docDir, filepath.Join(dir, file)); err == nil && !filepath.IsAbs(file) {
				return "./" + filepath.ToSlash(rel)
			}
			return file
		}
		fullPath := strings.TrimPrefix(path, "vary.")
		path = stripGroupFromPath(fullPath)
		switch file, ok := strings.CutPrefix(n.Text, "@"); {
		case ok && strings.HasSuffix(path, ".trace") && !filepath.IsAbs(file):
			n.Text = "@" + filepath.Join(dir, file)
		case dir == docDir:
		case slices.Contains([]string{"workdir", "target.image", "target.rootfs", "target.show"}, path):
			n.Text = rebase(n.Text)
		case path == "target.command" || path == "target.client":
			rebaseCommand(n, doc.root.Find(fullPath), dir, rebase)
		case slices.Contains(scriptFieldPaths, path):
			n.Text = program.ReplacePaths(n.Text, dir, rebase)
		}
	})
}

// rebaseCommand applies rebase to the file paths in n, which is either the whole command or one word of it.
func rebaseCommand(n, command *yamldoc.Node, dir string, rebase func(string) string) {
	if n == command {
		words, err := program.SplitCommand(n.Text)
		if err != nil {
			return // the decoder reports the error
		}
		n.Kind = yamldoc.List
		for _, w := range words {
			// The caller's forEachScalar visits the new items next, and so rebases the path in each word of the
			// command.
			n.Items = append(n.Items, &yamldoc.Node{At: n.At, Text: w, Variables: n.Variables})
		}
		return
	}
	isProgram := command != nil && len(command.Items) > 0 && command.Items[0] == n && strings.Contains(n.Text, "/")
	_, statErr := os.Stat(filepath.Join(dir, n.Text))
	if isProgram || (statErr == nil && (strings.HasPrefix(n.Text, "./") || strings.HasPrefix(n.Text, "../"))) {
		n.Text = rebase(n.Text)
	}
}
