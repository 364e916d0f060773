package cgroup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// An AncestorQuota is a CPU quota that applies to brownout itself, such as that of a container or a CI job. It is set
// on this process's cgroup or on an ancestor.
type AncestorQuota struct {
	Dir   string
	Quota Quota
}

func (q AncestorQuota) String() string {
	return fmt.Sprintf("an outer CPU quota of %.3g CPUs (%s)", q.Quota.Percent()/100, q.Dir)
}

// AncestorQuotas returns the quotas that apply to this process and that it can read, the innermost first.
func AncestorQuotas() []AncestorQuota {
	mountinfo, _ := os.ReadFile("/proc/self/mountinfo")
	own, _ := os.ReadFile("/proc/self/cgroup")
	return findAncestorQuotas(string(mountinfo), string(own))
}

// findAncestorQuotas implements [AncestorQuotas], given the contents of /proc/self/mountinfo and /proc/self/cgroup.
func findAncestorQuotas(mountinfo, procCgroup string) (out []AncestorQuota) {
	mounts, _ := parseMounts(mountinfo) // ignore parse errors, which [Discover] reports
	paths, _ := parseProcCgroup(procCgroup)
	path, v1 := paths["cpu"]
	version := 1
	if !v1 {
		path = paths[""]
		version = 2
	}
	for _, m := range mounts {
		if m.v2 == v1 || (v1 && !slices.Contains(m.options, "cpu")) || !isAtOrBelow(path, m.root) || out != nil {
			continue
		}
		for rel := filepath.Join("/", strings.TrimPrefix(path, m.root)); ; rel = filepath.Dir(rel) {
			dir := filepath.Join(m.point, rel)
			if q, err := readQuota(dir, version); err == nil && q.Quota >= 0 {
				out = append(out, AncestorQuota{dir, q})
			}
			if rel == "/" {
				break
			}
		}
	}
	return out
}

// ThrottledTime returns two cumulative measures of throttling. overCPUs is the throttled time summed over all CPUs, and
// periods is the total length of the quota periods that ended throttled. Each grows by at least the time for which the
// quota stalls a thread. Both are 0 if they cannot be read.
func (q AncestorQuota) ThrottledTime() (overCPUs, periods time.Duration) {
	kv, _ := readFlatFile(nil, filepath.Join(q.Dir, "cpu.stat"))
	overCPUs = time.Duration(kv["throttled_time"]) + time.Duration(kv["throttled_usec"])*time.Microsecond
	return overCPUs, time.Duration(kv["nr_throttled"]) * q.Quota.Period
}
