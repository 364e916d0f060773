package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Copy returns the content of a scenario file for the directory to. The file means the same as source does in the
// directory from: its relative paths refer to the same files. source is self-contained, as [Load] returns it. comment
// replaces its comments, and is followed by the names of the environment variables that the file needs.
func Copy(source []byte, from, to, comment string) ([]byte, error) {
	root, err := yamldoc.Parse(yamldoc.Normalize(source))
	if err == nil {
		from, err = filepath.Abs(from)
	}
	if err == nil {
		to, err = filepath.Abs(to)
	}
	if err != nil {
		return nil, fmt.Errorf("copy scenario: %w", err)
	}

	// A command such as make can depend on its directory without naming any file.
	hasHostCommands := root.Find("workload.command") != nil || root.Entry("checks") != nil
	if hasHostCommands && root.Entry("workdir") == nil {
		root.Keys = append(root.Keys, spec.ScalarEntry("workdir", "."))
	}
	relocation{from, to}.rewrite(root, "")

	// Overrides add their fields at the top. Restore the usual order.
	order := fileSpec().FieldNames()
	slices.SortStableFunc(root.Keys, func(a, b yamldoc.Entry) int {
		return slices.Index(order, a.Key) - slices.Index(order, b.Key)
	})

	header := yamldoc.Comment(comment)
	if names := referencedVariables(root); names != nil {
		header += yamldoc.Comment("Secrets are left out. Set these environment variables: " + strings.Join(names, ", "))
	}
	return []byte(header + root.Readable()), nil
}

// LoadCopy loads a file that [Copy] has made from the result of [LoadForSearch] for original and set. The file holds no
// secrets, so those that the environment lacks come from the original.
func LoadCopy(file, original string, set []string) (*Scenario, []byte, error) {
	src, name, err := readScenario(original)
	if err != nil {
		return nil, nil, err
	}
	origin, errs := openDocument(src, name)
	if errs == nil {
		errs = origin.applyOverrides(set)
	}
	if errs != nil {
		return nil, nil, errs
	}

	if src, err = readFile(file); err != nil {
		return nil, nil, fmt.Errorf("read scenario: %w", err)
	}
	doc := &document{name: file, text: yamldoc.Normalize(src), fallbackSecrets: origin.findSecrets()}
	origin.root.EachNode(func(n *yamldoc.Node) {
		doc.fallbackVariables = append(doc.fallbackVariables, n.Variables...)
	})
	if _, errs := doc.parseAndExpand(); errs != nil {
		return nil, nil, errs
	}
	return doc.load(src, nil)
}

// The fields that may name files of the host, as paths without list indexes and groups. Other text, such as the body of
// a request, is never rewritten.
var (
	fileFieldRegexp = regexp.MustCompile(`^(workdir|target\.(image|rootfs|show|file|tls\.(ca|cert|key)))$`)
	// These commands run inside a node.
	nodeCommandRegexp = regexp.MustCompile(`^(` +
		`target\.(command|client|init|setup|setup\.command)|` +
		`target\.(services\..+\.)?(ready|leader|position)\.(command|shell)|` +
		`target\.actions\.\w+\.\w+(\.(command|node_command|verify))?|` +
		`timeline\.(actions|fixes)\.(exec|node\.restart)\.(command|verify))$`)
)

// A relocation moves a scenario between two directories, whose paths are absolute.
type relocation struct{ from, to string }

// rewrite changes the relative file paths at and below n, the node at path.
func (r relocation) rewrite(n *yamldoc.Node, path string) {
	for _, e := range n.Keys {
		if path == "checks" && n.Entry("on") != nil { // such a check runs inside nodes, like a setup step
			r.rewrite(e.Value, spec.JoinPath("target.setup", e.Key))
		} else {
			r.rewrite(e.Value, spec.JoinPath(path, e.Key))
		}
	}

	field := stripGroupFromPath(path)
	isCommand := nodeCommandRegexp.MatchString(field)
	isArgv := isCommand && field != "target.setup" // which is a list of commands
	for i, item := range n.Items {
		switch {
		case !isArgv:
			r.rewrite(item, path)
		case r.namesFile(item.Text, i == 0):
			item.Text = r.rebase(item.Text)
		default: // The argument may be a script, or a flag with a value.
			item.Text = r.rewriteCommand(item.Text, false)
		}
	}

	if n.Kind == yamldoc.Scalar && isCommand {
		n.Text = r.rewriteCommand(n.Text, true)
	} else if n.Kind == yamldoc.Scalar {
		n.Text = r.rewriteValue(n.Text, field)
	}
}

// rewriteValue rewrites the value of a field that is not a command.
func (r relocation) rewriteValue(text, field string) string {
	before, after, isPair := strings.Cut(text, "=")
	switch {
	case field == "target.env_fallback" && isPair:
		return r.rebase(before) + "=" + r.rebase(after)
	case field == "target.images" && isPair:
		return before + "=" + r.rebase(after)
	case field == "target.env_fallback" || field == "target.images" || fileFieldRegexp.MatchString(field):
		return r.rebase(text)
	}

	isTrace := strings.HasPrefix(field, "timeline.faults.") && strings.HasSuffix(field, ".trace")
	if file, ok := strings.CutPrefix(text, "@"); ok && isTrace {
		return "@" + r.rebase(file)
	}
	return text
}

var commandWordRegexp = regexp.MustCompile(`[^\s"'=<>;&|()@,]+`)

// rewriteCommand rewrites the words of a command line or script that name files.
func (r relocation) rewriteCommand(text string, startsWithProgram bool) string {
	argv, _ := program.ScriptArgv(text)                              // invalid text is no script
	resolvesFlagValues := len(argv) > 1 && argv[len(argv)-1] == text // a script is one argument of sh

	var out strings.Builder
	done := 0
	for i, span := range commandWordRegexp.FindAllStringIndex(text, -1) {
		start, end := span[0], span[1]
		before := text[:start]
		isProgram := startsWithProgram && i == 0

		// A path in quotes may contain spaces.
		if length := strings.IndexAny(text[start:], `"'`); length > 0 {
			isQuoted := strings.HasSuffix(before, text[start+length:][:1])
			if isQuoted && r.namesFile(text[start:start+length], isProgram) {
				end = start + length
			}
		}

		isInSandbox := !resolvesFlagValues && strings.HasSuffix(before, "=") // as in --data=./data
		if start < done || isInSandbox || !r.namesFile(text[start:end], isProgram) {
			continue
		}

		file := r.rebase(text[start:end])
		if _, openQuote := program.SplitCommand(before); openQuote == nil && strings.ContainsAny(file, shellSpecials) {
			file = "'" + strings.ReplaceAll(file, "'", `'\''`) + "'"
		}
		out.WriteString(text[done:start] + file)
		done = end
	}
	return out.String() + text[done:]
}

// shellSpecials holds the characters that need quotes in a command line.
const shellSpecials = " '\"$`\\|&;<>()*?[#"

// namesFile reports whether a word of a command is the relative path of an existing file of the host.
func (r relocation) namesFile(word string, isProgram bool) bool {
	looksLikePath := strings.HasPrefix(word, "./") || strings.HasPrefix(word, "../")
	if isProgram {
		looksLikePath = strings.Contains(word, "/")
	}
	if !looksLikePath || filepath.IsAbs(word) {
		return false
	}

	_, err := os.Stat(filepath.Join(r.from, word))
	return err == nil
}

// rebase returns the path by which the new directory reaches a file.
func (r relocation) rebase(file string) string {
	isFixed := file == "" || filepath.IsAbs(file) || strings.HasPrefix(file, "${")
	rel, err := filepath.Rel(r.to, filepath.Join(r.from, file))
	if isFixed || err != nil {
		return file
	}

	// If the directory is below a symlink, ".." depends on the path by which the user names it. The root is its own
	// parent, so a detour through it works for both paths. An absolute path would not be mounted into the nodes.
	target, realTo := filepath.Join(r.from, file), resolveSymlinks(r.to)
	if resolveSymlinks(filepath.Join(realTo, rel)) != resolveSymlinks(target) {
		depth := max(strings.Count(r.to, "/"), strings.Count(realTo, "/"))
		return filepath.Join(strings.Repeat("../", depth), target)
	}

	if rel == ".." || strings.HasPrefix(rel, "../") {
		return rel
	}
	return "./" + rel
}

// resolveSymlinks resolves the symlinks in the part of an absolute path that exists.
func resolveSymlinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(resolveSymlinks(parent), filepath.Base(path))
	}
	return path
}
