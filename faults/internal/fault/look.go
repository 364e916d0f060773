package fault

import "context"

// A Look is a function that verifies an applied fix or action, using the state that the nodes report.
type Look func(context.Context) (Reading, Answer, error)
