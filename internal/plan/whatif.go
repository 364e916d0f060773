package plan

import "time"

// WhatIf is the experiment of brownout whatif: time slices, in each of which at most one resource is changed.
type WhatIf struct {
	Start     time.Duration `json:"start_ns"`
	Slice     time.Duration `json:"slice_ns"`
	Rounds    int           `json:"rounds"`
	Metric    string        `json:"metric"` // such as p50(put) or throughput
	Resources []Subject     `json:"resources"`
	// the index in Resources of each trial's resource; every round has each resource once
	Order []int    `json:"order"`
	Notes []string `json:"notes,omitempty"` // differences from the scenario
}

// A Subject is one resource of a [WhatIf] experiment, and describes how its trials change the resource. A Subject
// without nodes and links stands for a fault.
type Subject struct {
	Culprit string      `json:"culprit"`
	Node    string      `json:"node,omitempty"` // a node, a group, "client" or [AllNodes]
	Name    string      `json:"name"`           // the resource's name in reports, as a noun phrase
	Nodes   []string    `json:"nodes,omitempty"`
	Links   [][2]string `json:"links,omitempty"` // directed links, each as {from, to}

	Lift   Device   `json:"lift,omitempty"`   // the device whose limits and delays in the scenario [Relieved] removes
	Faults []string `json:"faults,omitempty"` // the faults that [Relieved] suspends
	Aside  bool     `json:"aside,omitempty"`  // the gain measured under [Relieved] is credited to another resource
	Delay  Device   `json:"delay,omitempty"`  // the device that [Delayed] slows down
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
	Unchanged Treatment = "baseline"
	Relieved  Treatment = "relieved" // the limits, delays and faults that brownout emulates are removed
	Delayed   Treatment = "delayed"  // like Relieved, but with a small added delay
)

// CPUSlowdown is the share by which [Delayed] raises CPU time.
const CPUSlowdown = 0.5

// A TimeSlice is one slice of a [WhatIf].
type TimeSlice struct {
	Treatment Treatment
	Resource  int // the index in WhatIf.Resources; for [Unchanged], that of the trial that follows
}

// Treatments returns the treatment of each slice of one trial. The baseline that begins the next trial also serves as
// the closing baseline of this one.
func (s Subject) Treatments() []Treatment {
	all := []Treatment{Unchanged}
	if s.Lift != "" || len(s.Faults) > 0 {
		all = append(all, Relieved)
	}
	if s.Delay != "" {
		all = append(all, Delayed)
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
	return append(all, TimeSlice{Treatment: Unchanged})
}
