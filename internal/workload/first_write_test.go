package workload

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// A proxied is a proxy and the replica behind it, each with the data that its clients see.
type proxied struct{ proxy, replica *store }

func (p proxied) Dial(ctx context.Context, to Cluster) (Client, error) {
	if to.Endpoints[0].Node == "replica" {
		return p.replica.Dial(ctx, to)
	}
	return p.proxy.Dial(ctx, to)
}

func TestFirstWrite(t *testing.T) {
	refusing := func(until int) *store {
		return &store{before: func(n int, req history.Request) (history.Reply, bool) {
			why := "read-only"
			if n == 2 {
				why = "starting"
			}
			return history.Reply{Outcome: history.Fail, Err: errors.New(why)}, n < until && req.Kind == history.Put
		}}
	}
	shared := &store{}
	for _, tt := range []struct {
		name       string
		stores     proxied
		refusal    string
		atReplicas bool
	}{
		{"the replica has what the proxy wrote", proxied{shared, shared}, "", true},
		{"the proxy keeps its data elsewhere", proxied{&store{}, &store{}}, "", false},
		{"writes are refused at first", proxied{refusing(5), &store{}}, "", false},
		{"writes are refused for good", proxied{refusing(1 << 30), &store{}}, "read-only", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			spec := Spec{
				Load: plan.Load{
					Keys: 2, Dist: "uniform", ValueSize: 16, Mix: []plan.Share{{Kind: "put", P: 1}}, Rate: 1, Clients: 1,
				},
				Endpoints: []Endpoint{{Node: "proxy"}}, Replicas: &Route{Endpoints: []Endpoint{{Node: "replica"}}},
			}
			p, err := newPool(t.Context(), spec, tt.stores, history.NewRecorder(io.Discard))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()
			got, err := p.firstWrite(t.Context(), 10*time.Second)
			refusal := ""
			if got.Refusal != nil {
				refusal = got.Refusal.Error
			}
			if err != nil || refusal != tt.refusal || got.AtReplicas != tt.atReplicas {
				t.Errorf("%s: refusal %q, at the replicas %t, %v", tt.name, refusal, got.AtReplicas, err)
			}
		})
	}
}
