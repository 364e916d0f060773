package scenarios

import (
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// resourcesSpec returns the spec that decodes target.resources into m.
func resourcesSpec(m *plan.ResourceMap) *spec {
	sp := resourceLimitsSpec("the limits on each node's CPU, memory, open files and disk. They apply from the "+
		"node's start, and faults act in addition to them", m,
		plan.AllNodes)
	sp.fields = append(sp.fields, field{"overrides", false, &spec{
		doc: "different resource limits for particular nodes or groups, by name, as in `{n3: {cpu: 250m}}`",
		specForKey: func(name string) *spec {
			return resourceLimitsSpec("resources of a node or a group", m, strings.ToLower(name))
		},
	}})
	return sp
}

// resourceLimitsSpec returns a spec that decodes the resource limits of the node or group called name into m. Each
// limit accepts the same values as the fault that uses the same mechanism. For example, cpu accepts the values of
// cpu.quota.
func resourceLimitsSpec(doc string, m *plan.ResourceMap, name string) *spec {
	faultParam := func(kind, parameter, doc, example string, toResources func(float64) plan.Resources) *spec {
		k, _ := plan.LookupKind(kind)
		p, _ := k.Param(parameter)
		k.Params = nil // Hide the kind's jitter parameter from paramSpec, because a resource limit has no jitter.
		params := plan.Params{}
		sp := paramSpec(k, p, &params)
		sp.param = nil // The default of the fault does not apply to a limit.
		parse := sp.scalar.set
		sp.doc, sp.scalar.example, sp.scalar.set = doc, example, func(t string) error {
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
	cpu.scalar.normalize = func(t string) string { return quantity.AsCPUPercent(withDefaultUnit(t, " cpu")) }
	cpu.extraSchemaForms = []*spec{{scalar: &scalarSpec{example: "1", isNumber: true, maxValue: 64}}}
	memory := faultParam("memory.limit", "limit", "the node's memory limit, which includes its page cache. The "+
		"node cannot use swap", "512Mi",
		func(v float64) plan.Resources { return plan.Resources{MemoryBytes: int64(v)} })
	memory.scalar.normalize = func(t string) string { return quantity.AsSize(withDefaultUnit(t, "B")) }
	memory.extraSchemaForms = []*spec{{scalar: &scalarSpec{example: "536870912", isNumber: true, maxValue: 1 << 53}}}
	bandwidth := faultParam("disk.rate", "limit", "the disk's maximum throughput, for reads and writes together",
		"125MiB/s",
		func(v float64) plan.Resources { return plan.Resources{Bandwidth: int64(v)} })
	bandwidth.scalar.pattern += "|^" + numberPattern + `[kmg]i(/s)?$`
	bandwidth.scalar.normalize = func(t string) string {
		// Accept Kubernetes notation, such as 125Mi.
		if size := strings.TrimSuffix(t, "/s"); strings.HasSuffix(strings.ToLower(size), "i") {
			return size + "B/s"
		}
		return quantity.AsByteRate(t)
	}
	pod := []field{{"cpu", false, cpu}, {"memory", false, memory}}
	return &spec{
		doc: doc, rejectedKeys: map[string]string{"requests": "nodes have no reservations, only limits; remove requests"},
		fields: append(pod[:2:2],
			field{"limits", false, &spec{doc: "another place to write the `cpu` and `memory` limits, so that " +
				"you can copy them from a Kubernetes pod", fields: pod}},
			field{"files", false, intSpec("the maximum number of open file descriptors of each process, as set "+
				"by `ulimit -n` or systemd's LimitNOFILE", "1024",
				"%d files", 8, 1<<30, func(v int) { addResources(m, name, plan.Resources{Files: int64(v)}) })},
			field{"disk", false, &spec{doc: "the performance of the node's disk", fields: []field{
				{"latency", false, faultParam("disk.delay", "add", "the latency that the disk adds to each "+
					"fsync, and to each read that the page cache does not serve", "1ms",
					func(v float64) plan.Resources { return plan.Resources{Latency: time.Duration(v)} })},
				{"iops", false, faultParam("disk.iops", "limit", "the maximum number of file operations per "+
					"second, of all kinds together", "3000",
					func(v float64) plan.Resources { return plan.Resources{IOPS: int64(v)} })},
				{"bandwidth", false, bandwidth},
			}, rejectedKeys: map[string]string{"throughput": "write bandwidth"}}},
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
