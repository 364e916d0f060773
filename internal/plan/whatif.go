package plan

import "time"

// WhatIf is the plan of a `brownout whatif` experiment. The experiment consists of time slices, and changes at most one
// resource in each slice to measure its effect.
type WhatIf struct {
	Start time.Duration `json:"start_ns"`
	// Slice is the length of each time slice.
	Slice     time.Duration `json:"slice_ns"`
	Rounds    int           `json:"rounds"`
	Metric    string        `json:"metric"` // the metric to compare, such as p50(put) or throughput
	Resources []Subject     `json:"resources"`
	// Order holds, for each trial, the index in Resources of the resource that the trial changes. Every round has each
	// resource once.
	Order []int    `json:"order"`
	Notes []string `json:"notes,omitempty"` // descriptions of how the experiment differs from the scenario
}

// A Subject is a resource that a [WhatIf] experiment examines, such as a node's disk, together with how the experiment
// changes it. If it has neither nodes nor links, it stands for a fault.
type Subject struct {
	// Culprit is the kind of resource, by the name that a diagnosis uses for it as a root cause, such as "disk" or
	// "cpu".
	Culprit string      `json:"culprit"`
	Node    string      `json:"node,omitempty"` // a node, a group, "client" or [AllNodes]
	Name    string      `json:"name"`           // the resource's name in reports, as a noun phrase
	Nodes   []string    `json:"nodes,omitempty"`
	Links   [][2]string `json:"links,omitempty"` // directed links, each as {from, to}

	// Lift is the device whose limits and delays are removed under [TreatmentRelieved]. These are the limits and delays
	// that the scenario sets.
	Lift   Device   `json:"lift,omitempty"`
	Faults []string `json:"faults,omitempty"` // ids of the faults that the treatment [TreatmentRelieved] suspends
	// Aside is set if the speedup under [TreatmentRelieved] is credited to another resource. For example, a CPU quota
	// is removed while the CPU is slowed down, but the quota is ranked as a resource of its own.
	Aside bool   `json:"aside,omitempty"`
	Delay Device `json:"delay,omitempty"` // the device that the treatment [TreatmentDelayed] slows down
}

// A Device is a kind of hardware that can be slowed down.
type Device string

// Values of [Device].
const (
	DeviceDisk    Device = "disk"
	DeviceCPU     Device = "cpu"
	DeviceNetwork Device = "network"
)

// A Treatment is the state of a resource during one slice.
type Treatment string

// Values of [Treatment], in the order of a trial.
const (
	TreatmentBaseline Treatment = "baseline"
	TreatmentRelieved Treatment = "relieved" // the limits, delays and faults that brownout emulates are removed
	TreatmentDelayed  Treatment = "delayed"  // like TreatmentRelieved, but with a small added delay
)

// CPUSlowdown is the fraction by which the treatment [TreatmentDelayed] increases CPU time.
const CPUSlowdown = 0.5

// A TimeSlice is one slice of a [WhatIf].
type TimeSlice struct {
	Treatment Treatment
	Resource  int // index in [WhatIf.Resources]; for [TreatmentBaseline], the next trial's resource
}

// Treatments returns the treatment of each slice of one trial. The baseline that begins the next trial also serves as
// the closing baseline of this one.
func (s Subject) Treatments() []Treatment {
	all := []Treatment{TreatmentBaseline}
	if s.Lift != "" || len(s.Faults) > 0 {
		all = append(all, TreatmentRelieved)
	}
	if s.Delay != "" {
		all = append(all, TreatmentDelayed)
	}
	return all
}

// Slices returns all slices in order. The first and the last are baselines.
func (w *WhatIf) Slices() (all []TimeSlice) {
	for _, i := range w.Order {
		for _, t := range w.Resources[i].Treatments() {
			all = append(all, TimeSlice{t, i})
		}
	}
	return append(all, TimeSlice{Treatment: TreatmentBaseline})
}
