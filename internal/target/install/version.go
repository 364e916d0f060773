package install

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// fullVersionPattern matches a complete version, such as 3.6.17 or 3.8.0-alpha.0.
var fullVersionPattern = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$`)

// versionInTextPattern finds a version in a program's output.
var versionInTextPattern = regexp.MustCompile(`\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?`)

// latestKeyword is the keyword for the newest known or installed version.
const latestKeyword = "latest"

// versionMatches reports whether version satisfies wanted. For example, "3.6" matches 3.6.17, and "" and "latest" match
// every version.
func versionMatches(wanted, version string) bool {
	return wanted == "" || wanted == latestKeyword || version == wanted || strings.HasPrefix(version, wanted+".")
}

// newestMatching returns the newest of the versions that match wanted, or "" if there is none.
func newestMatching(versions []string, wanted string) (best string) {
	for _, v := range versions {
		if versionMatches(wanted, v) && (best == "" || compareVersions(v, best) > 0) {
			best = v
		}
	}
	return best
}

// compareVersions orders two full versions. A pre-release, such as 3.8.0-rc.0, sorts before its release.
func compareVersions(a, b string) int {
	a, atail, _ := strings.Cut(a, "-")
	b, btail, _ := strings.Cut(b, "-")
	if c := slices.Compare(versionNumbers(a), versionNumbers(b)); c != 0 {
		return c
	}
	if (atail == "") != (btail == "") {
		return cmp.Compare(btail, atail)
	}
	return cmp.Compare(atail, btail)
}

func versionNumbers(version string) (n []int) {
	for part := range strings.SplitSeq(version, ".") {
		i, _ := strconv.Atoi(part)
		n = append(n, i)
	}
	return n
}
