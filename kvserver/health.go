package kvserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"brownout/kvserver/internal/transport"
)

const (
	probeTimeout       = time.Second            // a probe that takes longer has failed
	failedProbeLatency = time.Hour              // the latency reported for a failed probe
	cpuProbeDuration   = 200 * time.Millisecond // twice the default period of a cgroup CPU quota
	diskProbeFileName  = "probe"                // name of the file in the data directory that disk probes write
)

// A healthReporter measures this node's health for its peers and for its own [leaderHealthMonitor]. Every node answers
// health requests, whatever its settings.
type healthReporter struct {
	srv            *server
	diskProbes     singleflight.Group
	lastHandOverAt atomic.Pointer[time.Time]
}

// report runs the given probe and returns this node's health.
func (h *healthReporter) report(probe transport.Probe) (out transport.Health) {
	start := time.Now()
	switch probe {
	case transport.ProbeDisk:
		out.Probed = h.probeDisk()
	case transport.ProbeLink:
		out.Probed = h.probeLink()
	case transport.ProbeCPU:
		out.Probed = probeCPU()
	case transport.NoProbe:
	}
	for _, g := range h.srv.groups {
		m := g.store.meteredLog
		out.Appends += m.appends.Load()
		out.AppendTime += time.Duration(m.appendNS.Load())
		out.Appending = max(out.Appending, m.currentAppendAge())
		_, leads := g.reads.leaderTerm()
		out.Shards = append(out.Shards, transport.ShardHealth{LastIndex: g.raft.LastIndex(), Leads: leads})
	}
	if at := h.lastHandOverAt.Load(); at != nil {
		out.HandedOver = time.Since(*at)
	}
	out.Took = time.Since(start)
	return out
}

// probeDisk returns the latency of a write and an fsync. A follower's own appends do not show that its disk works now,
// because a stalled leader sends it nothing to append.
func (h *healthReporter) probeDisk() time.Duration {
	if h.srv.cfg.Log == "memory" {
		return 0
	}
	result := h.diskProbes.DoChan("", func() (any, error) {
		f, err := os.OpenFile(filepath.Join(h.srv.cfg.Dir, diskProbeFileName), os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			return nil, err
		}
		start := time.Now()
		_, err = f.Write([]byte{'\n'})
		err = errors.Join(err, f.Sync())
		took := time.Since(start)
		return took, errors.Join(err, f.Close())
	})
	select {
	case r := <-result:
		if r.Err == nil {
			return r.Val.(time.Duration)
		}
	case <-time.After(probeTimeout):
	}
	return failedProbeLatency
}

// probeLink returns the round-trip time that this node would need to reach a quorum.
func (h *healthReporter) probeLink() time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	voters := h.srv.groups[0].voters()
	need := len(voters) / 2
	return quorumRTT(h.srv.healthPoller.poll(ctx, withoutPeer(voters, h.srv.cfg.ID), need, transport.NoProbe), need)
}

// quorumRTT returns the lowest round-trip time within which numPeers of the peers have replied.
func quorumRTT(reports []healthReport, numPeers int) time.Duration {
	return nthSmallest(reports, numPeers, func(r healthReport) time.Duration { return r.rtt })
}

// probeCPU spins for cpuProbeDuration and returns the CPU time per second that the process got meanwhile, or 0 if that
// is unknown.
func probeCPU() time.Duration {
	start := time.Now()
	before := processCPUTime()
	for time.Since(start) < cpuProbeDuration {
		for slice := time.Now(); time.Since(slice) < 50*time.Microsecond; {
		}
		runtime.Gosched() // yield, so that the node keeps serving
	}
	return perSecond(processCPUTime()-before, time.Since(start))
}

// perSecond returns d divided by the number of seconds in elapsed.
func perSecond(d, elapsed time.Duration) time.Duration {
	return time.Duration(float64(d) / elapsed.Seconds())
}

// A stallSampler measures scheduling stalls: how late this process runs after a timer has fired. It samples only while
// its results are being read, so that followers avoid the wake-ups.
type stallSampler struct {
	sampleRequests chan struct{}
	longestStallNS atomic.Int64
}

const stallSampleInterval = 20 * time.Millisecond

func (s *stallSampler) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.sampleRequests:
		}
		for range healthPollTimeout / stallSampleInterval {
			due := time.Now().Add(stallSampleInterval)
			select {
			case <-ctx.Done():
				return nil
			case <-time.After(stallSampleInterval):
			}
			s.longestStallNS.Store(max(s.longestStallNS.Load(), int64(time.Since(due))))
		}
	}
}

// takeLongest returns the longest stall since the last call, and makes the sampler continue.
func (s *stallSampler) takeLongest() time.Duration {
	trySignal(s.sampleRequests)
	return time.Duration(s.longestStallNS.Swap(0))
}
