package run

// OverheadReport is the event that a run emits when its load has ended. Its data is an [Overhead].
const OverheadReport EventType = "overhead"

// Overhead compares the CPU time of the testbed with the CPU time of the nodes, from the start of the load to its end.
type Overhead struct {
	For     int64         `json:"for_ns"`          // length of the measurement, in wall-clock ns
	Nodes   int64         `json:"nodes_cpu_ns"`    // CPU time of the nodes' cgroups, which do not include slowfs
	Testbed int64         `json:"testbed_cpu_ns"`  // CPU time of the testbed, which is the sum of Parts
	Ratio   float64       `json:"ratio,omitempty"` // Testbed ÷ Nodes; missing if the nodes' CPU time is unknown
	Parts   OverheadParts `json:"parts"`
	// Faults is the CPU time of the processes that faults start in order to load the host. It does not count as
	// overhead.
	Faults int64 `json:"injected_cpu_ns,omitempty"`
}

// OverheadParts splits the testbed's CPU time by component, in ns.
type OverheadParts struct {
	Load       int64 `json:"load_generator_ns"`
	History    int64 `json:"history_writer_ns"`
	Checker    int64 `json:"online_checker_ns"`
	SlowFS     int64 `json:"slowfs_ns"`
	Wire       int64 `json:"link_emulator_ns"`
	Telemetry  int64 `json:"telemetry_ns"`
	Stacks     int64 `json:"stack_sampling_ns"`
	Probes     int64 `json:"probes_ns"`
	Supervisor int64 `json:"supervisor_ns"`
}

// An OverheadPart is one field of [OverheadParts].
type OverheadPart struct {
	Metric string // the field's JSON key, which is also its name in samples of [OverheadSource]
	Label  string
	Doc    string
	CPU    *int64
}

// All returns a description of each field of p, with a pointer to the field.
func (p *OverheadParts) All() []OverheadPart {
	return []OverheadPart{
		{"load_generator_ns", "load generator", "the CPU time of the load generator and your client programs, " +
			"or of the load tool", &p.Load},
		{"history_writer_ns", "history writer", "the CPU time for recording the clients' operations during the " +
			"load", &p.History},
		{"online_checker_ns", "online checker", "the CPU time for checking consistency while the load is " +
			"running", &p.Checker},
		{"slowfs_ns", "slowfs", "the CPU time of the processes that serve slowfs, brownout's fault-injecting " +
			"file system", &p.SlowFS},
		{"link_emulator_ns", "link emulator", "the CPU time of brownout's link emulator, which delays and " +
			"drops packets", &p.Wire},
		{"telemetry_ns", "telemetry", "the CPU time for sampling and writing these metrics, and for polling " +
			"the nodes' status", &p.Telemetry},
		{"stack_sampling_ns", "stack sampling", "the CPU time for sampling the nodes' stacks, resolving their " +
			"function names and writing them", &p.Stacks},
		{"probes_ns", "probes", "the CPU time for measuring the host, detecting stalls, verifying faults and " +
			"running your probe commands", &p.Probes},
		{"supervisor_ns", "supervisor", "the rest of brownout's CPU time, such as for injecting and measuring " +
			"faults, recording events and the Go runtime", &p.Supervisor},
	}
}

// Sub returns the overhead between an earlier cumulative reading and o, with Testbed and Ratio computed for that
// interval.
func (o Overhead) Sub(earlier Overhead) Overhead {
	o.For -= earlier.For
	o.Nodes = max(o.Nodes-earlier.Nodes, 0)
	o.Faults = max(o.Faults-earlier.Faults, 0)
	o.Testbed = 0
	o.Ratio = 0
	before := earlier.Parts.All()
	for i, p := range o.Parts.All() {
		*p.CPU = max(*p.CPU-*before[i].CPU, 0)
		o.Testbed += *p.CPU
	}
	if o.Nodes > 0 {
		o.Ratio = float64(o.Testbed) / float64(o.Nodes)
	}
	return o
}

// Values returns o as the values of a sample of [OverheadSource].
func (o Overhead) Values() map[string]float64 {
	v := map[string]float64{OverheadTestbed: float64(o.Testbed), OverheadNodes: float64(o.Nodes)}
	for _, p := range o.Parts.All() {
		v[p.Metric] = float64(*p.CPU)
	}
	return v
}

// overheadMetrics returns the definitions of the metrics of [OverheadSource].
func overheadMetrics() []Metric {
	all := []Metric{
		{OverheadSource, OverheadNodes, Nanoseconds, Counter, FromTestbed, "CPU time of all nodes"},
		{OverheadSource, OverheadTestbed, Nanoseconds, Counter, FromTestbed, "the CPU time of brownout itself. " +
			"The other metrics of this source, except `nodes_cpu_ns`, are its parts"},
	}
	for _, p := range new(OverheadParts).All() {
		all = append(all, Metric{OverheadSource, p.Metric, Nanoseconds, Counter, FromTestbed, p.Doc})
	}
	return all
}
