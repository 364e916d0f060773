package cluster

import "slices"

// A NotReadyError means that the target exited or did not become ready in time. The testbed did its part.
type NotReadyError struct {
	Node string // "" if every node is ready but they agree on no leader
	Err  error

	Auxiliary bool // Node is not a replica of the store; see [Group]
}

func (e *NotReadyError) Error() string { return e.Err.Error() }
func (e *NotReadyError) Unwrap() error { return e.Err }

// OnlyNotReady reports whether every error that err wraps or joins is a [NotReadyError].
func OnlyNotReady(err error) bool {
	switch e := err.(type) {
	case *NotReadyError:
		return true
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(err error) bool { return !OnlyNotReady(err) })
	case interface{ Unwrap() error }:
		return OnlyNotReady(e.Unwrap())
	}
	return false
}
