package requests

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
	tp "brownout/internal/sys/tracepoint"
)

func TestMergedWaitForAPeerCountsTheCalls(t *testing.T) {
	s := newEventScript().receive(1, 1)
	r := s.threads[1].currentRequest
	for socket, calls := range map[uint64]int{11: 40, 12: 2} {
		for range calls {
			s.advanceMS(1).write(1, socket).sleep(1, tp.InEpoll).advanceMS(2).receive(1, socket)
		}
	}
	s.write(1, 1)
	got := map[string]int{}
	for _, step := range s.buildSlowRequest(r, 0).Steps {
		if step.State == run.StatePeer {
			got[step.Peer.Addr] += step.Calls
		}
	}
	if diff := cmp.Diff(map[string]int{"10.0.0.11:80": 40, "10.0.0.12:80": 2}, got); diff != "" {
		t.Errorf("calls by peer (-want +got):\n%s", diff)
	}
}
