package fault

import "context"

// A Look verifies an applied fix or action from the state that the nodes report.
type Look func(context.Context) (Reading, Answer, error)
