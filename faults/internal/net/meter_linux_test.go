package net

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

const testTick = time.Millisecond

func noHostNoise(float64) time.Duration { return 0 }

// emulatedDelays returns the delays that the link emulator applies to n packets, in virtual time.
func emulatedDelays(t *testing.T, imp wire.Impairment, n int) []time.Duration {
	t.Helper()
	e := wire.New(7, 1<<30)
	e.Set(0, 1, imp, 0)
	var out []time.Duration
	now := time.Duration(0)
	for range n {
		now += time.Second // far enough apart that packets are not reordered
		f := e.Alloc(100)
		clear(f)
		e.Push(0, 1, f, now)
		if due, ok := e.Next(); ok {
			out = append(out, due-now)
			if f, ok := e.Pop(due); ok {
				e.Free(f.Data)
			}
		}
	}
	return out
}

// TestOverlongDelayListIsRejectedAtParseTime checks that a list of delays that is too long for the link
// emulator is already rejected when the scenario is parsed.
func TestOverlongDelayListIsRejectedAtParseTime(t *testing.T) {
	for n := 1000; ; n += 1000 {
		trace := "59s" + strings.Repeat(", 59s", n-1)
		if _, err := plan.ParseDurations(trace); err != nil {
			if n == 1000 {
				t.Error(err)
			}
			return
		}
		if _, err := delayImpairment(fault.Dose{"trace": trace}); err != nil {
			t.Fatalf("a plan takes a trace of %d delays, the wire: %v", n, err)
		}
	}
}

// TestEmulatedDelaysFitTheRequestedDistributionAndNoOther checks that the link emulator's delays fit the distribution
// that a meter expects, and no other distribution.
func TestEmulatedDelaysFitTheRequestedDistributionAndNoOther(t *testing.T) {
	const add = 20 * testTick
	for _, dist := range []wire.Dist{wire.Uniform, wire.Normal, wire.Pareto} {
		// The larger jitter makes the normal distribution clip at zero.
		for _, jitter := range []time.Duration{4 * testTick, 15 * testTick} {
			t.Run(fmt.Sprint(dist, " ", jitter), func(t *testing.T) {
				got := emulatedDelays(t, wire.Impairment{Delay: add, Jitter: jitter, Dist: dist}, 2000)
				params := func(add, jitter time.Duration, dist wire.Dist) fault.Distribution {
					return delayDistribution(wire.Impairment{Delay: add, Jitter: jitter, Dist: dist})
				}
				if why, ok := fitsDistribution(params(add, jitter, dist), got, 0, false, delayRelTolerance,
					delayAbsTolerance, noHostNoise); !ok {
					t.Error(why)
				}
				for name, wrong := range map[string]fault.Distribution{
					"no jitter":        params(add, 0, dist),
					"half the jitter":  params(add, jitter/2, dist),
					"twice the jitter": params(add, 2*jitter, dist),
					"more delay":       params(add+5*testTick, jitter, dist),
				} {
					if _, ok := fitsDistribution(wrong, got, 0, false, delayRelTolerance, delayAbsTolerance,
						noHostNoise); ok {
						t.Errorf("%s is taken for it", name)
					}
				}
			})
		}
	}
	// A host that is sometimes busy makes some packets slower, but none faster.
	blurred := emulatedDelays(t, wire.Impairment{Delay: add}, 400)
	for i := range blurred {
		blurred[i] += time.Duration(i%3/2) * 3 * testTick
	}
	busy := func(q float64) time.Duration {
		if q > 0.66 {
			return 3 * testTick
		}
		return 0
	}
	for _, tt := range []struct {
		asked time.Duration
		host  fault.Distribution
		want  bool
	}{{add, busy, true}, {add, noHostNoise, false}, {add - 3*testTick, busy, false}, {add + 3*testTick, busy, false}} {
		if why, ok := fitsDistribution(delayDistribution(wire.Impairment{Delay: tt.asked}), blurred, 0, false,
			delayRelTolerance, delayAbsTolerance,
			tt.host); ok != tt.want {
			t.Errorf("%v of a busy host, %v asked: %v, want %v; %s", add, tt.asked, ok, tt.want, why)
		}
	}
	uniform := emulatedDelays(t, wire.Impairment{Delay: add, Jitter: 15 * testTick}, 2000)
	if _, ok := fitsDistribution(delayDistribution(wire.Impairment{Delay: add, Jitter: 8700 * time.Microsecond, Dist: wire.Normal}),
		uniform, 0, false, delayRelTolerance, delayAbsTolerance, noHostNoise); ok {
		t.Error("a uniform distribution is taken for a normal one of the same deviation")
	}
}

// The fraction of probes that countReordered counts must match the prediction of visibleReorderRate.
func TestCountedFractionOfReorderedPacketsMatchesTheTheoreticalRate(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, p := range []float64{0.05, 0.25, 0.8} {
		var all []probeRecord
		for b := range 3000 {
			at := time.Duration(b+1) * 20 * testTick
			for i := range burstLen {
				d := probeRecord{sentWall: at, arrivedWall: at + 5*testTick + time.Duration(i)}
				if rng.Float64() < p {
					d.arrivedWall = at + time.Duration(i)
				}
				all = append(all, d)
			}
		}
		s := countReordered(all)
		want := visibleReorderRate(p)
		if math.Abs(s.fraction()-want) > 4*fault.ProportionStdErr(want, s.n) {
			t.Errorf("of %v: %v overtake, want %v", p, s.fraction(), want)
		}
	}
}

func TestBandwidthIsComputedFromPacketArrivalTimesDespiteLoss(t *testing.T) {
	train := func(lost ...int) (ps []probeRecord) {
		for i := range 10 {
			ps = append(ps, probeRecord{arrivedWall: time.Duration(i+1) * testTick})
		}
		for _, i := range lost {
			ps[i].arrivedWall = 0
		}
		return ps
	}
	for _, tt := range []struct {
		name string
		ps   []probeRecord
		want float64
		ok   bool
	}{
		{"all packets arrive", train(), 1e6, true},
		{"the queue drops the last packets", train(7, 8, 9), 1e6, true},
		{"too few packets arrive", train(1, 2, 3, 4, 5, 6), 0, false},
		{"no packet arrives", train(0, 1, 2, 3, 4, 5, 6, 7, 8, 9), 0, false},
		{"all packets arrive at the same instant", []probeRecord{{arrivedWall: 1}, {arrivedWall: 1}, {arrivedWall: 1}}, 2e9, true},
	} {
		if got, ok := arrivalRate(tt.ps, 125); ok != tt.ok || math.Abs(got-tt.want) > 1 {
			t.Errorf("%s: %v, %v; want %v, %v", tt.name, got, ok, tt.want, tt.ok)
		}
	}
}

// A train of probe packets must fit in the link's queue, and use only a small share of its bandwidth.
func TestBandwidthProbesDoNotOverloadTheLink(t *testing.T) {
	for _, limit := range []float64{8e3, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10} {
		for _, queue := range []int{3000, 256 << 10, 64 << 20} {
			s := trainShapeFor(limit, queue, minProbeSize, mtu-ipUDPHeadersLen)
			frame := s.size + frameHeadersLen
			if s.count < minTrainPackets || s.size < 18 || frame > mtu+14 {
				t.Errorf("%s, queue %d: %+v", fault.FormatBitRate(limit), queue, s)
			}
			if bytes := s.count * frame; bytes > queue && s.count > minTrainPackets {
				t.Errorf("%s: a train of %d bytes does not fit into a queue of %d", fault.FormatBitRate(limit),
					bytes, queue)
			}
			if load := s.trainsPerSecond * float64(s.count*frame*8) / limit; load > maxTrainLoadSlowLink+1e-9 {
				t.Errorf("%s, queue %d: trains take %.2f of the link", fault.FormatBitRate(limit), queue, load)
			}
			if limit >= 1e6 && limit <= 1e9 && queue >= 256<<10 && s.trainsPerSecond < 2 {
				t.Errorf("%s, queue %d: %.2f trains a second", fault.FormatBitRate(limit), queue, s.trainsPerSecond)
			}
		}
	}
}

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
		trainShape: trainShape{size: 83, count: 5}, trains: make([][]packetTrain, 1),
	}
	begin := time.Now()
	send := func(at, waits time.Duration) {
		sent := begin.Add(at)
		m.trains[0] = append(m.trains[0], packetTrain{sent, uint32(len(m.probes.sent[0]))})
		for k := range m.count {
			wall := time.Duration(sent.UnixNano())
			m.probes.sent[0] = append(m.probes.sent[0],
				probeRecord{sentAt: sent, sentWall: wall, arrivedWall: wall + waits + time.Duration(k)*gap, copies: 1})
		}
	}
	send(10*testTick, 700*testTick)  // this train is queued for most of the measurement
	send(200*testTick, 799*testTick) // the last packet of this train arrives after the measurement
	send(990*testTick, 900*testTick)
	var span fault.Spans
	span.Add(begin, begin.Add(time.Second))
	const want = (83 + frameHeadersLen) * 8 / 500e-6
	if got := m.trainRates(0, span); len(got) != 1 || math.Abs(got[0]-want) > 1 {
		t.Errorf("rates %v, want %v once", got, want)
	}
}

// TestPredictedDelaysOfCombinedFaultsMatchTheLinkEmulator covers combinations of traces, jitter and reordering, which
// have no closed formula. The expected distribution must match what the link emulator produces.
func TestPredictedDelaysOfCombinedFaultsMatchTheLinkEmulator(t *testing.T) {
	trace := wire.EncodeTrace([]time.Duration{5 * testTick, 5 * testTick, 30 * testTick})
	for name, imp := range map[string]wire.Impairment{
		"jitter on a link with a long delay": wire.Compose(
			wire.Impairment{Delay: 10 * testTick, Jitter: 6 * testTick, Dist: wire.Normal},
			wire.Impairment{Delay: 33 * testTick, Jitter: testTick / 2, Ordered: true}),
		"a trace": {Trace: trace},
		"a trace and a delay": wire.Compose(wire.Impairment{Trace: trace},
			wire.Impairment{Delay: 20 * testTick}),
		"a trace and a jitter": wire.Compose(wire.Impairment{Trace: trace},
			wire.Impairment{Delay: 20 * testTick, Jitter: 4 * testTick}),
		"reordering": {Delay: 20 * testTick, Reorder: 0.3},
		"reordering on a link with a long delay": wire.Compose(wire.Impairment{Delay: 20 * testTick, Reorder: 0.3},
			wire.Impairment{Delay: 33 * testTick, Jitter: testTick}),
	} {
		got := emulatedDelays(t, imp, 3000)
		if why, ok := fitsDistribution(delayDistribution(imp), got, 0, false, delayRelTolerance, delayAbsTolerance,
			noHostNoise); !ok {
			t.Errorf("%s: %s", name, why)
		}
		off := imp
		off.Delay += 3 * testTick
		if _, ok := fitsDistribution(delayDistribution(off), got, 0, false, 0.01, delayAbsTolerance, noHostNoise); ok {
			t.Errorf("%s: 3 ms more are taken for it", name)
		}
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
