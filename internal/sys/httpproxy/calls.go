package httpproxy

import (
	"regexp"
	"strings"
	"sync"
)

const (
	// maxLoggedCalls bounds the number of different calls in a callLog.
	maxLoggedCalls = 4096
	// maxPathSegments is the number of segments of a path that a callLog keeps.
	maxPathSegments = 8
	// maxNameLength is the length beyond which a segment is taken for an id or a token.
	maxNameLength = 24
	// maxNames is the number of different segments after one prefix beyond which they are all taken for ids.
	maxNames = 12
)

// A callLog counts calls, without their queries and with * for the ids in their paths.
type callLog map[Call]int

func (l callLog) add(c Call) {
	c.Query = ""
	if c.Protocol == HTTP {
		c.Path = replaceIDs(c.Path)
	}
	if _, known := l[c]; known || len(l) < maxLoggedCalls {
		l[c]++
	}
}

// namePattern matches a segment that is a name, not an id. A name has no digit unless it is an API version.
var namePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([-_.a-zA-Z]*|v\d(\.\d|(alpha|beta)\d?)?)$`)
})

// replaceIDs replaces each segment of a path that looks like an id with *.
func replaceIDs(path string) string {
	segments := strings.SplitN(path, "/", maxPathSegments+2)
	for i, s := range segments {
		if len(s) > maxNameLength || !namePattern().MatchString(s) {
			segments[i] = "*"
		}
	}
	return strings.Join(segments, "/")
}

// Summarize merges the HTTP calls whose paths differ in a segment that takes many values, such as a user's name. Each
// path of the result is a glob for [Match].
func Summarize(calls map[Call]int) map[Call]int {
	for depth := 1; depth <= maxPathSegments; depth++ {
		names := map[Call]map[string]bool{} // the segments at this depth after each prefix
		for c := range calls {
			if prefix, name, _, ok := splitAt(c, depth); ok {
				if names[prefix] == nil {
					names[prefix] = map[string]bool{}
				}
				names[prefix][name] = true
			}
		}
		merged := map[Call]int{}
		for c, n := range calls {
			if prefix, _, rest, ok := splitAt(c, depth); ok && len(names[prefix]) > maxNames {
				c.Path = strings.Join(append([]string{prefix.Path, "*"}, rest...), "/")
			}
			merged[c] += n
		}
		calls = merged
	}
	return calls
}

// splitAt splits the path of an HTTP call around the segment at a depth, counted from 1.
func splitAt(c Call, depth int) (prefix Call, segment string, rest []string, ok bool) {
	segments := strings.Split(c.Path, "/")
	if c.Protocol != HTTP || depth >= len(segments) {
		return Call{}, "", nil, false
	}
	c.Path = strings.Join(segments[:depth], "/")
	return c, segments[depth], segments[depth+1:], true
}
