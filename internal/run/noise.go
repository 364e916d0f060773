package run

// CPUUse breaks down the time of a set of CPUs. Each field is a fraction, 0..1.
type CPUUse struct {
	// brownout itself: supervisor, load generator, client programs, link emulator and slowfs
	Testbed float64 `json:"testbed"`
	Stolen  float64 `json:"stolen"` // steal time
	Idle    float64 `json:"idle"`
}

// A NoiseCause is the measurement because of which the host counts as noisy, and the threshold that it exceeded.
type NoiseCause struct {
	Metric string  `json:"metric"` // foreign_cpu, stolen_cpu, testbed_cpu, disk_stalled or outer_quota
	Period string  `json:"period"` // the name of a phase, or a time range as "from … to …"
	Start  int64   `json:"start_ns"`
	End    int64   `json:"end_ns"`
	Share  float64 `json:"share"` // the value measured in the period, 0..1
	Limit  float64 `json:"limit"`
	// Expectation is the expectation that the noise made inconclusive; "" if the limit applies to a whole phase.
	Expectation string `json:"expectation,omitempty"`
}

// OuterQuota is the metric of a [NoiseCause] for a CPU quota on brownout's own cgroup or an ancestor.
const OuterQuota = "outer_quota"
