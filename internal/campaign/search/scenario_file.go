package search

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"brownout/internal/run"
	"brownout/scenarios"
)

// Write saves a case as a scenario that starts with comment, and returns its path.
func (l *Lab) Write(c Case, name string, seed uint64, comment string) (string, error) {
	source, err := l.Testbed.Source(c, "name="+name, fmt.Sprintf("seed=%d", seed))
	if err == nil {
		source, err = scenarios.Copy(source, l.From, l.Dir, comment)
	}
	if err != nil {
		return "", err
	}

	path := filepath.Join(l.Dir, name+".yaml")
	if err := run.WriteFile(path, source); err != nil {
		return "", err
	}
	return path, nil
}

// ScenarioForDir reads a file that [Lab.Write] has saved, and returns the content that it must have in dir.
func ScenarioForDir(file, dir string) ([]byte, error) {
	source, err := fs.ReadFile(run.FS(filepath.Dir(file)), filepath.Base(file))
	if err != nil {
		return nil, err
	}

	var comment strings.Builder
	for line := range strings.Lines(string(source)) {
		text, isComment := strings.CutPrefix(line, "#")
		if !isComment {
			break
		}
		comment.WriteString(strings.TrimPrefix(text, " "))
	}
	return scenarios.Copy(source, filepath.Dir(file), dir, comment.String())
}
