package fault

import (
	"errors"
	"fmt"
)

// A refusal is the error of a provider that cannot inject a fault as the scenario requests it.
type refusal struct{ why, remedy string }

func (r *refusal) Error() string { return r.why + "; " + r.remedy }

// ErrorWithRemedy returns an error with the formatted message and a remedy, which is the change to the scenario that
// would avoid the error.
func ErrorWithRemedy(remedy, format string, a ...any) error {
	return &refusal{why: fmt.Sprintf(format, a...), remedy: remedy}
}

// RemedyOf returns the remedy of an error from [ErrorWithRemedy] or of an [*Unsupported], and otherwise "".
func RemedyOf(err error) string {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.remedy
	}
	if u, ok := errors.AsType[*Unsupported](err); ok {
		return u.Cure
	}
	return ""
}
