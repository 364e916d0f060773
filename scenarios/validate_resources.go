package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target/program"
)

// nodesAndNames returns the target's nodes, and all names that select nodes: node names, group names and "all".
func (t Target) nodesAndNames() (nodes []plan.Endpoint, names []string) {
	for _, p := range program.PlannedNodeInfos(t.toPlan()) {
		nodes = append(nodes, plan.Endpoint{Name: p.Name, Group: p.Group})
		names = append(names, p.Name, p.Group)
	}
	slices.Sort(names)
	return nodes, append(slices.Compact(names), plan.AllNodes)
}

// newUnknownNameProblem returns the problem for a name that is not in names. noun is what the name should refer to,
// such as "node or group".
func newUnknownNameProblem(path, noun, name string, names []string) problem {
	msg := fmt.Sprintf("there is no %s %q", noun, name)
	return problemAt(path, newUnknownWordProblem(msg, name, names, "names: "+strings.Join(names, ", ")),
		clusterFieldPaths...)
}

// validateResources checks target.resources, target.placement and the network's regions and delays.
func (s *Scenario) validateResources() (out []problem) {
	t := s.Target
	if !slices.Contains([]string{"", plan.PlacementAuto, plan.PlacementOff}, t.Placement) {
		out = append(out, problem{path: "target.placement", msg: fmt.Sprintf("%q is not auto or off", t.Placement)})
	}
	_, names := t.nodesAndNames()
	for _, name := range slices.Sorted(maps.Keys(t.Resources)) {
		r := t.Resources[name]
		if !slices.Contains(names, name) {
			out = append(out, newUnknownNameProblem("target.resources.overrides."+name, "node or group", name, names))
		}
		if r.CPU < 0 || min(r.MemoryBytes, int64(r.Latency), r.IOPS, r.Bandwidth, r.Files) < 0 {
			out = append(out, problem{path: "target.resources", msg: "a resource of " + name + " is negative"})
		}
	}
	if t.Resources.LimitsDisk() {
		if t.Disk == diskPlain {
			out = append(out, problem{
				path: "target.disk", msg: "resources.disk requires slowfs, but the target has disk: " + diskPlain,
				hint: "write disk: " + diskSlowFS,
			})
		}
		for i, f := range s.Timeline.Faults {
			if f.diskNeed() == plan.OnLoopDevice {
				out = append(out, problem{
					path: fmt.Sprintf("timeline.faults[%d].%s.provider", i, f.Kind), hint: "write provider: fuse",
					msg: f.Provider + " needs a loop device, but resources.disk needs slowfs",
				})
			}
		}
	}
	return append(out, s.validateTopology()...)
}

// validateTopology checks network.regions and network.delays against the target's nodes.
func (s *Scenario) validateTopology() (out []problem) {
	top := s.Network.Topology
	if top == nil {
		return nil
	}
	ends, names := s.Target.nodesAndNames()
	ends = append(ends, plan.Endpoint{Name: selector.Client})
	names = append(names, selector.Client)
	regions := slices.Sorted(maps.Keys(top.Regions))
	regionOf := map[string]string{}
	for _, region := range regions {
		path := "network.regions." + region
		if !selector.IsValidGroupName(region) || slices.Contains(names, region) {
			out = append(out, problem{
				path: path, msg: fmt.Sprintf("%q cannot name a region", region),
				hint: "use a-z, 0-9, _ and -, and no name of a node, a group or a selector",
			})
			continue
		}
		for _, name := range top.Regions[region] {
			if !slices.Contains(names, name) {
				out = append(out, newUnknownNameProblem(path, "node or group", name, names))
			}
		}
		for _, e := range ends {
			if other := regionOf[e.Name]; top.Includes(region, e) && other != "" {
				out = append(out, problem{path: path, msg: e.Name + " is also in " + other, hint: "remove it from one"})
			} else if top.Includes(region, e) {
				regionOf[e.Name] = region
			}
		}
	}
	names = append(names, regions...)
	applies := map[int]bool{}
	for _, from := range ends {
		for _, to := range ends {
			if from != to {
				applies[top.Entry(from, to)] = true
			}
		}
	}
	for i, d := range top.Delays {
		path := fmt.Sprintf("network.delays[%d]", i)
		before := len(out)
		for _, name := range slices.Concat(d.Between, d.From, d.To) {
			if !slices.Contains(names, name) {
				out = append(out, newUnknownNameProblem(path, "node, group or region", name, names))
			}
		}
		out = append(out, checkTimeRange(path, d.Delay, time.Minute)...)
		switch {
		case (d.Between == nil) == (d.From == nil) || (d.From == nil) != (d.To == nil):
			out = append(out, problem{path: path, msg: "set either between, or from and to", dependsOn: []string{path}})
		case d.Jitter < 0 || d.Jitter > max(d.Delay, 0):
			out = append(out, problem{
				path: path + ".jitter", hint: "write " + plan.DurationField("jitter", d.Delay),
				dependsOn: []string{path},
				msg:       fmt.Sprintf("%s is out of range (0s to the one-way delay)", quantity.Duration(d.Jitter)),
			})
		case len(out) == before && !applies[i]:
			out = append(out, problem{
				path: path, msg: "the entry applies to no link", dependsOn: append([]string{"network"},
					clusterFieldPaths...),
				hint: "name two different endpoints; a later entry replaces an earlier one, so put general ones first",
			})
		}
	}
	return out
}
