package disk

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// A ReachChecker finds data files that a disk fault cannot affect because they are outside the node's disk. The meter
// cannot find them, since its probe proves only that the fault acts on that disk.
type ReachChecker struct{ Bench *fault.Bench }

// WatchReach is called once a fault is injected. Call the returned function after the heal: it lists the data files
// that the fault could not affect.
func (r ReachChecker) WatchReach(f plan.Fault, site fault.Site) (missed func() string) {
	nodes, err := r.Bench.Nodes(site.Nodes)
	// If the fault names files, its meter verifies that it reached them.
	if err != nil || !f.ActsOnFiles() || f.Params.String("file") != "" {
		return func() string { return "" }
	}
	kind, _ := plan.LookupKind(f.Kind)
	began := time.Now()
	before := make([][]cluster.OutsideFile, len(nodes))
	var scans sync.WaitGroup
	for i, n := range nodes {
		scans.Go(func() { before[i] = n.OutsideFiles() })
	}
	return func() string {
		scans.Wait()
		var all []string
		for i, n := range nodes {
			for _, file := range likelyDataFiles(before[i], n.OutsideFiles(), kind.Instant, began) {
				all = append(all, n.Name()+":"+file)
			}
		}
		return joinFirstFew(all)
	}
}

// likelyDataFiles returns the files that may hold a store's data, among those that a node has at the start and the end
// of a fault. crashed is true if the fault restarted the node.
func likelyDataFiles(before, after []cluster.OutsideFile, crashed bool, began time.Time) (paths []string) {
	survived := map[string]bool{}
	if crashed {
		for _, f := range before {
			survived[f.Path] = true
			if classifyFile(f) == holdsData { // recovery after the crash may rewrite or remove the file
				paths = append(paths, f.Path)
			}
		}
	}
	for _, f := range after {
		role := classifyFile(f)
		if role == holdsData || (role == holdsDataIfRead && survived[f.Path] && f.Read.After(began)) {
			paths = append(paths, f.Path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// A fileRole classifies a file by whether it may hold a store's data.
type fileRole int

const (
	holdsNoData     fileRole = iota
	holdsDataIfRead          // the file counts as data only if the node reads it after a crash
	holdsData
)

// newLazyMatcher returns a function that reports whether a string matches pattern. The pattern is compiled on first
// use.
func newLazyMatcher(pattern string) func(string) bool {
	re := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
	return func(s string) bool { return re().MatchString(s) }
}

var (
	isRuntimeFile   = newLazyMatcher(`(?i)[./](pid|lock|lck|pyc|tmp)$|/hsperfdata_[^/]*/\d+$|/perf-\d+\.map$|/pg_stat_tmp/`)
	isInVolatileDir = newLazyMatcher(`^/(run|var/run|var/cache|dev/shm|notes)/`)
	isLogName       = newLazyMatcher(`(?i)[./_-](log|out|err|stdout|stderr)([._-][^/]*)?$|/logs?/`)
	// The logging library glog puts a host name and a user name before this suffix.
	isGlogName   = newLazyMatcher(`\.log\.(INFO|WARNING|ERROR|FATAL)\.[^/]*$`)
	isDataName   = newLazyMatcher(`(?i)(^|[^a-z])(wal|journal|commit|redo|aof|txn|data)(log)?([^a-z]|$)`)
	hasTimeOfDay = newLazyMatcher(`\d\d:\d\d:\d\d`)
)

func classifyFile(f cluster.OutsideFile) fileRole {
	named := isGlogName(f.Path) || (isLogName(f.Path) && !isDataName(path.Base(f.Path)))
	log := named && !strings.Contains(f.Head, "\x00")
	switch {
	case isRuntimeFile(f.Path), log && hasTimeOfDay(f.Head):
		return holdsNoData
	case log, isInVolatileDir(f.Path):
		return holdsDataIfRead
	}
	return holdsData
}
