package net

import (
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestBandwidthIsComputedFromPacketArrivalTimesDespiteLoss(t *testing.T) {
	train := func(lost ...int) (ps []probeRecord) {
		for i := range 10 {
			ps = append(ps, probeRecord{arrivedWall: time.Duration(i+1) * ms})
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
		{"all packets arrive at the same instant", repeat(3, probeRecord{arrivedWall: 1}), 2e9, true},
	} {
		if got, ok := arrivalRate(arrivalsOf(tt.ps), 125); ok != tt.ok || math.Abs(got-tt.want) > 1 {
			t.Errorf("%s: %v, %v; want %v, %v", tt.name, got, ok, tt.want, tt.ok)
		}
	}
}

// A train of probe packets must fit in the link's queue, and use only a small share of its bandwidth.
func TestBandwidthProbesDoNotOverloadTheLink(t *testing.T) {
	for _, limit := range []float64{8e3, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10} {
		for _, queue := range []int{3000, 256 << 10, 64 << 20} {
			s := trainShapeFor(limit, queue, minProbeSize, mtu-ipUDPHeadersLen)
			frame := s.Size + frameHeadersLen
			if s.Count < minTrainPackets || s.Size < 18 || frame > mtu+14 {
				t.Errorf("%s, queue %d: %+v", fault.FormatBitRate(limit), queue, s)
			}
			if bytes := s.Count * frame; bytes > queue && s.Count > minTrainPackets {
				t.Errorf("%s: a train of %d bytes does not fit into a queue of %d", fault.FormatBitRate(limit),
					bytes, queue)
			}
			if load := s.TrainsPerSecond * float64(s.Count*frame*8) / limit; load > maxTrainLoadSlowLink+1e-9 {
				t.Errorf("%s, queue %d: trains take %.2f of the link", fault.FormatBitRate(limit), queue, load)
			}
			if limit >= 1e6 && limit <= 1e9 && queue >= 256<<10 && s.TrainsPerSecond < 2 {
				t.Errorf("%s, queue %d: %.2f trains a second", fault.FormatBitRate(limit), queue, s.TrainsPerSecond)
			}
		}
	}
}

func TestLongTrainIsTimedDespiteALateStart(t *testing.T) {
	for _, tt := range []struct {
		packets  int
		firstAt  time.Duration // all packets that are due earlier arrive at this time
		wantMbit float64
	}{
		{64, 130 * us, 1000},
		{63, 120 * us, 1240},
		{101, 330 * us, 1000},
		{101, 340 * us, 1515},
	} {
		train := arrivals{Sent: tt.packets}
		for i := range time.Duration(tt.packets) {
			train.Delays = append(train.Delays, max(i*10*us, tt.firstAt))
		}
		if got, _ := arrivalRate(train, 1250); math.Round(got/1e6) != tt.wantMbit {
			t.Errorf("%+v: %s", tt, fault.FormatBitRate(got))
		}
	}
}
