package proc

import (
	"math"
	"sync/atomic"
	"syscall"
)

// cacheDivisor gives all [Reader]s together an eighth of the limit of open files.
const cacheDivisor = 8

// numCachedFiles counts the files that all [Reader]s keep open.
var numCachedFiles atomic.Int64

// FileLimit returns this process's limit of open files. Go has raised it to the hard limit.
func FileLimit() int {
	var limit syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) // cannot fail for a valid resource
	return int(min(limit.Cur, math.MaxInt32))
}

// CachedFiles returns how many files all [Reader]s together may keep open, given the limit of open files.
func CachedFiles(limit int) int { return limit / cacheDivisor }

// FileLimitFor returns a limit of open files that leaves room for the given number of files in addition to the
// [CachedFiles].
func FileLimitFor(files int) int { return files + (files+cacheDivisor-2)/(cacheDivisor-1) }

// admitToCache counts one more cached file, unless the budget is used up.
func admitToCache() bool {
	if numCachedFiles.Add(1) > int64(CachedFiles(FileLimit())) {
		numCachedFiles.Add(-1)
		return false
	}
	return true
}
