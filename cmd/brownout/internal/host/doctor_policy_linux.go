package host

import (
	"fmt"
	"os"
	"strings"

	"brownout/internal/sys/lsm"
	"brownout/internal/undo"
)

// describeSecurityPolicies returns a line for each of the host's security policies that affects a run.
func describeSecurityPolicies() (lines []string) {
	if lsm.AppArmorEnabled() && os.Geteuid() == 0 {
		if err := probeAppArmorNamespace(); err != nil {
			lines = append(lines, fmt.Sprintf("AppArmor is enabled, and its profiles attach to nodes: %v. "+
				"Unload a store's profile with apparmor_parser -R /etc/apparmor.d/FILE.", err))
		} else {
			lines = append(lines, "AppArmor is enabled. Its profiles apply to load tools, client programs and checks, "+
				"but not to nodes.")
		}
	}
	if lsm.SELinuxEnforcing() {
		lines = append(lines, "SELinux is enforcing, and brownout is not tested under it. "+
			"A run that fails after a denial is inconclusive; see ausearch -m avc.")
	}
	if readSysctl("user/max_user_namespaces") == "0" {
		lines = append(lines, "User namespaces are disabled, and compose targets need them: "+
			"sysctl -w user.max_user_namespaces=16384")
	}
	if readSysctl("kernel/yama/ptrace_scope") == "3" {
		lines = append(lines, "Yama forbids ptrace, so brownout cannot read the nodes' system calls and memory. "+
			"Boot with a kernel.yama.ptrace_scope below 3.")
	}
	return lines
}

// readSysctl returns the value of a kernel parameter, or "" if the kernel does not have it.
func readSysctl(path string) string {
	value, _ := os.ReadFile("/proc/sys/" + path)
	return strings.TrimSpace(string(value))
}

// probeAppArmorNamespace creates and removes an AppArmor namespace, and returns an error if the host does not allow
// that.
func probeAppArmorNamespace() error {
	owner, err := undo.CurrentOwner("probe")
	if err != nil {
		return err
	}
	if err := lsm.CreateNamespace(owner.String()); err != nil {
		return err
	}
	return lsm.RemoveNamespace(owner.String())
}
