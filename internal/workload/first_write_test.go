package workload

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// A proxiedStore is a fake proxy and the fake replica behind it. The two may share their data or keep separate data.
type proxiedStore struct{ proxy, replica *store }

func (p proxiedStore) Dial(ctx context.Context, to Cluster) (Client, error) {
	if to.Endpoints[0].Node == "replica" {
		return p.replica.Dial(ctx, to)
	}
	return p.proxy.Dial(ctx, to)
}

// The test write must report the most frequent error if it fails, and whether the replica behind a proxy has the data.
func TestStartupCheckReportsWhetherAWriteSucceedsAndReachesTheReplicas(t *testing.T) {
	refusing := func(until int) *store {
		return &store{intercept: func(n int, req history.Request) (history.Reply, bool) {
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
		stores     proxiedStore
		refusal    string
		atReplicas bool
	}{
		{"the replica has what the proxy wrote", proxiedStore{shared, shared}, "", true},
		{"the proxy keeps its data elsewhere", proxiedStore{&store{}, &store{}}, "", false},
		{"writes are refused at first", proxiedStore{refusing(5), &store{}}, "", false},
		{"writes are always refused", proxiedStore{refusing(1 << 30), &store{}}, "read-only", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			spec := Spec{
				Load: plan.Load{
					Keys: 2, Dist: "uniform", ValueSize: 16, Mix: []plan.Share{{Kind: "put", P: 1}},
					Rate: 1, Clients: 1,
				},
				Endpoints: []Endpoint{{Node: "proxy"}}, Replicas: &Route{Endpoints: []Endpoint{{Node: "replica"}}},
			}
			p, err := newPool(t.Context(), spec, tt.stores, history.NewRecorder(io.Discard))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()
			got, err := p.sendFirstWrite(t.Context(), 10*time.Second)
			refusal := ""
			if got.Refusal != nil {
				refusal = got.Refusal.Error
			}
			if err != nil || refusal != tt.refusal || got.VisibleAtReplicas != tt.atReplicas {
				t.Errorf("%s: refusal %q, at the replicas %t, %v", tt.name, refusal, got.VisibleAtReplicas, err)
			}
		})
	}
}

// In the stream, queue and lease workloads, the test write must be retried, and its messages must be added to the
// history.
func TestStartupCheckRetriesItsWriteInStreamQueueAndLeaseWorkloads(t *testing.T) {
	for _, tt := range []struct {
		kind     string
		sent     []history.Kind
		recorded int // expected number of messages in the history
	}{
		{catalog.Stream, []history.Kind{catalog.Publish, catalog.Consume}, 2},
		{catalog.Queue, []history.Kind{history.Enqueue}, 2},
		{catalog.Lease, []history.Kind{catalog.Acquire, catalog.Inspect}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent []history.Kind
			s := &store{intercept: func(n int, req history.Request) (history.Reply, bool) {
				if n > 2 {
					sent = append(sent, req.Kind)
					return history.Reply{Outcome: history.OK}, true
				}
				return history.Reply{Outcome: []history.Outcome{history.Fail, history.Unknown}[n-1]}, true
			}}
			w, _ := catalog.ByName(tt.kind)
			load := plan.Load{Kind: tt.kind, Keys: 2, Dist: "uniform", Clients: 1, Settings: w.WithDefaults(nil)}
			var spool bytes.Buffer
			p, err := newPool(t.Context(), Spec{Load: load}, s, history.NewRecorder(&spool))
			if err != nil {
				t.Fatal(err)
			}
			defer p.close()
			if got, err := p.sendFirstWrite(t.Context(), time.Minute); err != nil || got.Refusal != nil {
				t.Fatalf("%s: %+v, %v", tt.kind, got.Refusal, err)
			}
			values := map[string]bool{}
			for op, err := range history.ReadSpool(bytes.NewReader(spool.Bytes()), int64(spool.Len())) {
				if err != nil || op.Phase != history.Preload {
					t.Fatalf("%s: recorded %+v, %v", tt.kind, op, err)
				}
				values[*op.Value] = true
			}
			if !slices.Equal(sent, tt.sent) || len(values) != tt.recorded {
				t.Errorf("%s: sent %v and recorded %v, want %v and %d values", tt.kind, sent, values, tt.sent,
					tt.recorded)
			}
		})
	}
}
