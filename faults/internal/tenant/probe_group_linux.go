package tenant

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/cgroup"
	"brownout/internal/undo"
)

// UniqueIDs is a counter that gives unique numbers to temporary cgroups, probe files and other objects of this process.
var UniqueIDs atomic.Int64

// WithProbeGroup calls f with a temporary empty cgroup. During a run, the cgroup is a child of the run's cgroup, which
// the cleanup process removes if this process is killed. Without a run, the cgroup has a name that "brownout clean"
// recognises.
func WithProbeGroup(b *fault.Bench, h *cgroup.Host, f func(*cgroup.Group) error) error {
	id := "probe" + strconv.FormatInt(UniqueIDs.Add(1), 10)
	var g *cgroup.Group
	var err error
	if b != nil && b.Cluster != nil {
		g, err = b.Cluster.Group().Child(id)
	} else {
		var owner undo.Owner
		if owner, err = undo.CurrentOwner(id); err == nil {
			g, err = h.Create(owner.String())
		}
	}
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = g.Delete(ctx) // at worst, an empty cgroup is left behind
	}()
	return f(g)
}

// RequireController returns the host's cgroups, and checks that the named controller belongs to the given cgroup
// version. If it does not, the error is a [fault.Unsupported] for the given feature, which suggests otherProvider as
// the remedy.
func RequireController(name string, version int, feature, otherProvider string) (*cgroup.Host, error) {
	h, err := cgroup.Discover()
	if err != nil {
		return nil, err
	}
	c, err := h.Controller(name)
	if err == nil && c.Version != version {
		why := fmt.Sprintf("this host's %s controller belongs to cgroup v%d", name, c.Version)
		err = &fault.Unsupported{What: feature, Why: why, Cure: "provider: " + otherProvider}
	}
	return h, err
}

// ProbeController checks that the named controller belongs to the given cgroup version, and then calls try with a
// temporary empty cgroup.
func ProbeController(b *fault.Bench, kind, name string, version int, try func(*cgroup.Group) error) error {
	h, err := RequireController(name, version, fmt.Sprintf("%s by cgroup v%d", kind, version),
		fmt.Sprint("cgroup", 3-version))
	if err != nil {
		return err
	}
	return WithProbeGroup(b, h, try)
}
