package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/unsupported"
	"brownout/internal/undo"
)

// requiredCapabilities are the capabilities that [Up] needs; see capabilities(7). Root in a container often lacks some
// of them.
var requiredCapabilities = []struct {
	number int
	name   string
}{
	{unix.CAP_SYS_ADMIN, "SYS_ADMIN"},   // to create namespaces and mounts
	{unix.CAP_NET_ADMIN, "NET_ADMIN"},   // to create network links
	{unix.CAP_SYS_PTRACE, "SYS_PTRACE"}, // to access /proc/PID/root of other users' processes
	{unix.CAP_SETUID, "SETUID"},         // to run each node as its own user
	{unix.CAP_SETGID, "SETGID"},
}

// Probe checks privileges and cgroups, and returns [errors.ErrUnsupported] if this host cannot run a cluster. The
// requirements of particular faults are checked separately.
func Probe(ctx context.Context) error {
	if err := checkPrivileges(); err != nil {
		return err
	}
	host, err := cgroup.Discover()
	if err != nil {
		return err
	}
	owner, err := undo.CurrentOwner("probe")
	if err != nil {
		return fmt.Errorf("probe cgroups: %w", err)
	}
	g, err := host.Create(owner.String())
	if err != nil {
		return err
	}
	if err := g.Delete(ctx); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("probe cgroups: %w", err)
	}
	return nil
}

// checkPrivileges returns an unsupported error that names the missing privileges, or nil if none is missing.
func checkPrivileges() error {
	if os.Geteuid() != 0 {
		return &unsupported.Error{
			What: "nodes", Why: "not running as root; namespaces, cgroups and links need it",
			Cure: "sudo",
		}
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		return fmt.Errorf("read capabilities: %w", err)
	}
	var missing []string
	for _, c := range requiredCapabilities {
		if data[c.number/32].Effective&(1<<(c.number%32)) == 0 {
			missing = append(missing, c.name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return &unsupported.Error{
		What: "nodes", Why: "root, but without CAP_" + strings.Join(missing, ", CAP_"),
		Cure: "in a container: --privileged or --cap-add " + strings.Join(missing, ","),
	}
}
