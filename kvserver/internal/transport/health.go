package transport

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// A Probe is a measurement that a node takes before it answers a [HealthRequest].
type Probe uint8

// These are the kinds of [Probe]: none, the fsync latency, the round-trip time to a quorum, and the available CPU time.
const (
	NoProbe Probe = iota
	ProbeDisk
	ProbeLink
	ProbeCPU
)

// A HealthRequest asks a node for its [Health]. The reply needs neither Raft's main loop nor the disk.
type HealthRequest struct {
	Probe Probe
}

// Health is a node's report of its own disk, network and CPU performance.
type Health struct {
	Appends    uint64        // number of completed log appends in all shards
	AppendTime time.Duration // total latency of the completed appends
	Appending  time.Duration // age of the oldest append in progress
	Probed     time.Duration // the probe's result: fsync latency, round-trip time to a quorum, or CPU time per second
	Took       time.Duration // how long the node took to produce this report
	HandedOver time.Duration // time since the node last gave up leadership because it was degraded; 0 if it never has
	Shards     []ShardHealth
}

// ShardHealth is the state of one shard in a [Health] report.
type ShardHealth struct {
	LastIndex uint64
	Leads     bool
}

// ServeHealth sets the function that answers health requests.
func (l *Mux) ServeHealth(report func(Probe) Health) { l.healthReporter.Store(&report) }

// Health requests a peer's health report, for which the peer runs the probe p.
func (l *Mux) Health(addr raft.ServerAddress, p Probe) (h Health, err error) {
	err = l.linkTo(addr).control.call(0, kindHealth, &HealthRequest{p}, &h)
	if err == nil && len(h.Shards) != len(l.Groups) {
		err = errMalformedMessage
	}
	return h, err
}

func (l *Mux) reportHealth(m *HealthRequest) raft.RPCResponse {
	report := l.healthReporter.Load()
	if report == nil {
		return raft.RPCResponse{Error: errors.New("the node is starting")}
	}
	return raft.RPCResponse{Response: new((*report)(m.Probe))}
}

func (c *messageCoder) codeHealth(h *Health) {
	codeUvarint(c, &h.Appends)
	for _, d := range []*time.Duration{&h.AppendTime, &h.Appending, &h.Probed, &h.Took, &h.HandedOver} {
		codeUvarint(c, d)
	}
	n := uint8(len(h.Shards))
	codeUvarint(c, &n)
	if !c.isEncoding {
		h.Shards = make([]ShardHealth, n)
	}
	for i := range h.Shards {
		codeUvarint(c, &h.Shards[i].LastIndex)
		c.codeBool(&h.Shards[i].Leads)
	}
}
