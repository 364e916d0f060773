package net

import "time"

// The parameters of packet trains, which are series of back-to-back probes. A train lasts long enough to be timed to
// within 1 %, if the queue can hold it. At their densest, trains amount to 5 % of a link's rate, or 10 % on a slow
// link; probe_budget.go has the usual rate.
const (
	trainDuration        = 5 * time.Millisecond
	minTrainPackets      = 4 // smallest number of packets in a train
	maxTrainBytes        = 1 << 20
	maxTrainLoad         = 0.05
	minTrainRate         = 2.0 // packet trains per second, unless they would exceed maxTrainLoadSlowLink
	maxTrainLoadSlowLink = 0.1
)

// A trainShape describes the packet trains (series of back-to-back probes) that measure one bandwidth.
type trainShape struct {
	Size, Count     int     // payload bytes per packet, and packets per train
	TrainsPerSecond float64 // highest number of trains per second on each link
}

// trainShapeFor returns the shape of the packet trains for a link with a rate of limit bits per second and a queue of
// queue bytes. Each packet has between minSize and maxSize bytes of payload.
func trainShapeFor(limit float64, queue, minSize, maxSize int) trainShape {
	bytes := limit * trainDuration.Seconds() / 8
	s := trainShape{Size: min(maxSize, max(int(bytes/8)-frameHeadersLen, minSize))} // aim for eight packets per train
	frame := s.frameBytes()
	maxBytes := maxTrainBytes
	if queue > 0 {
		maxBytes = min(maxBytes, queue*2/3)
	}
	s.Count = max(min(int(bytes)/frame+1, maxBytes/frame), minTrainPackets)
	bits := float64(s.Count * frame * 8)
	s.TrainsPerSecond = min(max(limit*maxTrainLoad/bits, min(minTrainRate, limit*maxTrainLoadSlowLink/bits)), 20)
	return s
}

func (s trainShape) frameBytes() int { return s.Size + frameHeadersLen }

// splitIntoTrains groups probes by their send time, which it gives relative to start.
func splitIntoTrains(probes []probeRecord, start time.Time) (trains []traceTrain) {
	for len(probes) > 0 {
		first := probes[0]
		n := 1
		for n < len(probes) && probes[n].sentWall == first.sentWall {
			n++
		}

		trains = append(trains, traceTrain{
			SentAt:     first.sentAt.Sub(start),
			FrameBytes: int(first.size) + frameHeadersLen,
			arrivals:   arrivalsOf(probes[:n]),
		})
		probes = probes[n:]
	}
	return trains
}
