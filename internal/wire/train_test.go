package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
	"time"
)

// pushDatagrams splits a UDP GSO packet and pushes each segment as a separate frame, after passing it to change if that
// is not nil.
func pushDatagrams(e *Engine, v6 bool, payload, size int, change func(i int, b []byte)) (whole []byte, n int) {
	whole = newGSOPacket(false, v6, payload, size)
	s, _ := parseGSOLayout(whole)
	splitGSOPacket(whole, s, make([]byte, maxFrameSize), func(seg []byte) {
		b := e.Alloc(len(seg))
		copy(b, seg)
		if change != nil {
			change(n, b)
		}
		e.Push(0, 1, b, time.Duration(n))
		n++
	})
	return whole, n
}

// TestMergingSplitDatagramsRestoresTheGSOPacket splits a GSO packet and merges the segments again. The result must have
// the original payload, and valid lengths and checksums.
func TestMergingSplitDatagramsRestoresTheGSOPacket(t *testing.T) {
	for _, v6 := range []bool{false, true} {
		for _, payload := range []int{1001, 2000, 20_001} {
			t.Run(fmt.Sprintf("v6 %v %d bytes", v6, payload), func(t *testing.T) {
				e := newTestEngine(Impairment{Delay: ms})
				whole, n := pushDatagrams(e, v6, payload, 1000, nil)
				run := e.PopBatch(nil, time.Hour, maxBatchFrames)
				if len(run) != n || e.QueuedFrames() != 0 {
					t.Fatalf("%d of %d frames travel together", len(run), n)
				}
				got := mergeDatagrams(make([]byte, 0, maxFrameSize), run)
				s, ok := parseGSOLayout(got)
				if !ok || s.segments != n || s.segmentSize != 1000 || s.tcp || s.v6 != v6 {
					t.Fatalf("superOf = %+v, %v", s, ok)
				}
				finishChecksum(whole)
				finishChecksum(got)
				// Compare only the payloads, because newGSOPacket does not fill in the lengths and the IP checksum.
				if want := verifyFrame(t, got); !bytes.Equal(want, whole[virtioHeaderLen+s.headerLen:]) {
					t.Error("the payload has changed")
				}
			})
		}
	}
}

func TestDatagramsAreBatchedOnlyWithinOneFlowAndAfterTheirDelay(t *testing.T) {
	const ip4 = virtioHeaderLen + etherHeaderLen
	at := func(i int, f func([]byte)) func(int, []byte) {
		return func(j int, b []byte) {
			if j == i {
				f(b)
			}
		}
	}
	for _, tt := range []struct {
		name   string
		change func(int, []byte)
		want   int // how many of the 10 frames are in the first batch
	}{
		{"one flow", nil, 10},
		{"another identification", at(4, func(b []byte) { b[ip4+4]++ }), 10},
		{"another destination", at(4, func(b []byte) { b[virtioHeaderLen+5]++ }), 4},
		{"another address", at(4, func(b []byte) { b[ip4+19]++ }), 4},
		{"another source port", at(4, func(b []byte) { b[ip4+21]++ }), 4},
		{"another destination port", at(4, func(b []byte) { b[ip4+23]++ }), 4},
		{"another class of service", at(4, func(b []byte) { b[ip4+1] = 3 }), 4},
		{"another time to live", at(4, func(b []byte) { b[ip4+8]-- }), 4},
		{"a fragment", at(4, func(b []byte) { b[ip4+6] = 0x20 }), 4},
		{"fragments", func(_ int, b []byte) { b[ip4+6] = 0x20 }, 1},
		{"IP options", func(_ int, b []byte) { b[ip4] = 0x46 }, 1},
		{"a complete checksum, as in a corrupted packet", at(4, finishChecksum), 4},
		{"TCP", func(_ int, b []byte) { b[ip4+9] = 6 }, 1},
		{"ARP", func(_ int, b []byte) { binary.BigEndian.PutUint16(b[virtioHeaderLen+12:], 0x0806) }, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(Impairment{Delay: ms})
			pushDatagrams(e, false, 10_000, 1000, tt.change)
			if got := len(e.PopBatch(nil, time.Hour, maxBatchFrames)); got != tt.want {
				t.Errorf("%d frames travel together, want %d", got, tt.want)
			}
		})
	}
	t.Run("frames that are not due are left out", func(t *testing.T) {
		e := newTestEngine(Impairment{Delay: ms})
		pushDatagrams(e, false, 10_000, 1000, nil)
		if got := len(e.PopBatch(nil, ms+2, maxBatchFrames)); got != 3 {
			t.Errorf("%d frames travel together, want the 3 that are due", got)
		}
	})
	t.Run("a shorter datagram ends the batch", func(t *testing.T) {
		e := newTestEngine(Impairment{Delay: ms})
		pushDatagrams(e, false, 2500, 1000, nil)
		pushDatagrams(e, false, 2500, 1000, nil)
		if a, b := len(e.PopBatch(nil, time.Hour, maxBatchFrames)), len(e.PopBatch(nil, time.Hour,
			maxBatchFrames)); a != 3 ||
			b != 3 {
			t.Errorf("trains of %d and %d, want 3 and 3", a, b)
		}
	})
	t.Run("a batch fits in one IP packet", func(t *testing.T) {
		e := newTestEngine(Impairment{Delay: ms})
		for range 2 {
			pushDatagrams(e, false, 50_000, 1000, nil)
		}
		run := e.PopBatch(nil, time.Hour, 1000)
		if got := len(mergeDatagrams(make([]byte, 0, maxFrameSize),
			run)) - virtioHeaderLen - etherHeaderLen; len(run) < 50 || got > 65535 {
			t.Errorf("%d frames make an IP packet of %d bytes", len(run), got)
		}
	})
}
