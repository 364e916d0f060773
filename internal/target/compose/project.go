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

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"

	"brownout/internal/plan"
)

// maxFile is the largest compose file, in bytes.
const maxFile = 4 << 20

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

// A project is a compose project while it is being resolved.
type project struct {
	*types.Project
	spec             Spec
	shared           plan.Program // the fields of the target itself
	draft            bool         // missing images are no error
	dir, shownDir    string       // the scenario's directory: absolute, and as the user named it
	home             string       // the first compose file's directory, absolute
	services         []*service   // in start order
	supply           []string     // commands that produce the missing images
	files            []sourceFile // for positions
	errors, warnings []Problem
	ignored          map[string][]string // by service; see [plan.Container.Ignored]
	notes            []string            // see [Draft.Notes]
}

type sourceFile struct {
	name string // relative to the working directory, as the user would open it
	root *yaml.Node
}

// open parses the compose files. It reports whether there is a project.
func (p *project) open(dir string) bool {
	var err error
	p.shownDir = dir
	p.ignored = map[string][]string{}
	if p.dir, err = filepath.Abs(dir); err != nil {
		p.failField("file", "", "%v", err)
		return false
	}
	var paths []string
	for _, name := range p.spec.Files {
		paths = append(paths, within(p.dir, name))
		p.read(within(dir, name))
	}
	if len(paths) == 0 {
		p.failField("file", "write file: ./compose.yaml", "target compose has no file")
	}
	if p.errors != nil {
		return false
	}
	if err := checkDotEnv(filepath.Dir(p.files[0].name)); err != nil {
		p.failField("file", "", "%v", err)
		return false
	}
	var env []string
	for name, value := range p.shared.Env {
		env = append(env, name+"="+value)
	}
	p.home = filepath.Dir(paths[0])
	var dotEnv []string
	if other, _ := p.fallback(filepath.Join(p.home, ".env"), false); other != "" {
		dotEnv = []string{other}
	}
	logged := captureLog(func() {
		var options *cli.ProjectOptions
		options, err = cli.NewProjectOptions(paths, cli.WithEnv(env), cli.WithOsEnv, cli.WithEnvFiles(dotEnv...),
			cli.WithDotEnv, cli.WithDefaultProfiles(p.spec.Profiles...), cli.WithoutEnvironmentResolution)
		if err != nil {
			return
		}
		registerVariables(options.Environment)
		if excess := p.checkBounds(options.Environment); excess != nil {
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
			unset = append(unset, find(`"(\w+)"`, text))
			p.warnings = append(p.warnings,
				Problem{Msg: strings.TrimSuffix(text, "."), Hint: "set it in .env or target.env"})
		}
	}
	if err != nil {
		p.failLoad(err, unset)
	}
	if p.errors != nil {
		return false
	}
	p.registerSecrets()
	return true
}

// readFile reads a regular file of bounded size. It never opens a device or a FIFO.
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
	return io.ReadAll(io.LimitReader(f, st.Size())) // a file of /proc has size 0, and may never end
}

// read parses a file for its positions, and reports errors in its syntax.
func (p *project) read(name string) {
	text, err := readFile(name, maxFile)
	if err != nil {
		p.failField("file", "paths are relative to the scenario's directory", "%v", err)
		return
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		problem := syntaxError(name, err.Error())
		problem.Msg += invisibleCause(string(text), problem.Line)
		p.errors = append(p.errors, problem)
		return
	}
	root := &doc
	if len(doc.Content) > 0 {
		root = doc.Content[0]
	}
	p.files = append(p.files, sourceFile{name, root})
}

// syntaxError takes the position out of a message of the YAML library.
func syntaxError(file, msg string) Problem {
	e := Problem{File: file, Line: 1, Col: 1, Msg: msg}
	if m := regexp.MustCompile(`.*line (\d+)(?:, column (\d+))?: (.*)`).FindStringSubmatch(msg); m != nil {
		line, _ := strconv.Atoi(m[1]) // digits or nothing
		col, _ := strconv.Atoi(m[2])
		if strings.Contains(msg, "while parsing") { // its parser counts lines from 0, its scanner from 1
			line++
		}
		e.Line = max(line, 1)
		e.Col = max(col, 1)
		e.Msg = "invalid YAML: " + m[3]
	}
	return e
}

// invisibleCause names white space that YAML does not accept, in the line of a syntax error or next to it.
func invisibleCause(text string, line int) string {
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

// failLoad locates an error of compose-go, which has no position, by the path or the service that it names. unset
// are the variables without a value.
func (p *project) failLoad(err error, unset []string) {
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
	p.errors = append(p.errors, p.at(path, hint, msg))
}

// at returns a problem at a path, or at its longest prefix that a file has. Later files override earlier ones.
func (p *project) at(path []string, hint, msg string) Problem {
	best := Problem{File: p.files[0].name, Line: 1, Col: 1, Msg: msg, Hint: hint}
	deepest := 0
	for _, f := range p.files {
		n := f.root
		for depth, name := range path {
			var key *yaml.Node
			key, n = child(n, name, 0)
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

// child returns an entry of a mapping, also through aliases and merge keys, or an item of a sequence.
func child(n *yaml.Node, name string, depth int) (key, value *yaml.Node) {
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
		if depth < 3 { // anchors may be cyclic
			key, value = child(m, name, depth+1)
			if key != nil {
				break
			}
		}
	}
	return key, value
}

// fail records an error at a key of a service.
func (p *project) fail(service, key, hint, format string, a ...any) {
	p.errors = append(p.errors, p.about(service, key, hint, fmt.Sprintf(format, a...)))
}

// warn records a warning at a key of a service.
func (p *project) warn(service, key, hint, format string, a ...any) {
	p.warnings = append(p.warnings, p.about(service, key, hint, fmt.Sprintf(format, a...)))
}

func (p *project) about(service, key, hint, msg string) Problem {
	return p.at(append([]string{"services", service}, strings.Split(key, ".")...), hint, msg)
}

// failField records an error at a field of the scenario's target.
func (p *project) failField(field, hint, format string, a ...any) {
	p.errors = append(p.errors, Problem{Field: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
}

// ordered returns the services after their dependencies, and otherwise in the order of the file.
func (p *project) ordered() (out []types.ServiceConfig) {
	names := slices.Sorted(maps.Keys(p.Services))
	lines := map[string]int{}
	for _, name := range names {
		lines[name] = p.about(name, "", "", "").Line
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

// portable returns a host path for the plan: relative to the scenario if it is near, so that the plan is the same in
// every checkout.
func (p *project) portable(path string) string {
	if rel, err := filepath.Rel(p.home, path); err == nil && !strings.HasPrefix(rel, "../..") {
		if rel, err = filepath.Rel(p.dir, path); err == nil {
			return rel
		}
	}
	return path
}

func within(dir, path string) string {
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
