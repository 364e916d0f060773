package client

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

type preconnectingCaller struct {
	fakeBuiltInCaller
	addrs *[]string
}

func (c preconnectingCaller) Preconnect(addr string) {
	c.withLock(func() { *c.addrs = append(*c.addrs, addr) })
}

func TestClientsAreReadyForTheNewLeaderWhenAnElectionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore("")
		s.down["n1"] = true
		var preconnected []string
		d := &Dialer{LeaderPollInterval: 5 * time.Millisecond, New: func(workload.Cluster) (Caller, error) {
			return preconnectingCaller{fakeBuiltInCaller{fakeProgramCaller{s}, map[string]int{}}, &preconnected}, nil
		}}

		var writes sync.WaitGroup
		for range 2 { // The first client finds out which nodes respond.
			c, err := d.Dial(t.Context(), workload.Cluster{Endpoints: testEndpoints})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			writes.Go(func() { c.Do(t.Context(), history.Request{Kind: history.Put, Key: "k"}) })
			time.Sleep(51 * time.Millisecond)
		}
		s.withLock(func() { s.leader = "n2" })
		elected := time.Now()
		writes.Wait()

		if late := time.Since(elected); late > d.LeaderPollInterval {
			t.Errorf("the writes ended %v after the election", late)
		}
		if !slices.Equal(preconnected, []string{"n2", "n3"}) {
			t.Errorf("connected to %q during the election, want n2 and n3", preconnected)
		}
	})
}
