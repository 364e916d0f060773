package net

import (
	"testing"
	"testing/synctest"
	"time"

	"brownout/faults/internal/fault"
)

// A deadSocket loses all probes.
type deadSocket struct{ probeSocket }

func (deadSocket) send(probeSocket, []byte, [][]byte)  {}
func (deadSocket) Receive(func([]byte, time.Duration)) {}

func TestProbesBeforeAndAfterASlowdownHaveEqualWeight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &prober{
			links: []fault.Link{n1n2}, sockets: map[string]probeSocket{"n1": deadSocket{}},
			sent: make([][]probeRecord, 1), firstSeq: []uint32{0}, rounds: []int{0}, maxKeptProbes: maxProbes,
			stride: 1, tickInterval: 10 * ms, ticker: time.NewTicker(10 * ms),
		}
		probeForASecond := func() fault.Spans {
			from := time.Now()
			for time.Since(from) < time.Second {
				<-p.ticker.C
				p.send(0, probeSize, 1)
			}
			return fault.Spans{{From: from.Add(ms), To: time.Now().Add(ms)}}
		}

		fast := probeForASecond()
		p.setStride(4)
		slow := probeForASecond()

		sent, before, after := len(p.sent[0]), len(p.completedIn(0, fast, 0)), len(p.completedIn(0, slow, 0))
		if sent != 125 || before != 25 || after != 25 {
			t.Errorf("of %d probes, %d count before and %d after; want 125, 25 and 25", sent, before, after)
		}
	})
}
