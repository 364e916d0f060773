package cluster

import "context"

type stoppedNodeKey struct{}

type stoppedNode struct {
	name    string
	resumed <-chan struct{}
}

// WithStoppedNode returns a context for a caller that has stopped the process of the node called name. Until resumed is
// closed, a status query with this context fails at once for that node, instead of waiting for its timeout.
func WithStoppedNode(ctx context.Context, name string, resumed <-chan struct{}) context.Context {
	return context.WithValue(ctx, stoppedNodeKey{}, stoppedNode{name, resumed})
}

// IsStopped reports whether [WithStoppedNode] marks the node called name as stopped, and the node has not resumed.
func IsStopped(ctx context.Context, name string) bool {
	stopped, ok := ctx.Value(stoppedNodeKey{}).(stoppedNode)
	select {
	case <-stopped.resumed:
		return false
	default:
		return ok && stopped.name == name
	}
}
