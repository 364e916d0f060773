package cgroup

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// jobLimits are the limits that the caller's cgroup, the job, has beyond those of one of its ancestors.
type jobLimits struct {
	values map[string]string // the contents of the files that set a limit, by file name
	dir    string            // the innermost cgroup that sets one of them
}

// limitFiles maps each file that can limit a job to a function that returns the size of its limit, or +Inf for none.
// pids.max is missing on purpose: systemd sets it on every unit.
var limitFiles = map[string]func(value string) float64{
	"cpu.max":               cpuMaxSize,
	"cpu.cfs_quota_us":      numberSize,
	"cpuset.cpus":           listSize,
	"memory.max":            numberSize,
	"memory.high":           numberSize,
	"memory.swap.max":       numberSize,
	"memory.limit_in_bytes": numberSize,
	"io.max":                listSize,
}

// unlimitedMemoryThreshold is the value from which a v1 memory limit means no limit. v1 reports no limit as the largest
// possible number of whole pages.
const unlimitedMemoryThreshold = int64(1) << 62

func numberSize(value string) float64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < 0 || n >= unlimitedMemoryThreshold {
		return math.Inf(1)
	}
	return float64(n)
}

func cpuMaxSize(value string) float64 {
	quota, period, err := parseCPUMax(value)
	if err != nil || quota < 0 {
		return math.Inf(1)
	}
	return float64(quota) / float64(period)
}

// listSize gives all lists the same size, so that the innermost one counts.
func listSize(value string) float64 {
	if value == "" {
		return math.Inf(1)
	}
	return 0
}

// readJobLimits returns the tightest limits that hold in the cgroup directory job, but not in its ancestor.
func readJobLimits(job, ancestor string) jobLimits {
	limits := jobLimits{values: map[string]string{}}
	// v1 fills every cpuset, and container runtimes do so on v2 as well.
	allCPUs := readValue(filepath.Join(ancestor, "cpuset.effective_cpus")) +
		readValue(filepath.Join(ancestor, "cpuset.cpus.effective"))

	for dir := job; len(dir) > len(ancestor); dir = filepath.Dir(dir) {
		for file, size := range limitFiles {
			value := readValue(filepath.Join(dir, file))
			isTighter := size(value) < size(limits.values[file])
			if !isTighter || (file == "cpuset.cpus" && value == allCPUs) {
				continue
			}

			limits.values[file] = value
			if limits.dir == "" {
				limits.dir = dir
			}
		}
	}
	return limits
}

func (l jobLimits) isEmpty() bool { return len(l.values) == 0 }

// readValue returns the contents of a cgroup file, or "" if the cgroup lacks the file.
func readValue(file string) string {
	text, _ := os.ReadFile(file)
	return strings.TrimSpace(string(text))
}
