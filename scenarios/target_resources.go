package scenarios

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
)

// resourcesSpec returns the spec that decodes target.resources into m.
func resourcesSpec(m *plan.ResourceMap) *spec.Spec {
	sp := resourceLimitsSpec("the limits on each node's CPU, memory, open files and disk. They apply from the "+
		"node's start, and faults act in addition to them", m,
		plan.AllNodes)
	sp.Fields = append(sp.Fields, spec.Optional("overrides", &spec.Spec{
		Doc: "different resource limits for particular nodes or groups, by name, as in `{n3: {cpu: 250m}}`",
		SpecForKey: func(name string) *spec.Spec {
			return resourceLimitsSpec("resources of a node or a group", m, strings.ToLower(name))
		},
	}))
	return sp
}

// resourceLimitsSpec returns a spec that decodes the resource limits of the node or group called name into m. Each
// limit accepts the same values as the fault that uses the same mechanism. For example, cpu accepts the values of
// cpu.quota.
func resourceLimitsSpec(doc string, m *plan.ResourceMap, name string) *spec.Spec {
	faultParam := func(kind, parameter, doc, example string, toResources func(float64) plan.Resources) *spec.Spec {
		k, _ := plan.LookupKind(kind)
		p, _ := k.Param(parameter)
		k.Params = nil // Hide the kind's jitter parameter from paramSpec, because a resource limit has no jitter.
		params := plan.Params{}
		sp := paramSpec(k, p, &params)
		sp.Param = nil // The default of the fault does not apply to a limit.
		parse := sp.Scalar.Set
		sp.Doc, sp.Scalar.Example, sp.Scalar.Set = doc, example, func(t string) error {
			if err := parse(t); err != nil {
				return err
			}
			addResources(m, name, toResources(params.Float(p.Key())))
			return nil
		}
		return sp
	}
	cpu := faultParam("cpu.quota", "percent", "the node's CPU limit. Write a number of CPUs such as `1.5`, or "+
		"half a CPU as `500m` or `50%`", "500m",
		func(v float64) plan.Resources { return plan.Resources{CPU: v} })
	cpu.Scalar.Normalize = func(t string) string { return quantity.AsCPUPercent(withDefaultUnit(t, " cpu")) }
	cpu.ExtraSchemaForms = []*spec.Spec{{Scalar: &spec.Scalar{Example: "1", IsNumber: true, MaxValue: 64}}}
	memory := faultParam("memory.limit", "limit", "the node's memory limit, which includes its page cache. The "+
		"node cannot use swap", "512Mi",
		func(v float64) plan.Resources { return plan.Resources{MemoryBytes: int64(v)} })
	memory.Scalar.Normalize = func(t string) string { return quantity.AsSize(withDefaultUnit(t, "B")) }
	memory.ExtraSchemaForms = []*spec.Spec{{Scalar: &spec.Scalar{
		Example: "536870912", IsNumber: true,
		MaxValue: 1 << 53,
	}}}
	bandwidth := faultParam("disk.rate", "limit", "the disk's maximum throughput, for reads and writes together",
		"125MiB/s",
		func(v float64) plan.Resources { return plan.Resources{Bandwidth: int64(v)} })
	bandwidth.Scalar.Pattern += "|^" + spec.NumberPattern + `[kmg]i(/s)?$`
	bandwidth.Scalar.Normalize = func(t string) string {
		// Accept Kubernetes notation, such as 125Mi.
		if size := strings.TrimSuffix(t, "/s"); strings.HasSuffix(strings.ToLower(size), "i") {
			return size + "B/s"
		}
		return quantity.AsByteRate(t)
	}
	pod := []spec.Field{spec.Optional("cpu", cpu), spec.Optional("memory", memory)}
	return &spec.Spec{
		Doc: doc, RejectedKeys: map[string]string{"requests": "nodes have no reservations, only " +
			"limits; remove requests"},
		Fields: append(pod[:2:2],
			spec.Optional("limits", &spec.Spec{Doc: "another place to write the `cpu` and `memory` limits, so that " +
				"you can copy them from a Kubernetes pod", Fields: pod}),
			spec.Optional("files", spec.Int("the maximum number of open file descriptors of each process, as set "+
				"by `ulimit -n` or systemd's LimitNOFILE", "1024",
				"%d files", 8, 1<<30, func(v int) { addResources(m, name, plan.Resources{Files: int64(v)}) })),
			spec.Optional("disk", &spec.Spec{Doc: "the performance of the node's disk", Fields: []spec.Field{
				spec.Optional("latency", faultParam("disk.delay", "add", "the latency that the disk adds to each "+
					"fsync, and to each read that the page cache does not serve", "1ms",
					func(v float64) plan.Resources { return plan.Resources{Latency: time.Duration(v)} })),
				spec.Optional("iops", faultParam("disk.iops", "limit", "the maximum number of file operations per "+
					"second, of all kinds together", "3000",
					func(v float64) plan.Resources { return plan.Resources{IOPS: int64(v)} })),
				spec.Optional("bandwidth", bandwidth),
			}, RejectedKeys: map[string]string{"throughput": "write bandwidth"}}),
		),
	}
}

// addResources merges the limits r into the limits that m has for the node or group called name.
func addResources(m *plan.ResourceMap, name string, r plan.Resources) {
	if *m == nil {
		*m = plan.ResourceMap{}
	}
	(*m)[name] = r.Over((*m)[name])
}

// withDefaultUnit appends unit to t if t is a number without a unit. Callers pass the unit that Kubernetes implies for
// such a number.
func withDefaultUnit(t, unit string) string {
	if v, err := strconv.ParseFloat(t, 64); err == nil {
		return strconv.FormatFloat(v, 'f', -1, 64) + unit
	}
	return t
}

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
func newUnknownNameProblem(path, noun, name string, names []string) spec.Problem {
	msg := fmt.Sprintf("there is no %s %q", noun, name)
	return spec.ProblemAt(path, spec.NewUnknownWordProblem(msg, name, names, "names: "+strings.Join(names, ", ")),
		clusterFieldPaths...)
}

// validateResources checks target.resources, target.placement and the network's regions and delays.
func (s *Scenario) validateResources() (out []spec.Problem) {
	t := s.Target
	if !slices.Contains([]string{"", plan.PlacementAuto, plan.PlacementOff}, t.Placement) {
		out = append(out,
			spec.Problem{Path: "target.placement", Msg: fmt.Sprintf("%q is not auto or off", t.Placement)})
	}
	_, names := t.nodesAndNames()
	for _, name := range slices.Sorted(maps.Keys(t.Resources)) {
		r := t.Resources[name]
		if !slices.Contains(names, name) {
			out = append(out, newUnknownNameProblem("target.resources.overrides."+name, "node or group", name, names))
		}
		if r.CPU < 0 || min(r.MemoryBytes, int64(r.Latency), r.IOPS, r.Bandwidth, r.Files) < 0 {
			out = append(out, spec.Problem{Path: "target.resources", Msg: "a resource of " + name + " is negative"})
		}
	}
	if t.Resources.LimitsDisk() {
		if t.Disk == diskPlain {
			out = append(out, spec.Problem{
				Path: "target.disk", Msg: "resources.disk requires slowfs, but the target has disk: " + diskPlain,
				Hint: "write disk: " + diskSlowFS,
			})
		}
		for i, f := range s.Timeline.Faults {
			if f.diskNeed() == plan.OnLoopDevice {
				out = append(out, spec.Problem{
					Path: fmt.Sprintf("timeline.faults[%d].%s.provider", i, f.Kind), Hint: "write provider: fuse",
					Msg: f.Provider + " needs a loop device, but resources.disk needs slowfs",
				})
			}
		}
	}
	return append(out, s.validateTopology()...)
}
