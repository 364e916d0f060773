package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/compose-spec/compose-go/v2/template"
	"go.yaml.in/yaml/v4"
)

// Limits on the size of a project, including all files that it includes or extends.
const (
	maxFiles  = 200
	maxValues = 100_000 // maximum number of YAML values, after aliases and port ranges are expanded
	portCost  = 8       // number of values that each port of a range expands to
)

// A limitChecker measures everything that compose-go will read and expand before the library runs, because the library
// has no size limits of its own.
type survey struct {
	env      map[string]string
	extended map[string]bool
	files    int
	values   int
	bytes    int
	problem  *Problem // the first problem found, or nil
}

// checkBounds returns the first place where the project exceeds a size limit, or nil. env holds the variables to
// substitute in paths.
func (p *project) checkBounds(env map[string]string) *Problem {
	s := survey{env: env, extended: map[string]bool{}}
	for _, f := range p.files {
		s.composeFile(f, filepath.Dir(p.files[0].name))
	}
	return s.problem
}

// checkDotEnv returns an error if dir has a .env file that is too large, unreadable or not a regular file.
func checkDotEnv(dir string) error {
	name := filepath.Join(dir, ".env")
	if st, err := os.Stat(name); err != nil || st.IsDir() {
		return nil
	}
	_, err := readFile(name, maxFile)
	return err
}

func (s *survey) fail(f sourceFile, n *yaml.Node, format string, a ...any) {
	s.problem = cmp.Or(s.problem, &Problem{File: f.name, Line: n.Line, Col: n.Column, Msg: fmt.Sprintf(format, a...)})
}

func (s *survey) count(f sourceFile, n *yaml.Node, values, bytes int) {
	s.values += values
	s.bytes += bytes
	if s.values > maxValues || s.bytes > 2*maxFile {
		s.fail(f, n, "with its aliases, port ranges and files, the project has more than %d values or %d bytes",
			maxValues, 2*maxFile)
	}
}

// countValues counts the values at and below n. The limit on values also stops a cycle of aliases.
func (s *survey) expand(f sourceFile, n *yaml.Node) {
	n = cmp.Or(n.Alias, n)
	s.count(f, n, 1, len(n.Value))
	for _, below := range n.Content {
		if s.problem == nil {
			s.expand(f, below)
		}
	}
}

// checkFile checks a compose file whose paths are relative to dir.
func (s *survey) composeFile(f sourceFile, dir string) {
	s.expand(f, f.root)
	if s.problem != nil {
		return
	}
	for _, include := range items(f.root, "include") {
		for _, n := range items(include, "env_file") {
			s.read(f, n, dir)
		}
		home := ""
		for _, n := range items(include, "project_directory") {
			home = within(dir, s.text(n))
		}
		for _, n := range orField(include, "path") {
			home = cmp.Or(home, filepath.Dir(within(dir, s.text(n))))
			if err := checkDotEnv(home); err != nil {
				s.fail(f, n, "%v", err)
			}
			s.follow(f, n, dir, home)
		}
	}
	for _, services := range items(f.root, "services") {
		for i := 1; i < len(services.Content); i += 2 {
			s.service(f, services.Content[i], dir)
		}
	}
}

var portRange = regexp.MustCompile(`(\d{1,5})-(\d{1,5})(/\w+)?$`)

func (s *survey) service(f sourceFile, service *yaml.Node, dir string) {
	for _, entry := range append(items(service, "env_file"), items(service, "label_file")...) {
		for _, n := range orField(entry, "path") {
			s.read(f, n, dir)
		}
	}
	for _, n := range items(service, "ports") {
		if m := portRange.FindStringSubmatch(s.text(n)); m != nil {
			first, _ := strconv.Atoi(m[1]) // The pattern matches only digits, so Atoi cannot fail.
			last, _ := strconv.Atoi(m[2])
			s.count(f, n, portCost*max(last-first, 0), 0)
		}
	}
	for _, extends := range items(service, "extends") {
		for _, n := range items(extends, "file") {
			if name := within(dir, s.text(n)); !s.extended[name] {
				s.extended[name] = true
				s.follow(f, n, dir, filepath.Dir(name))
			}
		}
	}
}

// readReferenced returns the content of the file that n names. It ignores a missing file, which compose-go reports
// later.
func (s *survey) read(f sourceFile, n *yaml.Node, dir string) []byte {
	name := s.text(n)
	if s.problem != nil || name == "" || name == os.DevNull {
		return nil
	}
	text, err := readFile(within(dir, name), maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		s.fail(f, n, "%v", err)
	}
	s.count(f, n, 0, len(text))
	return text
}

// checkReferenced checks the compose file that n names, relative to dir. The paths inside that file are relative to
// home.
func (s *survey) follow(f sourceFile, n *yaml.Node, dir, home string) {
	s.files++
	if s.files > maxFiles {
		s.fail(f, n, "include and extends form a cycle, or load more than %d files", maxFiles)
	}
	var doc yaml.Node
	if yaml.Unmarshal(s.read(f, n, dir), &doc) == nil && len(doc.Content) > 0 {
		s.composeFile(sourceFile{within(dir, s.text(n)), doc.Content[0]}, home)
	}
}

// interpolate returns the value of a scalar with its variables substituted.
func (s *survey) text(n *yaml.Node) string {
	// compose-go reports substitution errors later.
	text, _ := template.SubstituteWithOptions(n.Value, func(name string) (string, bool) {
		value, ok := s.env[name]
		return value, ok
	}, template.WithoutLogging)
	return text
}

// itemsOf returns the items of the list at a key of n. A value that is not a list is returned as the only item.
func items(n *yaml.Node, key string) (out []*yaml.Node) {
	_, value := child(n, key, 0)
	if value == nil {
		return nil
	}
	value = cmp.Or(value.Alias, value)
	if value.Kind != yaml.SequenceNode {
		return []*yaml.Node{value}
	}
	for _, item := range value.Content {
		out = append(out, cmp.Or(item.Alias, item))
	}
	return out
}

// scalarOrItemsOf handles the short and the long syntax of a compose field. It returns n itself if n is a scalar, and
// otherwise the items at key.
func orField(n *yaml.Node, key string) []*yaml.Node {
	if n.Kind == yaml.ScalarNode {
		return []*yaml.Node{n}
	}
	return items(n, key)
}
