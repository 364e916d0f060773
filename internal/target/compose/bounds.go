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
	maxFiles      = 200
	maxValues     = 100_000 // maximum number of YAML values, after aliases and port ranges are expanded
	valuesPerPort = 8       // number of values that each port of a range expands to
)

// A limitChecker measures everything that compose-go will read and expand before the library runs, because the library
// has no size limits of its own.
type limitChecker struct {
	env map[string]string
	// extendedFiles holds the files named by an "extends" key that have already been checked.
	extendedFiles map[string]bool
	fileCount     int
	valueCount    int
	byteCount     int
	problem       *Problem // the first problem found, or nil
}

// checkSizeLimits returns the first place where the project exceeds a size limit, or nil. env holds the variables to
// substitute in paths.
func (p *project) checkSizeLimits(env map[string]string) *Problem {
	s := limitChecker{env: env, extendedFiles: map[string]bool{}}
	for _, f := range p.files {
		s.checkFile(f, filepath.Dir(p.files[0].name))
	}
	return s.problem
}

// checkDotEnv returns an error if dir has a .env file that is too large, unreadable or not a regular file.
func checkDotEnv(dir string) error {
	name := filepath.Join(dir, ".env")
	if st, err := os.Stat(name); err != nil || st.IsDir() {
		return nil
	}
	_, err := readFile(name, maxFileBytes)
	return err
}

func (c *limitChecker) recordProblem(f sourceFile, n *yaml.Node, format string, a ...any) {
	c.problem = cmp.Or(c.problem, &Problem{File: f.name, Line: n.Line, Col: n.Column, Msg: fmt.Sprintf(format, a...)})
}

func (c *limitChecker) addToTotals(f sourceFile, n *yaml.Node, values, bytes int) {
	c.valueCount += values
	c.byteCount += bytes
	if c.valueCount > maxValues || c.byteCount > 2*maxFileBytes {
		c.recordProblem(f, n, "with its aliases, port ranges and files, the project has more than %d values or %d bytes",
			maxValues, 2*maxFileBytes)
	}
}

// countValues counts the values at and below n. The limit on values also stops a cycle of aliases.
func (c *limitChecker) countValues(f sourceFile, n *yaml.Node) {
	n = cmp.Or(n.Alias, n)
	c.addToTotals(f, n, 1, len(n.Value))
	for _, below := range n.Content {
		if c.problem == nil {
			c.countValues(f, below)
		}
	}
}

// checkFile checks a compose file whose paths are relative to dir.
func (c *limitChecker) checkFile(f sourceFile, dir string) {
	c.countValues(f, f.root)
	if c.problem != nil {
		return
	}
	for _, include := range itemsOf(f.root, "include") {
		for _, n := range itemsOf(include, "env_file") {
			c.readReferenced(f, n, dir)
		}
		home := ""
		for _, n := range itemsOf(include, "project_directory") {
			home = resolvePath(dir, c.interpolate(n))
		}
		for _, n := range scalarOrItemsOf(include, "path") {
			home = cmp.Or(home, filepath.Dir(resolvePath(dir, c.interpolate(n))))
			if err := checkDotEnv(home); err != nil {
				c.recordProblem(f, n, "%v", err)
			}
			c.checkReferenced(f, n, dir, home)
		}
	}
	for _, services := range itemsOf(f.root, "services") {
		for i := 1; i < len(services.Content); i += 2 {
			c.checkService(f, services.Content[i], dir)
		}
	}
}

var portRangePattern = regexp.MustCompile(`(\d{1,5})-(\d{1,5})(/\w+)?$`)

func (c *limitChecker) checkService(f sourceFile, service *yaml.Node, dir string) {
	for _, entry := range append(itemsOf(service, "env_file"), itemsOf(service, "label_file")...) {
		for _, n := range scalarOrItemsOf(entry, "path") {
			c.readReferenced(f, n, dir)
		}
	}
	for _, n := range itemsOf(service, "ports") {
		if m := portRangePattern.FindStringSubmatch(c.interpolate(n)); m != nil {
			first, _ := strconv.Atoi(m[1]) // The pattern matches only digits, so Atoi cannot fail.
			last, _ := strconv.Atoi(m[2])
			c.addToTotals(f, n, valuesPerPort*max(last-first, 0), 0)
		}
	}
	for _, extends := range itemsOf(service, "extends") {
		for _, n := range itemsOf(extends, "file") {
			if name := resolvePath(dir, c.interpolate(n)); !c.extendedFiles[name] {
				c.extendedFiles[name] = true
				c.checkReferenced(f, n, dir, filepath.Dir(name))
			}
		}
	}
}

// readReferenced returns the content of the file that n names. It ignores a missing file, which compose-go reports
// later.
func (c *limitChecker) readReferenced(f sourceFile, n *yaml.Node, dir string) []byte {
	name := c.interpolate(n)
	if c.problem != nil || name == "" || name == os.DevNull {
		return nil
	}
	text, err := readFile(resolvePath(dir, name), maxFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		c.recordProblem(f, n, "%v", err)
	}
	c.addToTotals(f, n, 0, len(text))
	return text
}

// checkReferenced checks the compose file that n names. n's path is relative to dir, and the paths inside the named
// file are relative to innerDir.
func (c *limitChecker) checkReferenced(f sourceFile, n *yaml.Node, dir, innerDir string) {
	c.fileCount++
	if c.fileCount > maxFiles {
		c.recordProblem(f, n, "include and extends form a cycle, or load more than %d files", maxFiles)
	}
	var doc yaml.Node
	if yaml.Unmarshal(c.readReferenced(f, n, dir), &doc) == nil && len(doc.Content) > 0 {
		c.checkFile(sourceFile{resolvePath(dir, c.interpolate(n)), doc.Content[0]}, innerDir)
	}
}

// interpolate returns the value of a scalar with its variables substituted.
func (c *limitChecker) interpolate(n *yaml.Node) string {
	// compose-go reports substitution errors later.
	text, _ := template.SubstituteWithOptions(n.Value, func(name string) (string, bool) {
		value, ok := c.env[name]
		return value, ok
	}, template.WithoutLogging)
	return text
}

// itemsOf returns the items of the list at a key of n. A value that is not a list is returned as the only item.
func itemsOf(n *yaml.Node, key string) (out []*yaml.Node) {
	_, value := lookupChild(n, key, 0)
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
func scalarOrItemsOf(n *yaml.Node, key string) []*yaml.Node {
	if n.Kind == yaml.ScalarNode {
		return []*yaml.Node{n}
	}
	return itemsOf(n, key)
}
