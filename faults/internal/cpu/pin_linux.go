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

// cpuList reads the CPUs that a dose names, or says which there are.
func cpuList(list string) ([]int, error) {
	cpus, err := tenant.ParseCPUs(list)
	if err != nil {
		return nil, err
	}
	have := tenant.UsableCPUs()
	for _, c := range cpus {
		if !slices.Contains(have, c) {
			return nil, fmt.Errorf("cpus %s: CPU %d is not available; this host has %s", list, c, tenant.FormatCPUs(have))
		}
	}
	return cpus, nil
}

// places says on which CPUs each of the nodes is to be, for faults that take
// the CPU from one node and not from others.
func (b *Bench) places(nodes []string, list string) (map[string]string, error) {
	out := map[string]string{}
	if list != "" {
		cpus, err := cpuList(list)
		for _, n := range nodes {
			out[n] = tenant.FormatCPUs(cpus)
		}
		return out, err
	}
	have := tenant.UsableCPUs()
	for i, n := range nodes { // from the last: the first CPU has the host's own work
		out[n] = strconv.Itoa(have[len(have)-1-i%len(have)])
		if node, err := b.Node(n); err == nil && node.OwnCPUs() > 0 {
			out[n] = strconv.Itoa(slices.Max(node.CPUs()))
		}
	}
	return out, nil
}

// leavesOut says whether a list leaves any CPU out.
func leavesOut(list string) bool { return list != tenant.FormatCPUs(tenant.UsableCPUs()) }

// A pinFault lets nodes run on some CPUs only.
type pinFault struct {
	b   *Bench
	how string
}

func newPin(how string) func(*Bench) fault.Provider {
	return func(b *Bench) fault.Provider { return &pinFault{b, how} }
}

func (f *pinFault) Probe(context.Context) error {
	if n := Usable(); n < 2 {
		return &fault.Unsupported{What: "cpu.pin", Why: "this host has one CPU", Cure: "use a host with at least two " +
			"CPUs"}
	}
	if f.how == "affinity" {
		return nil // whoever can start a node can move its threads
	}
	version := 2
	other := "cgroup1"
	if f.how == other {
		version = 1
		other = "cgroup2"
	}
	h, err := tenant.Controller("cpuset", version, "cpu.pin by "+f.how, other)
	if err != nil {
		return err
	}
	return tenant.WithProbeGroup(f.b.Bench, h, func(g *cgroup.Group) error {
		return errors.Join(g.SetCPUs(strconv.Itoa(tenant.UsableCPUs()[0])), g.ClearCPUs())
	})
}

func (f *pinFault) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return f.b.pins.Inject(ctx, site.Nodes, d, f.ask)
}

func (f *pinFault) ask(d fault.Dose) (pin, error) {
	cpus, err := cpuList(d.String("cpus"))
	if err == nil && !leavesOut(tenant.FormatCPUs(cpus)) {
		err = fmt.Errorf("cpus %s: the list has all of the host's CPUs; leave at least one out", d.String("cpus"))
	}
	return pin{tenant.FormatCPUs(cpus), f.how}, err
}

func (f *pinFault) Bound(d fault.Dose) error { _, err := f.ask(d); return err }

// A pin is a list of CPUs and the way in which a node is bound to them.
type pin struct{ cpus, how string }

// setPin binds a node to the CPUs of the latest pin, or to none. A pinned node
// that is started again stays where it was if its cgroup is what binds it.
func (b *Bench) setPin(_ context.Context, n *cluster.Node, asked []pin) error {
	if len(asked) == 0 {
		if err := n.Group().ClearCPUs(); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		return tenant.SetAffinity(n, n.CPUs())
	}
	p := asked[len(asked)-1]
	if p.how != "affinity" {
		if err := n.Group().SetCPUs(p.cpus); err != nil || n.OwnCPUs() == 0 {
			return err // else the node's own affinity would narrow the cpuset
		}
	}
	cpus, err := tenant.ParseCPUs(p.cpus)
	if err != nil {
		return err
	}
	return tenant.SetAffinity(n, cpus)
}

// pinner is how this host binds a node to CPUs.
func pinner(g *cgroup.Group) string {
	if _, version, err := g.Dir("cpuset"); err == nil {
		return fmt.Sprintf("cgroup%d", version)
	}
	return "affinity"
}
