package causes

import (
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A workFunction is a pattern for the names of the functions that do one kind of background work, such as compaction.
type workFunction struct {
	kindName string
	pattern  func() *regexp.Regexp
}

var workFunctions = []workFunction{
	{"vacuum", lazyRegexp(`(?i)vacuum`)},
	{"defragmentation", lazyRegexp(`(?i)defrag`)},
	{"log rewrite", lazyRegexp(`rewriteAppendOnly`)},
	// The match is case-sensitive to exclude the kernel's memory compaction, whose functions are in lower case.
	{"compaction", lazyRegexp(`Compaction`)},
	{"checkpoint", lazyRegexp(`(?i)checkpoint`)},
	{"snapshot", lazyRegexp(`rdbSave|(?i:(take|save|run|create|write|send)_?snapshot)`)},
}

// readActivitiesFromStacks returns the background work that the on-CPU stacks show, for stores that do not log such
// work. The times have the resolution of the stack records, which is one second.
func readActivitiesFromStacks(fsys fs.FS) (all []storeActivity) {
	const minCPUShare = 0.15 // fraction of one CPU that the work must use
	type key struct {
		node string
		kind int
	}
	latest := map[key]int{} // index into all of the latest activity for each key
	for sample, err := range run.Stacks(fsys) {
		if err != nil {
			break // The error is ignored, because package diagnose reports a damaged stacks file.
		}
		spent := make([]int64, len(workFunctions))
		names := make([]string, len(workFunctions))
		for _, s := range sample.OnCPU {
			if kind, name := matchWorkFunction(s.Frames); kind >= 0 {
				spent[kind] += s.NS
				names[kind] = name
			}
		}
		for kind, ns := range spent {
			if ns == 0 || float64(ns) < minCPUShare*float64(sample.IntervalNS) {
				continue
			}
			record := run.Span{Start: sample.T - sample.IntervalNS, End: sample.T}
			k := key{sample.Node, kind}
			if i, ok := latest[k]; ok && all[i].Widen(second/4).Touches(record) {
				all[i].End = record.End
				continue
			}
			i := slices.IndexFunc(workKinds, func(t workKind) bool { return t.name == workFunctions[kind].kindName })
			latest[k] = len(all)
			all = append(all, storeActivity{
				Span: record, workKind: &workKinds[i], node: sample.Node, ended: true,
				evidenceText: fmt.Sprintf("%s was on a CPU in %.100s", sample.Node, names[kind]),
			})
		}
	}
	return all
}

// matchWorkFunction returns the index in workFunctions of the work that a stack shows, and the outermost matching
// function. The index is -1 if no function matches.
func matchWorkFunction(frames string) (kind int, function string) {
	if !containsAny(strings.ToLower(frames), workFunctionKeywords) {
		return -1, ""
	}
	for name := range strings.SplitSeq(frames, ";") {
		for i, f := range workFunctions {
			if f.pattern().MatchString(name) {
				return i, strings.Clone(name)
			}
		}
	}
	return -1, ""
}

// workFunctionKeywords is a cheap prefilter: only stacks that contain one of these words are matched against the
// patterns.
var workFunctionKeywords = []string{"vacuum", "defrag", "rewrite", "compaction", "checkpoint", "rdbsave", "snapshot"}
