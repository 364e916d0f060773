package cpu

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/cgroup"
)

// parseUsableCPUs parses a list of CPUs. It returns an error that names the usable CPUs if the list has any other.
func parseUsableCPUs(list string) ([]int, error) {
	cpus, err := tenant.ParseCPUs(list)
	if err != nil {
		return nil, err
	}
	have := tenant.UsableCPUs()
	for _, c := range cpus {
		if !slices.Contains(have, c) {
			return nil, fmt.Errorf("cpus %s: CPU %d is not available; this host has %s", list, c,
				tenant.FormatCPUs(have))
		}
	}
	return cpus, nil
}

// excludesSomeCPU reports whether a list omits at least one usable CPU.
func excludesSomeCPU(list string) bool { return list != tenant.FormatCPUs(tenant.UsableCPUs()) }

// A pinProvider injects cpu.pin, which restricts nodes to some CPUs.
type pinProvider struct {
	b         *Bench
	mechanism string
}

func newPinProvider(mechanism string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &pinProvider{b, mechanism} }
}

func (p *pinProvider) Probe(context.Context) error {
	if n := NumUsableCPUs(); n < 2 {
		return &fault.Unsupported{What: "cpu.pin", Why: "this host has one CPU", Cure: "use a host with at least two " +
			"CPUs"}
	}
	if p.mechanism == "affinity" {
		return nil // a process that can start a node may also set the affinity of its threads
	}
	version := 2
	other := "cgroup1"
	if p.mechanism == other {
		version = 1
		other = "cgroup2"
	}
	h, err := tenant.RequireController("cpuset", version, "cpu.pin by "+p.mechanism, other)
	if err != nil {
		return err
	}
	return tenant.WithProbeGroup(p.b.Bench, h, func(g *cgroup.Group) error {
		return errors.Join(g.SetCPUs(strconv.Itoa(tenant.UsableCPUs()[0])), g.ClearCPUs())
	})
}

func (p *pinProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return p.b.pins.Inject(ctx, site.Nodes, d, p.pinOf)
}

// pinOf returns the pin that the fault parameters d request, or an error if the list of CPUs is invalid or excludes no
// CPU.
func (p *pinProvider) pinOf(d fault.Dose) (cpuPin, error) {
	cpus, err := parseUsableCPUs(d.String("cpus"))
	if err == nil && !excludesSomeCPU(tenant.FormatCPUs(cpus)) {
		err = fmt.Errorf("cpus %s: the list has all of the host's CPUs; leave at least one out", d.String("cpus"))
	}
	return cpuPin{tenant.FormatCPUs(cpus), p.mechanism}, err
}

func (p *pinProvider) Bound(d fault.Dose) error { _, err := p.pinOf(d); return err }

// A cpuPin is a list of CPUs and the mechanism that binds a node to them: "cgroup1", "cgroup2" or "affinity".
type cpuPin struct{ cpus, mechanism string }

// applyPin binds a node to the CPUs of the latest requested pin, or unpins it if there is none.
func (b *Bench) applyPin(_ context.Context, n *cluster.Node, requested []cpuPin) error {
	if len(requested) == 0 {
		if err := n.Group().ClearCPUs(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		return tenant.SetAffinity(n, n.CPUs())
	}
	p := requested[len(requested)-1]
	if p.mechanism != "affinity" {
		if err := n.Group().SetCPUs(p.cpus); err != nil || len(n.CPUs()) == NumUsableCPUs() {
			return err // done, unless the node is pinned already: its old affinity would then narrow the new cpuset
		}
	}
	cpus, err := tenant.ParseCPUs(p.cpus)
	if err != nil {
		return err
	}
	return tenant.SetAffinity(n, cpus)
}

// pinMechanism returns how this host binds a node to CPUs: "cgroup1", "cgroup2" or "affinity".
func pinMechanism(g *cgroup.Group) string {
	if _, version, err := g.Dir("cpuset"); err == nil {
		return fmt.Sprintf("cgroup%d", version)
	}
	return "affinity"
}
