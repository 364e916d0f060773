package install

import (
	"fmt"
	"strings"
)

// A Recipe describes how to find or build a target's program.
type Recipe struct {
	Name          string   // the NAME in "brownout target build NAME@VERSION"
	Program       string   // name of the executable on the PATH
	Package       string   // import path of the program's main package
	KnownVersions []string // tested versions, oldest first
}

// resolveVersion returns a full version unchanged. For a version prefix, "latest" or "", it returns the newest known
// version that matches.
func (r Recipe) resolveVersion(version string) (string, error) {
	if fullVersionPattern.MatchString(version) {
		return version, nil
	}
	if v := newestMatching(r.KnownVersions, version); v != "" {
		return v, nil
	}
	return "", fmt.Errorf("%s %s: want a full version, such as %s, or a prefix of one of %s", r.Name, version,
		r.KnownVersions[len(r.KnownVersions)-1], strings.Join(r.KnownVersions, ", "))
}
