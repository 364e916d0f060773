package install

import (
	"fmt"
	"strings"
)

// A Recipe describes how to find or build a target's program.
type Recipe struct {
	Name    string   // as in "brownout target build NAME@VERSION"
	Program string   // name of the executable on the PATH
	Package string   // import path of its main package
	Known   []string // tested versions, oldest first
}

// resolve returns the full version that is meant by a part of one, by "latest" or by nothing.
func (r Recipe) resolve(version string) (string, error) {
	if full.MatchString(version) {
		return version, nil
	}
	if v := newest(r.Known, version); v != "" {
		return v, nil
	}
	return "", fmt.Errorf("%s %s: want a full version, such as %s, or a prefix of one of %s", r.Name, version,
		r.Known[len(r.Known)-1], strings.Join(r.Known, ", "))
}
