package scenarios

import (
	"brownout/internal/testbed"
	"brownout/scenarios/internal/spec"
)

// An Error is a problem in a scenario. File, Line, Col and Width locate it, and Path names its field. Msg describes it,
// and Hint and Corrected suggest a remedy. Programs distinguish errors by their Code.
type Error = spec.Error

// Errors lists all problems of one scenario, in file order.
type Errors = spec.Errors

// Values of an [Error]'s Code, which is "" for any other problem.
const (
	UnknownField   = spec.UnknownField
	DuplicateField = spec.DuplicateField
	UnusedField    = spec.UnusedField // the field has no effect; see [Scenario.Warnings]
)

// A TargetError reports that the system under test cannot be run. It is returned before the run has created anything.
type TargetError = testbed.TargetError
