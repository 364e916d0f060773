package workload

import (
	"context"
	"fmt"
	"time"
)

// Probe sends a probe from the load generator's process. It returns nil if the store served it.
func (g *Generator) Probe(ctx context.Context, s Spec, p Probe) (*Refusal, error) {
	late := 2*p.Within + s.Load.Timeout + 5*time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, late, fmt.Errorf("the load generator did not answer within %v", late))
	defer cancel()
	a, err := g.ask(ctx, call{Verb: "probe", Spec: &s, Probe: &p})
	return a.Refusal, err
}
