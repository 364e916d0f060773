package fault

import "context"

// A VerifyFunc is a function that verifies an applied fix or action, using the state that the nodes report.
type VerifyFunc func(context.Context) (Reading, Answer, error)
