package wire

import (
	"encoding/binary"
	"time"

	"brownout/internal/sys/netns"
)

// A trafficClass separates brownout's probes from the traffic that they must not disturb. Every class gets the same
// impairment. A probe waits behind ordinary packets, so it measures their queue, but no ordinary packet waits behind a
// probe.
type trafficClass uint8

const (
	ordinaryClass trafficClass = iota
	probeClass                 // takes no bandwidth
	trainClass                 // takes bandwidth only from its own class, so a train leaves at the link's rate
	trafficClasses
)

func classOf(frame []byte) trafficClass {
	const ecnBits = 0b11
	p := frame[virtioHeaderLen:]
	if len(p) < etherHeaderLen+2 || binary.BigEndian.Uint16(p[12:]) != 0x0800 {
		return ordinaryClass
	}

	switch netns.TOS(p[etherHeaderLen+1] &^ ecnBits) {
	case netns.ProbeTOS:
		return probeClass
	case netns.TrainTOS:
		return trainClass
	default:
		return ordinaryClass
	}
}

// A lane holds the state that a packet leaves behind for the next packet of its class. With a shared state, probes
// would use up the counted losses, the loss bursts and the recorded delays that are meant for the nodes.
type lane struct {
	traceIndex       int     // index of the next delay in the trace, modulo its length
	packetsSinceLoss int64   // number of packets since Impairment.LossEvery last dropped a packet
	initialLosses    int64   // number of packets that Impairment.LossFirst has dropped
	inBadState       bool    // whether the Gilbert-Elliott model is in its bad state
	lastNormalValue  float64 // the normally distributed value behind the previous jitter, kept for autocorrelation

	busyUntil time.Duration // when the rate limit finishes sending the frames that it has queued
	lastDue   time.Duration // the latest due time of a frame that must not be overtaken
}

// restartCounts restarts the count of each model that a new impairment changes.
func (l *lane) restartCounts(before, after Impairment) {
	if after.LossEvery != before.LossEvery {
		l.packetsSinceLoss = 0
	}
	if after.LossFirst != before.LossFirst {
		l.initialLosses = 0
	}
	if after.Trace != before.Trace {
		l.traceIndex = 0
	}
}
