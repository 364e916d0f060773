package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/privileges"
	"brownout/internal/sys/unsupported"
	"brownout/internal/undo"
)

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
	lack := privileges.Check()
	if lack == nil {
		return nil
	}
	remedy := "sudo"
	if lack.IsConfined {
		remedy = "run as root, in a container that was started with --privileged"
	}
	return &unsupported.Error{What: "nodes", Why: lack.Why, Cure: remedy}
}
