package workload

import (
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestThePoolGrowsOnlyUpToItsLimit(t *testing.T) {
	for _, tt := range []struct{ maxClients, want int }{{0, 2}, {6, 6}} {
		// The store answers nothing until the load has ended.
		s := &store{before: func(n int, _ history.Request) (history.Reply, bool) {
			if n <= tt.want {
				time.Sleep(400 * time.Millisecond)
			}
			return history.Reply{}, false
		}}
		l := plan.Load{
			Keys: 2, Dist: "uniform", ValueSize: 16, Mix: []plan.Share{{Kind: "put", P: 1}}, Rate: 500,
			Clients: 2, MaxClients: tt.maxClients, Timeout: time.Minute,
		}
		if rep, _ := offer(t, s, l, 200*time.Millisecond); rep.MaxInFlight != int64(tt.want) || rep.OK != rep.Offered {
			t.Errorf("limit %d: %d in flight, want %d; %d of %d succeeded", tt.maxClients, rep.MaxInFlight, tt.want,
				rep.OK, rep.Offered)
		}
	}
}

func TestADeadShardOccupiesOnlyItsShareOfThePool(t *testing.T) {
	const dead, healthy = 0, 1
	d := newDispatcher(4, 4, 2)
	for i := range 10 {
		if _, free := d.offer(item{}, dead, 0); free != (i < 2) {
			t.Fatalf("operation %d of the dead shard got a client: %t", i, free)
		}
	}
	if d.needsClient() {
		t.Error("the pool would grow for a shard that has its share")
	}
	for range 3 {
		slot, free := d.offer(item{}, healthy, 0)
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
