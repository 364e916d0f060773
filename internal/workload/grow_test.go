package workload

import (
	"io"
	"testing"
	"testing/synctest"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestClientPoolGrowsToItsLimitWhileOperationsAreQueued(t *testing.T) {
	const clients, limit = 2, 6
	for due, want := range map[int]int{2: clients, 5: 5, 20: limit} {
		synctest.Test(t, func(t *testing.T) {
			spec := Spec{Load: plan.Load{Keys: 1, Clients: clients, MaxClients: limit}}
			p, err := newPool(t.Context(), spec, &store{}, history.NewRecorder(io.Discard))
			if err != nil {
				t.Fatal(err)
			}
			started := 0
			l := &load{pool: p, dispatcher: newDispatcher(clients, limit, 1), spawnWorker: func(job) { started++ }}
			go l.growPool(t.Context(), limit)
			for range due {
				l.dispatcher.offer(plannedOp{}, 0, 0)
			}
			synctest.Wait()
			if p.size != want || started != want-clients {
				t.Errorf("%d operations: %d clients, of which %d new ones got work; want %d", due, p.size,
					started, want)
			}
		})
	}
}

// A shard that never replies may occupy only its share of the clients, so that another shard's operations do not wait.
func TestUnresponsiveShardCannotOccupyAllClients(t *testing.T) {
	const dead, healthy = 0, 1
	d := newDispatcher(4, 4, 2)
	for i := range 10 {
		if _, free := d.offer(plannedOp{}, dead, 0); free != (i < 2) {
			t.Fatalf("operation %d of the dead shard got a client: %t", i, free)
		}
	}
	if d.needsClient() {
		t.Error("the pool would grow for a shard that has its share")
	}
	for range 3 {
		slot, free := d.offer(plannedOp{}, healthy, 0)
		if !free {
			t.Fatal("an operation of the healthy shard waits")
		}
		if _, queued := d.release(slot, 0); queued {
			t.Fatal("its client went on to the dead shard")
		}
	}
	if _, queued := d.release(0, 0); !queued {
		t.Error("a client of the dead shard left its queue waiting")
	}
}
