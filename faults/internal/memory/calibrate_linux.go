package memory

import (
	"context"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/server"
	"brownout/faults/internal/tenant"
)

func sizes(name string, mib ...int64) (out []fault.Dose) {
	for _, m := range mib {
		out = append(out, fault.Dose{name + "_bytes": m << 20, "rate_bytes_per_s": int64(64 << 20)})
	}
	return out
}

// What a node must want for faults that are felt only by those who want more.

// KeepHungry reads a large file in a node's cgroup until stop is called.
func KeepHungry(ctx context.Context, b *Bench, n *cluster.Node) (stop func()) {
	const size = 256 << 20
	f, err := tenant.ScratchFile(b.Bench, n, size)
	if err != nil {
		return func() {} // nobody is hungry, and the meter says that the limit never bound
	}
	t, err := tenant.StartTenant(b.Bench, n.Group(), tenant.Load{Churn: size, Pace: size}, nil, f)
	if err != nil || t.Begin() != nil {
		f.Close()
		return func() {}
	}
	end := context.AfterFunc(ctx, t.End)
	return func() { // whoever was first has ended it
		if end() {
			t.End()
		}
		f.Close()
	}
}

// KeepGrowing makes a node allocate memory continuously until stop is called: a low GOMEMLIMIT makes its runtime
// release memory and fault it in again.
func KeepGrowing(ctx context.Context, b *Bench, n *cluster.Node) (stop func()) {
	d := fault.Dose{"heap_bytes": int64(4 << 20), "gogc": int64(50), "alloc_bytes_per_s": int64(64 << 20), "limit_bytes": int64(1 << 20)}
	storm, err := server.At(b.Bench).Storms.Inject(ctx, []string{n.Name()}, d, server.StormOf)
	if err != nil {
		return func() {} // it needs none, and the meter says so
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyWithin)
		defer cancel()
		_ = storm.Heal(ctx) // it ends with the cluster at the latest
	}
}

var printLimit = fault.Prints("limit_bytes", "bytes", fault.Unit("MiB", 1<<20))
