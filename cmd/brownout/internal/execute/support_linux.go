package execute

import (
	"context"
	"sync"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/plan"
)

// NewFaultSupportCheck returns a function that reports whether this host can inject a kind of fault. Each kind is
// probed on first use.
func NewFaultSupportCheck(ctx context.Context) (func(kind string) bool, error) {
	hasNodes := cluster.Probe(ctx) == nil
	probing := context.WithoutCancel(ctx) // an interrupt must not be mistaken for a missing feature
	supported := map[string]func() bool{}
	for _, k := range plan.Kinds {
		provider := ""
		if k.Name == "clock.skew" { // the default mechanism for clock skew works only with kvserver
			provider = "vdso"
		}
		supported[k.Name] = sync.OnceValue(func() bool { return faults.Supported(probing, k.Name, provider) })
	}
	return func(kind string) bool { return hasNodes && supported[kind] != nil && supported[kind]() }, context.Cause(ctx)
}
