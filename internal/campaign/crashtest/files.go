package crashtest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/report/summary"
	"brownout/internal/run"
)

// A crashtest can test only the file operations that it has seen. This file describes what it has seen and what not.

// FileCoverage lists the operations on one file or file pattern.
type FileCoverage struct {
	File string `json:"file"`
	// Covered holds the operations with a crash point that passed or failed, and Untried the other operations.
	Covered []string `json:"covered"`
	Untried []string `json:"untried"`
}

// NeverSeen lists what no run of a crashtest has shown.
type NeverSeen struct {
	// OpsUnderLoad holds the operations of snapshots and compactions that occurred neither under load nor in an action.
	OpsUnderLoad []string `json:"operations_under_load"`
	Files        []string `json:"files"` // files that the store has looked for, but that never existed
}

// maintenanceOps are the operations with which stores replace and remove their files.
var maintenanceOps = []string{"create", "rename", "truncate", "unlink"}

// maxLookedUpFiles bounds the size of [Report.LookedUpFiles].
const maxLookedUpFiles = 500

// addLookups notes the files that a run has looked for in vain, and which of those files it has used.
func (r *Report) addLookups(ops []run.FileOp) {
	if r.LookedUpFiles == nil {
		r.LookedUpFiles = map[string]bool{}
	}
	for _, op := range ops {
		if _, known := r.LookedUpFiles[op.File]; !known && op.Op == run.MissingFileOp &&
			len(r.LookedUpFiles) < maxLookedUpFiles {
			r.LookedUpFiles[op.File] = false
		}
	}
	for _, op := range ops {
		for _, file := range []string{op.File, patternOf(r.FilePatterns, op.To)} {
			if _, known := r.LookedUpFiles[file]; known && op.Op != run.MissingFileOp {
				r.LookedUpFiles[file] = true
			}
		}
	}
}

func (r Report) findNeverSeen() NeverSeen {
	n := NeverSeen{OpsUnderLoad: []string{}, Files: []string{}}
	for _, op := range maintenanceOps {
		if !slices.ContainsFunc(r.Kinds, func(k *Kind) bool { return occursWhileServing(k) && k.Op == op }) {
			n.OpsUnderLoad = append(n.OpsUnderLoad, op)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(r.LookedUpFiles)) {
		if !r.LookedUpFiles[file] && !slices.ContainsFunc(r.Kinds, func(k *Kind) bool { return k.File == file }) {
			n.Files = append(n.Files, file)
		}
	}
	return n
}

// coverageByFile groups kinds of file operation by their files, in the order of the files' names.
func coverageByFile(kinds []*Kind) []FileCoverage {
	isCovered := map[string]map[string]bool{} // by file and operation
	for _, k := range kinds {
		if isCovered[k.File] == nil {
			isCovered[k.File] = map[string]bool{}
		}
		isCovered[k.File][k.Op] = isCovered[k.File][k.Op] || k.totalCount().withVerdict() > 0
	}
	all := []FileCoverage{}
	for _, file := range slices.Sorted(maps.Keys(isCovered)) {
		c := FileCoverage{File: file, Covered: []string{}, Untried: []string{}}
		for _, op := range opsByPriority {
			if covered, seen := isCovered[file][op]; covered {
				c.Covered = append(c.Covered, op)
			} else if seen {
				c.Untried = append(c.Untried, op)
			}
		}
		all = append(all, c)
	}
	return all
}

// maxListedFiles is the number of files in each list of the result screen. The page and --details have all of them.
const maxListedFiles = 3

// fileRows returns the rows that name the files and operations that were covered, not tried and never seen.
func (r Report) fileRows() []summary.Row {
	serving := slices.DeleteFunc(slices.Clone(r.Kinds), func(k *Kind) bool { return !occursWhileServing(k) })
	starting := slices.DeleteFunc(slices.Clone(r.Kinds), occursWhileServing)
	covered := func(c FileCoverage) []string { return c.Covered }
	untried := func(c FileCoverage) []string { return c.Untried }
	describe := func(ops func(FileCoverage) []string) []string {
		return append(describeFiles(serving, ops, "under load"), describeFiles(starting, ops, "at a start")...)
	}

	missed := slices.Concat(listFiles("Not tried", describe(untried)), r.neverSeenRows())
	return slices.Concat(listFiles("Covered", describe(covered)), summary.Place(summary.InUntried, missed))
}

// listFiles returns the rows of a list of files. The screen shows its beginning, and says how long it is.
func listFiles(label string, texts []string) []summary.Row {
	if len(texts) <= maxListedFiles+1 {
		return summary.List(label, texts, len(texts))
	}
	more := fmt.Sprintf("%d more, which the page and --details list", len(texts)-maxListedFiles)
	rows := summary.List(label, texts, maxListedFiles)
	return slices.Insert(rows, maxListedFiles, summary.Row{Text: more, OnPage: summary.Omitted})
}

// describeFiles returns a line for each file for which ops returns operations. when names the phase of the kinds.
func describeFiles(kinds []*Kind, ops func(FileCoverage) []string, when string) (texts []string) {
	for _, c := range coverageByFile(kinds) {
		file := c.File
		if file == "." {
			file = "the data directory"
		}
		if len(ops(c)) > 0 {
			texts = append(texts, fmt.Sprintf("%s %s: %s", file, when, strings.Join(ops(c), ", ")))
		}
	}
	return texts
}

// neverSeenRows returns the limits of the coverage. A report of an older version has no data on them.
func (r Report) neverSeenRows() []summary.Row {
	if r.MaxRequests == 0 {
		return nil
	}
	var texts []string
	if ops := r.NeverSeen.OpsUnderLoad; len(ops) > 0 {
		texts = append(texts, "under load, no "+strings.Join(ops, ", no "))
	}
	if files := r.NeverSeen.Files; len(files) > 0 {
		text := "looked for, but never created: " + strings.Join(files[:min(len(files), maxListedFiles)], ", ")
		if len(files) > maxListedFiles {
			text += fmt.Sprintf(" and %d more", len(files)-maxListedFiles)
		}
		texts = append(texts, text)
	}
	longest := quantity.Plural(r.MaxWrites, "write")
	if r.MaxWrites == 0 {
		longest = quantity.Plural(r.MaxRequests, "request")
	}
	texts = append(texts, "whatever needs more than "+longest+", the most that one cluster served; to reach "+
		"snapshots and compactions, lower the store's thresholds or raise --for")
	return summary.List("Never seen", texts, len(texts))
}
