package install

import (
	"fmt"
	"strings"
)

// A Recipe says how the program of a target is had.
type Recipe struct {
	Name    string   // as in "brownout target build NAME@VERSION"
	Program string   // its file, where the host has it installed
	Package string   // its Go package, which has the versions of its module
	Known   []string // versions that brownout was tried with, oldest first
}

// resolve returns the full version that is meant by a part of one, by "latest" or by nothing.
func (r Recipe) resolve(version string) (string, error) {
	if full.MatchString(version) {
		return version, nil
	}
	if v := newest(r.Known, version); v != "" {
		return v, nil
	}
	return "", fmt.Errorf("%s %s: want a full version, such as %s, or a part of one of %s", r.Name, version, r.Known[len(r.Known)-1], strings.Join(r.Known, ", "))
}
