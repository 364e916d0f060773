package crashtest

import (
	"maps"
	"path"
	"slices"
	"strings"

	"brownout/internal/run"
)

// slowfs already puts * in place of the numbers and random words of a path. A store may still have hundreds of files
// that the same code writes: one for each table, or directories that are named after a hash. A file pattern groups
// such files, so that they share their crash points.

const (
	// minFilesPerPattern is the number of similar files from which they get a common pattern.
	minFilesPerPattern = 8
	// maxPatternBytes is the length of the longest pattern that a trigger accepts.
	maxPatternBytes = 100
)

// widerPatterns returns the patterns that result from replacing one element of a path with a wildcard. The wildcard
// keeps the element's extension or, if it has none, its length.
func widerPatterns(file string) (patterns []string) {
	elements := strings.Split(file, "/")
	for i, element := range elements {
		wider := slices.Clone(elements)
		switch ext := path.Ext(element); {
		case ext != "" && ext != element && !strings.Contains(ext, "*"):
			wider[i] = "*" + ext
		case !strings.Contains(element, "*"):
			wider[i] = strings.Repeat("?", len(element))
		default:
			continue
		}
		patterns = append(patterns, strings.Join(wider, "/"))
	}
	return patterns
}

// learnPatterns returns the known patterns together with those that match at least minFilesPerPattern files of ops.
func learnPatterns(known []string, ops []run.FileOp) []string {
	files := map[string]bool{}
	for _, op := range ops {
		files[patternOf(known, op.File)] = true
	}
	matches := map[string]int{}
	for file := range files {
		for _, pattern := range widerPatterns(file) {
			matches[pattern]++
		}
	}
	maps.DeleteFunc(matches, func(pattern string, n int) bool {
		return n < minFilesPerPattern || slices.Contains(known, pattern)
	})
	if len(matches) == 0 {
		return known
	}
	// The new patterns may be similar to each other, as for a directory with one subdirectory for each database.
	return learnPatterns(slices.Concat(known, slices.Sorted(maps.Keys(matches))), ops)
}

// patternOf returns the widest pattern that applies to a file, or the file itself.
func patternOf(patterns []string, file string) string {
	for _, wider := range widerPatterns(file) {
		if wider != file && slices.Contains(patterns, wider) {
			return patternOf(patterns, wider)
		}
	}
	return file
}

// groupByPattern replaces each operation's file with its pattern, and merges the operations that are then equal.
func groupByPattern(patterns []string, ops []run.FileOp) (grouped []run.FileOp) {
	type groupKey struct {
		node, op, file, previous string
		start                    int
	}
	index := map[groupKey]int{}
	for _, op := range ops {
		op.File = patternOf(patterns, op.File)
		if len(op.File) > maxPatternBytes {
			op.File = path.Base(op.File)
		}
		key := groupKey{op.Node, op.Op, op.File, op.PreviousOp, op.Start}
		i, found := index[key]
		if !found { // A node's operations are in the order of their first calls, so this is the group's first call.
			index[key] = len(grouped)
			grouped = append(grouped, op)
			continue
		}
		sum := &grouped[i]
		sum.Count += op.Count
		sum.Tearable += op.Tearable
		sum.Appends += op.Appends
		sum.Last = max(sum.Last, op.Last)
		sum.Again = slices.Sorted(slices.Values(slices.Concat(sum.Again, op.Again, []int64{op.First})))
	}
	return grouped
}
