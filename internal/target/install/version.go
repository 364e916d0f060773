package install

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// full is a whole version, as 3.6.17 or 3.8.0-alpha.0.
var full = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$`)

// versionInText finds a version in what a program prints.
var versionInText = regexp.MustCompile(`\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?`)

// latest stands for the newest version that is known, or there.
const latest = "latest"

// means reports whether a version is meant by wanted: 3.6 means 3.6.17, and nothing means any.
func means(wanted, version string) bool {
	return wanted == "" || wanted == latest || version == wanted || strings.HasPrefix(version, wanted+".")
}

// newest returns the newest of some versions that wanted means, "" if there is none.
func newest(versions []string, wanted string) (best string) {
	for _, v := range versions {
		if means(wanted, v) && (best == "" || compare(v, best) > 0) {
			best = v
		}
	}
	return best
}

// compare orders full versions. One with a suffix, as 3.8.0-rc.0, comes before the same without.
func compare(a, b string) int {
	a, atail, _ := strings.Cut(a, "-")
	b, btail, _ := strings.Cut(b, "-")
	if c := slices.Compare(numbers(a), numbers(b)); c != 0 {
		return c
	}
	if (atail == "") != (btail == "") {
		return cmp.Compare(btail, atail)
	}
	return cmp.Compare(atail, btail)
}

func numbers(version string) (n []int) {
	for part := range strings.SplitSeq(version, ".") {
		i, _ := strconv.Atoi(part)
		n = append(n, i)
	}
	return n
}
