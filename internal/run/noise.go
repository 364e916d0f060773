package run

// CPUUse breaks down the time of a set of CPUs. Each field is a fraction, 0..1.
type CPUUse struct {
	// Testbed is the fraction used by brownout itself: the supervisor, the load generator, client programs, the link
	// emulator and slowfs.
	Testbed float64 `json:"testbed"`
	Stolen  float64 `json:"stolen"` // steal time, which the hypervisor gave to other guests
	Idle    float64 `json:"idle"`
}

// ClientThreads is the key of the load's processes in [HostCPUInterval.Threads].
const ClientThreads = "client"

// ThreadTimes holds how long the threads of some processes ran, and how long they waited for a CPU, each as a sum.
type ThreadTimes struct {
	Run  int64 `json:"run_ns"`
	Wait int64 `json:"wait_ns"`
}

// DiskUse describes the host's disk in a short interval.
type DiskUse struct {
	HostBytes int64 `json:"host_bytes"` // written to all block devices
	OwnBytes  int64 `json:"own_bytes"`  // written by the run's processes, without the file system's journal

	// These are the latencies of the fsyncs of brownout's probe.
	FsyncMin  int64 `json:"fsync_min_ns"`
	FsyncMean int64 `json:"fsync_mean_ns"`
	FsyncMax  int64 `json:"fsync_max_ns"`
}

// A NoiseCause records why the host counts as noisy: the measurement, and the threshold that it exceeded.
type NoiseCause struct {
	Metric string  `json:"metric"` // foreign_cpu, stolen_cpu, testbed_cpu, disk_stalled or outer_quota
	Period string  `json:"period"` // the name of a phase, or a time range as "from … to …"
	Start  int64   `json:"start_ns"`
	End    int64   `json:"end_ns"`
	Share  float64 `json:"share"` // the value measured in the period, 0..1
	Limit  float64 `json:"limit"`
	// Expectation is the text of the expectation that the noise made inconclusive. It is "" if the threshold applies to
	// a whole phase.
	Expectation string `json:"expectation,omitempty"`
}

// BrownoutCPUQuota is the value of [NoiseCause.Metric] for throttling by a CPU quota or a memory limit on brownout's own
// cgroup or on one of its ancestors.
const BrownoutCPUQuota = "outer_quota"
