package cluster

import (
	"context"

	"brownout/internal/sys/tracer"
)

// ProbeWallClock returns an error that matches [errors.ErrUnsupported] if [Node.SkewWallClock] cannot work here.
func ProbeWallClock(ctx context.Context) error {
	return tracer.ProbeSkew(ctx, "/proc/self/exe", "_init", tracerFlag)
}

// SkewWallClock sets the time of day of the node's processes and commands, including those that start later.
func (n *Node) SkewWallClock(ctx context.Context, s tracer.Skew) error {
	req := &tracer.Request{Skew: &s, Restore: tracer.CanRestoreVDSO()}
	return n.sendRequest(ctx, "skew the wall clock", request{Verb: verbTrace, Trace: req})
}

// ReadWallClock makes each of the node's processes read the time of day, and returns the readings.
func (n *Node) ReadWallClock(ctx context.Context) ([]tracer.Reading, error) {
	req := &tracer.Request{Read: true, Restore: tracer.CanRestoreVDSO()}
	r, err := n.sandbox.call(ctx, request{Verb: verbTrace, Trace: req})
	return r.Trace.Readings, err
}
