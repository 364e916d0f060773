package privileges

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// requiredCapabilities are the capabilities that a cluster needs; see capabilities(7).
var requiredCapabilities = []struct {
	number int
	name   string
}{
	{unix.CAP_SYS_ADMIN, "CAP_SYS_ADMIN"},   // to create namespaces and mounts
	{unix.CAP_NET_ADMIN, "CAP_NET_ADMIN"},   // to create network links
	{unix.CAP_SYS_PTRACE, "CAP_SYS_PTRACE"}, // to access /proc/PID/root of other users' processes
	{unix.CAP_SETUID, "CAP_SETUID"},         // to run each node as its own user
	{unix.CAP_SETGID, "CAP_SETGID"},
}

// Check returns nil if this process is root, has the capabilities that a cluster needs, and can create cgroups.
func Check() *Lack {
	if os.Geteuid() != 0 {
		return &Lack{
			Why:        "not running as root",
			IsConfined: missingCapabilities(isInBoundingSet) != nil || !hasCgroupMount(isMountedReadWrite),
		}
	}
	if missing := missingCapabilities(isEffective); missing != nil {
		return &Lack{Why: "root, but without " + strings.Join(missing, ", "), IsConfined: true}
	}
	if !hasCgroupMount(isWritable) {
		return &Lack{Why: "root, but no cgroup file system is writable", IsConfined: true}
	}
	return nil
}

func missingCapabilities(has func(capability int) bool) (names []string) {
	for _, c := range requiredCapabilities {
		if !has(c.number) {
			names = append(names, c.name)
		}
	}
	return names
}

func isEffective(capability int) bool {
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	return err == nil && sets[capability/32].Effective&(1<<(capability%32)) != 0
}

// isInBoundingSet reports whether this process would gain a capability through sudo.
func isInBoundingSet(capability int) bool {
	isSet, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, uintptr(capability), 0, 0, 0)
	return err == nil && isSet == 1
}

// hasCgroupMount reports whether the mount point of some cgroup hierarchy meets a condition.
func hasCgroupMount(meets func(dir string) bool) bool {
	mounts, _ := os.ReadFile("/proc/self/mounts") // without /proc, a cluster would not find its cgroups either
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Split(line, " ") // source, mount point, type, and more
		isCgroup := len(fields) > 2 && strings.HasPrefix(fields[2], "cgroup")
		if isCgroup && meets(fields[1]) {
			return true
		}
	}
	return false
}

func isWritable(dir string) bool { return unix.Access(dir, unix.W_OK) == nil }

func isMountedReadWrite(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(dir, &fs) == nil && fs.Flags&unix.ST_RDONLY == 0
}
