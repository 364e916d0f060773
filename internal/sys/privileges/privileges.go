// Package privileges checks whether this process may start a cluster. .ci/check-privileges makes the same check before
// anything is compiled.
//
// The package imports no other brownout package, so that the tests of every package can use it.
package privileges

// A Lack is the reason why this process cannot start a cluster.
type Lack struct {
	Why string
	// IsConfined is set if sudo would not help, because a container withholds the privilege from root too.
	IsConfined bool
}
