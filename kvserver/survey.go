package kvserver

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// A healthReport is a peer's response to a health request.
type healthReport struct {
	Peer
	transport.Health
	rtt time.Duration // round-trip time, excluding the peer's processing time
}

// A healthPoller requests health reports from peers.
type healthPoller struct {
	link             peerTransport
	mu               sync.Mutex
	unansweredByAddr map[string]int // number of unanswered requests, by Raft address
}

const (
	maxUnansweredPerPeer  = 4
	healthPollTimeout     = 2 * probeTimeout
	healthPollGracePeriod = 20 * time.Millisecond // how long to wait for the other peers once enough have replied
)

// poll requests a health report from each peer, and returns the reports in the order of their arrival. It returns early
// once the needed number of peers have replied, or can no longer do so. It skips a peer that has too many unanswered
// requests.
func (hp *healthPoller) poll(
	ctx context.Context, peers []Peer, need int, probe transport.Probe,
) (reports []healthReport) {
	type answer struct {
		healthReport
		err error
	}
	answers := make(chan answer, len(peers))
	pending := 0
	for _, p := range peers {
		if !hp.tryBeginRequest(p) {
			continue
		}
		pending++
		go func() { // this goroutine ends at the latest when the RPC times out
			defer hp.endRequest(p)
			start := time.Now()
			h, err := hp.link.Health(raft.ServerAddress(p.Raft), probe)
			answers <- answer{healthReport{p, h, max(time.Since(start)-h.Took, 0)}, err}
		}()
	}
	timeout := time.NewTimer(healthPollTimeout)
	defer timeout.Stop()
	for ; pending > 0 && len(reports)+pending >= need; pending-- {
		if len(reports) >= need {
			timeout.Reset(healthPollGracePeriod)
		}
		select {
		case a := <-answers:
			if a.err == nil {
				reports = append(reports, a.healthReport)
			}
		case <-timeout.C:
			return reports
		case <-ctx.Done():
			return nil
		}
	}
	return reports
}

// tryBeginRequest counts a request to p. It returns false if p already has too many unanswered requests.
func (hp *healthPoller) tryBeginRequest(p Peer) bool {
	hp.mu.Lock()
	defer hp.mu.Unlock()
	if hp.unansweredByAddr[p.Raft] == maxUnansweredPerPeer {
		return false
	}
	hp.unansweredByAddr[p.Raft]++
	return true
}

func (hp *healthPoller) endRequest(p Peer) {
	hp.mu.Lock()
	defer hp.mu.Unlock()
	hp.unansweredByAddr[p.Raft]--
}
