package plan

// A Source lists the properties of a load that other features depend on. Validators, the judge and the reports ask
// for a property, not for the program that sends the load.
//
//	                  Scheduled  Keyed  Adjustable  PerRequest
//	built-in clients  open loop  yes    yes         yes
//	HTTP load         open loop  no     yes         yes
//	load tool         no         no     no          yes, in its output or on the link
type Source struct {
	Scheduled  bool // operations have due times, so the load has a rate
	Keyed      bool // the history has keys and values, so consistency and durability can be checked
	Adjustable bool // brownout generates the operations, so mix, keys, retries, load entries and load.thin apply
	PerRequest bool // each request is timed; for a load tool, only the run's result can confirm this
}

// Source returns the properties of the load.
func (l Load) Source() Source {
	if l.Tool != nil {
		return Source{PerRequest: true}
	}
	return Source{Scheduled: !l.Closed, Keyed: l.Kind != HTTPKind, Adjustable: true, PerRequest: true}
}
