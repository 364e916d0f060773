package testbed

// A NoClusterError reports replicas that have not formed one cluster before any fault. The scenario may be at fault as
// well as the store.
type NoClusterError struct{ Evidence string }

func (e *NoClusterError) Error() string { return "the replicas formed no cluster: " + e.Evidence }
