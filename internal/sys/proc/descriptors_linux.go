package proc

import (
	"math"
	"sync/atomic"
	"syscall"
)

// fileCacheDivisor sizes the cache of open files: all [Reader]s together may use 1/fileCacheDivisor of the process's
// open file limit.
const fileCacheDivisor = 8

// numCachedFiles counts the files that all [Reader]s keep open.
var numCachedFiles atomic.Int64

// FileLimit returns this process's open file limit (RLIMIT_NOFILE), which the Go runtime has raised to the hard limit.
func FileLimit() int {
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // cannot fail for a valid resource
	return int(min(limit.Cur, math.MaxInt32))
}

// MaxCachedFiles returns how many files all [Reader]s together may keep open, given the limit of open files.
func MaxCachedFiles(limit int) int { return limit / fileCacheDivisor }

// FileLimitFor returns an open file limit that allows for the given number of files, in addition to the
// [MaxCachedFiles] that the [Reader]s keep open.
func FileLimitFor(files int) int { return files + (files+fileCacheDivisor-2)/(fileCacheDivisor-1) }

// tryReserveCachedFile increments numCachedFiles and returns true, unless the [Reader]s already keep the maximum number
// of files open.
func tryReserveCachedFile() bool {
	if numCachedFiles.Add(1) > int64(MaxCachedFiles(FileLimit())) {
		numCachedFiles.Add(-1)
		return false
	}
	return true
}
