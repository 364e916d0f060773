package faultfs

import (
	"path"
	"strings"
)

// MatchGlob reports whether a glob selects a file, which is a clean path below the root.
//
//   - A glob without a slash, except at its end, matches a name at any depth. Any other glob starts at the root.
//   - The element ** matches any number of names.
//   - A glob that matches a directory selects everything below it, unless the glob ends in a name with a *. So *.tmp
//     and wal/* do not select the contents of directories, but *.tmp/ does.
func MatchGlob(glob, file string) bool {
	_, lastName := path.Split(glob)
	return matchGlob(glob, file, lastName != "." && !strings.Contains(lastName, "*"))
}

// matchGlob is like [MatchGlob]. withContents says whether a glob without a final slash selects the contents of a
// directory.
func matchGlob(glob, file string, withContents bool) bool {
	pattern := path.Clean(glob)
	if ok, _ := path.Match(pattern, file); ok && strings.Contains(glob, "/") { // a class such as [^/] may hold a slash
		return true
	}

	withContents = withContents || strings.HasSuffix(glob, "/")
	if pattern == "." {
		return withContents || file == "."
	}

	if !strings.Contains(strings.TrimRight(glob, "/"), "/") {
		pattern = "**/" + pattern
	}
	if withContents {
		pattern += "/**"
	}
	return matchNames(pattern, file)
}

// matchNames matches a pattern against a path, name by name. After a mismatch, only the latest ** takes one more name,
// so the time is at most quadratic.
func matchNames(pattern, file string) bool {
	var retryPattern, retryFile string
	for file != "" {
		element, patternRest, _ := strings.Cut(pattern, "/")
		name, fileRest, _ := strings.Cut(file, "/")
		matches, _ := path.Match(element, name)

		switch {
		case element == "**":
			retryPattern, retryFile = pattern, fileRest
			pattern = patternRest
		case matches:
			pattern, file = patternRest, fileRest
		case retryPattern != "":
			pattern, file = retryPattern, retryFile
		default:
			return false
		}
	}

	for strings.HasPrefix(pattern, "**/") {
		pattern = strings.TrimPrefix(pattern, "**/")
	}
	return pattern == "" || pattern == "**"
}
