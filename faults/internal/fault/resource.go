package fault

// A Resource is a limit or a delay that applies during the whole run, even without a fault. It is verified by the meter
// of the corresponding fault.
type Resource struct {
	Name string // the name of the resource in the results of the run; see run.Resource
	Site Site
	Dose Dose
	// NewMeter creates a meter whose Measure returns once it has enough samples. The meter's Healed method is never
	// called.
	NewMeter func() (Meter, error)
}
