package net

import (
	"fmt"
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestSNMPCounterIsParsedByGroupAndName(t *testing.T) {
	const text = "Ip: Forwarding DefaultTTL InHdrErrors\nIp: 2 64 7\nIcmp: InMsgs\nIcmp: 0\nUdp: InDatagrams NoPorts InErrors InCsumErrors\nUdp: 1 2 3 4\nUdpLite: InErrors\nUdpLite: 9\n"
	for name, want := range map[[2]string]int64{{"Ip", "InHdrErrors"}: 7, {"Udp", "InErrors"}: 3, {"Udp", "Nothing"}: 0, {"Tcp", "InErrs"}: 0} {
		if got := snmpCounter(text, name[0], name[1]); got != want {
			t.Errorf("%s %s = %d, want %d", name[0], name[1], got, want)
		}
	}
}

// TestBandwidthMeasurementIgnoresPacketsThatArriveTooLate checks that a packet train counts however long it was
// queued, but not if the measurement, and with it the rate limit, ended before its last packet arrived.
func TestBandwidthMeasurementIgnoresPacketsThatArriveTooLate(t *testing.T) {
	const gap = 500 * time.Microsecond
	m := &rateMeter{
		linkMeter:  linkMeter{links: []fault.Link{{From: "n1", To: "n2"}}, probes: &prober{sent: make([][]probeRecord, 1), firstSeq: make([]uint32, 1)}},
		trainShape: trainShape{Size: 83, Count: 5}, trains: make([][]packetTrain, 1),
	}
	begin := time.Now()
	send := func(at, waits time.Duration) {
		sent := begin.Add(at)
		m.trains[0] = append(m.trains[0], packetTrain{sent, uint32(len(m.probes.sent[0]))})
		for k := range m.Count {
			wall := time.Duration(sent.UnixNano())
			m.probes.sent[0] = append(m.probes.sent[0],
				probeRecord{sentAt: sent, sentWall: wall, arrivedWall: wall + waits + time.Duration(k)*gap, copies: 1})
		}
	}
	send(10*ms, 700*ms)  // this train is queued for most of the measurement
	send(200*ms, 799*ms) // the last packet of this train arrives after the measurement
	send(990*ms, 900*ms)
	var span fault.Spans
	span.Add(begin, begin.Add(time.Second))
	const want = (83 + frameHeadersLen) * 8 / 500e-6
	got := m.newSamples().estimate(linkTrains{Trains: m.trainsIn(0, span)})
	if got.trains != 1 || math.Abs(got.bitsPerSec-want) > 1 {
		t.Errorf("estimate %+v, want %v from one train", got, want)
	}
}

func TestSampledLinksIncludeEveryNodeAsSenderAndReceiver(t *testing.T) {
	for _, tt := range []struct {
		name     string
		nodes    int
		has      func(from, to int) bool
		maxLinks int
	}{
		{"all pairs of 10", 10, func(from, to int) bool { return from != to }, 90},
		{"all pairs of 25", 25, func(from, to int) bool { return from != to }, 51},
		{"links between 3 nodes and 22 nodes", 25, func(from, to int) bool { return from < 3 != (to < 3) }, 50},
	} {
		var links []fault.Link
		for i := range tt.nodes * tt.nodes {
			if from, to := i/tt.nodes, i%tt.nodes; tt.has(from, to) {
				links = append(links, fault.Link{From: fmt.Sprint(from), To: fmt.Sprint(to)})
			}
		}
		some := sampleLinks(links)
		senders, receivers, distinct := map[string]bool{}, map[string]bool{}, map[fault.Link]bool{}
		for _, l := range some {
			senders[l.From], receivers[l.To], distinct[l] = true, true, true
		}
		if len(some) > tt.maxLinks || len(distinct) != len(some) || len(senders) != tt.nodes ||
			len(receivers) != tt.nodes ||
			(len(links) <= maxFullyProbedLinks && len(some) != len(links)) {
			t.Errorf("%s: %d of %d links, from %d to %d nodes", tt.name, len(some), len(links), len(senders),
				len(receivers))
		}
	}
}
