package compose

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"

	"brownout/internal/escape/textfile"
	"brownout/internal/plan"
)

// maxFileBytes is the size limit of a compose file and of the files that it refers to.
const maxFileBytes = 4 << 20

// A Problem is an error or a warning. Its position is in a compose file, or else at a field of the scenario's target.
type Problem struct {
	File      string
	Line, Col int
	Field     string
	Msg, Hint string
}

func (p Problem) String() string {
	text := p.Msg
	if p.Hint != "" {
		text += "; " + p.Hint
	}
	if p.Line > 0 {
		return fmt.Sprintf("%s:%d: %s", p.File, p.Line, text)
	}
	return text
}

// A project holds the state of a compose project while it is being resolved.
type project struct {
	*types.Project
	spec           Spec
	targetDefaults plan.Program // program fields that the scenario sets on the target as a whole
	// isDraft is true while [NewDraft] generates a starter scenario. Missing images are then not an error.
	isDraft          bool
	dir, displayDir  string       // the scenario's directory, as an absolute path and as the user wrote it
	projectDir       string       // absolute path of the first compose file's directory
	services         []*service   // the services that have nodes, in start order
	imageFetchCmds   []string     // commands that produce the missing images
	files            []sourceFile // the parsed compose files, used to find the positions of problems
	errors, warnings []Problem
	ignored          map[string][]string // ignored settings by service name; see [plan.Container.Ignored]
	notes            []string            // explanations for the user; see [Draft.Notes]
}

type sourceFile struct {
	name string // path relative to the working directory, as the user would open it
	root *yaml.Node
}

// load parses the compose files and reports whether it succeeded.
func (p *project) load(dir string) bool {
	var err error
	p.displayDir = dir
	p.ignored = map[string][]string{}
	if p.dir, err = filepath.Abs(dir); err != nil {
		p.addFieldError("file", "", "%v", err)
		return false
	}
	var paths []string
	for _, name := range p.spec.Files {
		paths = append(paths, resolvePath(p.dir, name))
		p.parseSource(resolvePath(dir, name))
	}
	if len(paths) == 0 {
		p.addFieldError("file", "write file: ./compose.yaml", "target compose has no file")
	}
	if p.errors != nil {
		return false
	}
	if err := checkDotEnv(filepath.Dir(p.files[0].name)); err != nil {
		p.addFieldError("file", "", "%v", err)
		return false
	}
	var env []string
	for name, value := range p.targetDefaults.Env {
		env = append(env, name+"="+value)
	}
	p.projectDir = filepath.Dir(paths[0])
	var dotEnv []string
	if other, _ := p.envFallback(filepath.Join(p.projectDir, ".env"), false); other != "" {
		dotEnv = []string{other}
	}
	logged := captureLog(func() {
		var options *cli.ProjectOptions
		options, err = cli.NewProjectOptions(paths, cli.WithEnv(env), cli.WithOsEnv, cli.WithEnvFiles(dotEnv...),
			withDotEnv, cli.WithDefaultProfiles(p.spec.Profiles...), cli.WithoutEnvironmentResolution)
		if err != nil {
			return
		}
		registerVariables(options.Environment)
		if excess := p.checkSizeLimits(options.Environment); excess != nil {
			p.errors = append(p.errors, *excess)
			return
		}
		p.Project, err = options.LoadProject(context.Background())
		if err == nil {
			err = p.resolveEnvironment()
		}
	})
	var unset []string
	for _, text := range logged {
		if strings.Contains(text, "variable is not set") {
			unset = append(unset, findLastMatch(`"(\w+)"`, text))
			p.warnings = append(p.warnings,
				Problem{Msg: strings.TrimSuffix(text, "."), Hint: "set it in .env or target.env"})
		}
	}
	if err != nil {
		p.addLoadError(err, unset)
	}
	if p.errors != nil {
		return false
	}
	p.registerSecrets()
	return true
}

// readFile reads a regular file of at most limit bytes. It never opens a device or a FIFO.
func readFile(name string, limit int64) ([]byte, error) {
	st, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !st.Mode().IsRegular() || st.Size() > limit {
		return nil, fmt.Errorf("%s is not a file of at most %d bytes", name, limit)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, st.Size())) // A file in /proc reports size 0, and reading it may never end.
}

// parseSource parses a compose file to obtain the positions of its keys, and records any syntax error.
func (p *project) parseSource(name string) {
	text, err := readFile(name, maxFileBytes)
	if err != nil {
		p.addFieldError("file", "paths are relative to the scenario's directory", "%v", err)
		return
	}
	text = textfile.Decode(text)
	for i, line := range strings.Split(string(text), "\n") {
		if !utf8.ValidString(line) { // As in Docker, a comment is no exception.
			p.errors = append(p.errors, Problem{File: name, Line: i + 1, Col: 1, Msg: notUTF8, Hint: textfile.Remedy})
			return
		}
	}

	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		problem := newSyntaxProblem(name, err.Error())
		problem.Msg += whitespaceHint(string(text), problem.Line)
		p.errors = append(p.errors, problem)
		return
	}
	root := &doc
	if len(doc.Content) > 0 {
		root = doc.Content[0]
	}
	p.files = append(p.files, sourceFile{name, root})
}

// newSyntaxProblem converts an error message of the YAML library to a Problem, extracting the position from the
// message.
func newSyntaxProblem(file, msg string) Problem {
	e := Problem{File: file, Line: 1, Col: 1, Msg: msg}
	if m := regexp.MustCompile(`.*line (\d+)(?:, column (\d+))?: (.*)`).FindStringSubmatch(msg); m != nil {
		line, _ := strconv.Atoi(m[1]) // The submatches are digits or empty, and an empty one yields 0.
		col, _ := strconv.Atoi(m[2])
		// The library's parser counts lines from 0, while its scanner counts from 1.
		if strings.Contains(msg, "while parsing") {
			line++
		}
		e.Line = max(line, 1)
		e.Col = max(col, 1)
		e.Msg = "invalid YAML: " + m[3]
	}
	return e
}

// whitespaceHint returns a hint about white space that YAML does not accept, on or next to the line of a syntax error.
// It returns "" if there is none.
func whitespaceHint(text string, line int) string {
	lines := strings.Split(text, "\n")
	for n := max(line-1, 1); n <= min(line+1, len(lines)); n++ {
		switch rest := strings.TrimLeft(lines[n-1], " "); {
		case strings.HasPrefix(rest, "\t"):
			return fmt.Sprintf("; line %d is indented with a tab: use spaces", n)
		case strings.Contains(rest, "\u00a0"):
			return fmt.Sprintf("; line %d has a no-break space (U+00A0): use a plain space", n)
		}
	}
	return ""
}

// addLoadError records an error of compose-go. Such an error has no position in a file, so addLoadError infers the
// position from the key path or the service that the message names. unset lists the variables without a value.
func (p *project) addLoadError(err error, unset []string) {
	msg := strings.ReplaceAll(err.Error(), p.dir+string(filepath.Separator), "")
	msg = regexp.MustCompile(`^validating \S+: +`).ReplaceAllString(msg, "")
	if key, ok := strings.CutSuffix(msg, " false schema"); ok {
		msg = key + " is not a key of the compose specification"
	}
	var path []string
	if m := regexp.MustCompile(`\b(services|volumes|networks|secrets|configs)[.\[][^\s:]+`).FindString(msg); m != "" {
		path = strings.FieldsFunc(m, func(r rune) bool { return strings.ContainsRune(`.[]'"`, r) })
	} else if m := regexp.MustCompile(`(?:service "|cycle detected: )([\w.-]+)`).FindStringSubmatch(msg); m != nil {
		path = []string{"services", m[1]}
	}
	if m := regexp.MustCompile(`additional properties '([^']+)'`).FindStringSubmatch(msg); m != nil {
		path = append(path, m[1])
	}
	for phrase, key := range map[string]string{
		"depends on undefined": "depends_on", "cycle detected": "depends_on", "undefined volume": "volumes",
		"undefined network": "networks", "undefined secret": "secrets", "undefined config": "configs",
	} {
		if len(path) == 2 && strings.Contains(msg, phrase) {
			path = append(path, key)
		}
	}
	var hint string
	if unset != nil {
		hint = "variables without a value: " + strings.Join(unset[:min(len(unset), 8)], ", ") + "; set them in .env"
	}
	p.errors = append(p.errors, p.problemAt(path, hint, msg))
}

// problemAt returns a problem positioned at a key path, or at the longest prefix of the path that a compose file
// contains. Later files override earlier ones.
func (p *project) problemAt(path []string, hint, msg string) Problem {
	best := Problem{File: p.files[0].name, Line: 1, Col: 1, Msg: msg, Hint: hint}
	deepest := 0
	for _, f := range p.files {
		n := f.root
		for depth, name := range path {
			var key *yaml.Node
			key, n = lookupChild(n, name, 0)
			if key == nil {
				break
			}
			if depth >= deepest {
				best.File = f.name
				best.Line = key.Line
				best.Col = key.Column
				deepest = depth
			}
		}
	}
	return best
}

// lookupChild returns the entry of a mapping with the given name, following aliases and merge keys. For a sequence,
// name is the index of an item.
func lookupChild(n *yaml.Node, name string, depth int) (key, value *yaml.Node) {
	if n.Alias != nil {
		n = n.Alias
	}
	if i, err := strconv.Atoi(name); n.Kind == yaml.SequenceNode && err == nil && i >= 0 && i < len(n.Content) {
		return n.Content[i], n.Content[i]
	}
	var merged []*yaml.Node
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		switch k, v := n.Content[i], n.Content[i+1]; {
		case k.Value == name:
			return k, v
		case k.Value == "<<" && v.Kind == yaml.SequenceNode:
			merged = append(merged, v.Content...)
		case k.Value == "<<":
			merged = append(merged, v)
		}
	}
	for _, m := range merged[:min(len(merged), 8)] {
		if depth < 3 { // Limit the depth, because anchors may be cyclic.
			key, value = lookupChild(m, name, depth+1)
			if key != nil {
				break
			}
		}
	}
	return key, value
}

// addError records an error at a key of a service.
func (p *project) addError(service, key, hint, format string, a ...any) {
	p.errors = append(p.errors, p.serviceProblem(service, key, hint, fmt.Sprintf(format, a...)))
}

// addWarning records a warning at a key of a service.
func (p *project) addWarning(service, key, hint, format string, a ...any) {
	p.warnings = append(p.warnings, p.serviceProblem(service, key, hint, fmt.Sprintf(format, a...)))
}

func (p *project) serviceProblem(service, key, hint, msg string) Problem {
	return p.problemAt(append([]string{"services", service}, strings.Split(key, ".")...), hint, msg)
}

// addFieldError records an error at a field of the scenario's target.
func (p *project) addFieldError(field, hint, format string, a ...any) {
	p.errors = append(p.errors, Problem{Field: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
}

// servicesInStartOrder returns the services with each one after its dependencies, and otherwise in the order of the
// file.
func (p *project) servicesInStartOrder() (out []types.ServiceConfig) {
	names := slices.Sorted(maps.Keys(p.Services))
	lines := map[string]int{}
	for _, name := range names {
		lines[name] = p.serviceProblem(name, "", "", "").Line
	}
	slices.SortStableFunc(names, func(a, b string) int { return lines[a] - lines[b] })
	seen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		if seen[name] {
			return
		}
		seen[name] = true
		for _, other := range names {
			if _, ok := p.Services[name].DependsOn[other]; ok {
				visit(other)
			}
		}
		out = append(out, p.Services[name])
	}
	for _, name := range names {
		visit(name)
	}
	return out
}

// portablePath returns a host path for the plan. A path in or near the project's directory becomes relative to the
// scenario, so that the plan is the same in every checkout.
func (p *project) portablePath(path string) string {
	if rel, err := filepath.Rel(p.projectDir, path); err == nil && !strings.HasPrefix(rel, "../..") {
		if rel, err = filepath.Rel(p.dir, path); err == nil {
			return rel
		}
	}
	return path
}

// resolvePath returns path if it is absolute, and otherwise joins it to dir.
func resolvePath(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// logMu guards logrus' global logger, to which compose-go writes its warnings.
var logMu sync.Mutex

// captureLog returns the distinct messages that compose-go logs during f, sorted.
func captureLog(f func()) []string {
	logMu.Lock()
	defer logMu.Unlock()
	log := logrus.StandardLogger()
	hook := &logHook{}
	defer log.SetOutput(log.Out)
	log.SetOutput(io.Discard)
	defer log.ReplaceHooks(log.ReplaceHooks(logrus.LevelHooks{logrus.WarnLevel: {hook}}))
	f()
	slices.Sort(hook.messages)
	return slices.Compact(hook.messages)
}

type logHook struct{ messages []string }

func (*logHook) Levels() []logrus.Level { return []logrus.Level{logrus.WarnLevel} }

func (h *logHook) Fire(e *logrus.Entry) error {
	h.messages = append(h.messages, e.Message)
	return nil
}
