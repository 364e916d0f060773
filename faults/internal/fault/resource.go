package fault

// A Resource is a limit or a delay that is part of the baseline. The meter of the corresponding fault verifies it.
type Resource struct {
	Name string // name of the resource in the results; see run.Resource
	Site Site
	Dose Dose
	// creates a meter whose Measure returns once it has enough samples; Healed is never called
	Meter func() (Meter, error)
}
