package run

// ManifestSchema is the version of manifest.json.
const ManifestSchema = "brownout.manifest/1"

// A Manifest records the environment and settings of a run.
type Manifest struct {
	Schema    string              `json:"schema"`
	Run       string              `json:"run"`
	Started   string              `json:"started"` // RFC 3339, wall clock
	Scenario  string              `json:"scenario"`
	Number    int                 `json:"number,omitempty"` // sequence number of the run; see [NextSequenceNumber]
	Hash      string              `json:"scenario_hash"`
	Seed      uint64              `json:"seed"`
	Target    Target              `json:"target,omitzero"`
	Argv      []string            `json:"argv"`
	WorkDir   string              `json:"work_dir,omitempty"` // working directory of Argv; "" in older runs
	Version   string              `json:"version"`
	Go        string              `json:"go"`
	Modules   map[string]string   `json:"modules"`  // version of each Go module, by module path
	Binaries  map[string]string   `json:"binaries"` // SHA-256 of each binary, by binary name
	Host      Host                `json:"host"`
	Network   Network             `json:"network"`
	Providers map[string]Provider `json:"providers"` // the chosen and the rejected injection mechanisms, by fault id
	Sysctls   map[string]string   `json:"sysctls"`
	// Mechanisms records how the cluster is implemented: cgroup mode, disk, uid, scheduling of the link emulator, and
	// so on.
	Mechanisms map[string]string `json:"mechanisms"`

	Placement *Placement `json:"placement,omitempty"` // nil in runs recorded by older versions

	Recording bool `json:"recording,omitempty"` // set if the run is a copy of one that ships with brownout
}

// Placement records on which CPUs the testbed and the nodes ran, as lists such as "0-3,8".
type Placement struct {
	Allowed string            `json:"allowed"`           // CPUs that brownout may use
	Testbed string            `json:"testbed,omitempty"` // CPUs of the testbed; empty if no CPUs were assigned
	Nodes   map[string]string `json:"nodes,omitempty"`   // CPUs of each node, by node name
	Why     string            `json:"why,omitempty"`     // the reason why no CPUs were assigned
}

// A DiskPath is what brownout has put between the nodes and their disks. It slows them even while no fault is active.
type DiskPath struct {
	SlowFS      bool `json:"slowfs"`
	Passthrough bool `json:"passthrough"` // the kernel reads and writes files without asking slowfs
	Filter      bool `json:"filter"`      // a seccomp filter intercepts fsyncs, or other file operations
}

// String returns a phrase such as "on slowfs", or "" for a plain disk.
func (p DiskPath) String() string {
	switch {
	case p.SlowFS:
		return "on slowfs"
	case p.Filter:
		return "with fsync filter"
	}
	return ""
}

// Host describes the machine.
type Host struct {
	Kernel      string   `json:"kernel"`
	OS          string   `json:"os"`
	Arch        string   `json:"arch"`
	CPUModel    string   `json:"cpu_model"`
	CPUs        int      `json:"cpus"`
	MemoryBytes int64    `json:"memory_bytes"`
	Clocksource string   `json:"clocksource"`
	CgroupMode  string   `json:"cgroup_mode"` // "v1", "v2" or "hybrid"
	Controllers []string `json:"controllers"` // cgroup controllers, such as "cpu:v1"
	Filesystem  string   `json:"filesystem"`  // file system of the run directory

	FileLimit int `json:"file_limit,omitempty"` // limit of open files per process; 0 in older runs
}

// Network describes the healthy links between nodes and clients.
type Network struct {
	Profile    string            `json:"profile,omitempty"`
	Delay      int64             `json:"delay_ns"` // one-way delay, added to that of the bare bridge
	Jitter     int64             `json:"jitter_ns"`
	Rate       int64             `json:"rate_bits_per_s,omitempty"` // bandwidth limit; 0 if there is none
	Queue      int64             `json:"queue_bytes,omitempty"`
	MTU        int               `json:"mtu"`
	Congestion string            `json:"congestion"` // TCP congestion control in use
	Offloads   map[string]bool   `json:"offloads"`
	TCP        map[string]string `json:"tcp"` // the net.ipv4.* sysctls of the nodes' network namespaces
}

// Provider is the mechanism chosen for a fault.
type Provider struct {
	Name string `json:"name"`
	// the reason why each other mechanism was rejected, by its name
	Refused map[string]string `json:"refused,omitempty"`
}
