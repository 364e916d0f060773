package fault

// A Resource is a limit or a delay that is part of the baseline. The meter of the corresponding fault verifies it.
type Resource struct {
	Name  string // see run.Resource
	Site  Site
	Dose  Dose
	Meter func() (Meter, error) // its Measure returns as soon as it has enough samples; Healed is never called
}
