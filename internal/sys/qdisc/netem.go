package qdisc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"
)

// A Netem is a sch_netem configuration. The zero value does nothing. Duplication, loss and corruption apply first, then
// the rate limit and the delay.
type Netem struct {
	Delay, Jitter time.Duration
	// JitterDistribution is the distribution of the jitter: its quantile function at evenly
	// spaced points, in units of Jitter. Nil is uniform between -1 and 1.
	JitterDistribution []float64

	Loss      float64 // probability that a packet is dropped; all probabilities are in 0..1
	Duplicate float64
	Reorder   float64         // probability that a packet skips the delay
	Corrupt   float64         // probability that one bit of a packet is flipped
	BurstLoss *GilbertElliott // if not nil, a model of bursty loss that replaces Loss

	BytesPerSec uint64 // rate limit; 0 means no limit
	Limit       uint32 // queue limit in packets; the excess is dropped
	Seed        uint64 // random seed, since Linux 6.7; older kernels ignore it
}

// GilbertElliott holds the probabilities of the Gilbert-Elliott model of bursty packet loss. ToBad and ToGood are the
// probabilities of moving to the bad and to the good state. LossBad and LossGood are the probabilities of losing a
// packet in each state. NB: the kernel expects 1-LossBad, which it calls "h".
type GilbertElliott struct{ ToBad, ToGood, LossBad, LossGood float64 }

// MaxDistributionPoints is the maximum number of points in a distribution table.
const MaxDistributionPoints = 16384

// Netlink attributes and constants of netem, from include/uapi/linux/pkt_sched.h.
const (
	attrCorrelation       = 1
	attrDelayDistribution = 2
	attrReorder           = 3
	attrCorrupt           = 4
	attrLoss              = 5
	attrRate              = 6
	attrRate64            = 8
	attrLatency64         = 10
	attrJitter64          = 11
	attrSeed              = 14
	lossGilbertElliott    = 2

	attrNestedFlag = 1 << 15 // NLA_F_NESTED

	distributionTableScale = 8192 // NETEM_DIST_SCALE: the value that represents 1.0 in a distribution table
)

var nativeEndian = binary.NativeEndian // netlink uses native byte order

// encodeProbability converts a probability to the kernel's 32-bit fixed-point format.
func encodeProbability(p float64) uint32 { return uint32(math.Round(p * math.MaxUint32)) }

// encodeOptions returns the body of TCA_OPTIONS. It includes attributes even if they are zero, because the kernel keeps
// the old value of an attribute that a change omits.
func (n Netem) encodeOptions() ([]byte, error) {
	for _, p := range []float64{n.Loss, n.Duplicate, n.Reorder, n.Corrupt} {
		if !(p >= 0 && p <= 1) { // negated so that NaN is rejected too
			return nil, fmt.Errorf("netem: probability %v is not in 0..1", p)
		}
	}
	if n.Delay < 0 || n.Jitter < 0 {
		return nil, errors.New("netem: negative delay or jitter")
	}
	if n.Reorder > 0 && n.BytesPerSec > 0 {
		return nil, errors.New("netem: reordered packets would bypass the rate limit")
	}
	sigma, table, err := n.encodeTable()
	if err != nil {
		return nil, err
	}
	var b []byte
	u32 := func(vs ...uint32) (out []byte) {
		for _, v := range vs {
			out = nativeEndian.AppendUint32(out, v)
		}
		return out
	}
	gap := uint32(0)
	if n.Reorder > 0 {
		gap = 1 // any packet may skip the delay, with the probability in attrReorder
	}
	// Append a struct tc_netem_qopt. Its latency and jitter are 0, because the 64-bit attributes below carry them.
	b = append(b, u32(0, n.Limit, encodeProbability(n.Loss), gap, encodeProbability(n.Duplicate), 0)...)
	attr := func(kind uint16, body []byte) {
		b = nativeEndian.AppendUint16(b, uint16(4+len(body)))
		b = nativeEndian.AppendUint16(b, kind)
		b = append(append(b, body...), make([]byte, -len(body)&3)...)
	}
	attr(attrLatency64, nativeEndian.AppendUint64(nil, uint64(n.Delay)))
	attr(attrJitter64, nativeEndian.AppendUint64(nil, uint64(sigma)))
	attr(attrCorrelation, u32(0, 0, 0))
	attr(attrReorder, u32(encodeProbability(n.Reorder), 0))
	attr(attrCorrupt, u32(encodeProbability(n.Corrupt), 0))
	attr(attrRate64, nativeEndian.AppendUint64(nil, n.BytesPerSec))
	attr(attrRate, u32(uint32(min(n.BytesPerSec, math.MaxUint32)), 0, 0, 0))
	if table != nil {
		attr(attrDelayDistribution, table)
	}
	if n.BurstLoss != nil {
		g := *n.BurstLoss
		ge := u32(encodeProbability(g.ToBad), encodeProbability(g.ToGood), encodeProbability(1-g.LossBad),
			encodeProbability(g.LossGood))
		// prepend the attribute's header: its length and then its type, in little-endian order
		inner := append(u32(uint32(lossGilbertElliott)<<16|uint32(4+len(ge))), ge...)
		if nativeEndian.Uint16([]byte{1, 0}) != 1 {
			return nil, errors.New("netem: big-endian machines are not supported")
		}
		attr(attrLoss|attrNestedFlag, inner)
	}
	attr(attrSeed, nativeEndian.AppendUint64(nil, n.Seed))
	return b, nil
}

// encodeTable returns the jitter to send to the kernel, and the distribution table in the kernel's 16-bit format. That
// format covers only ±4 times the jitter. For a heavier tail, encodeTable scales the table down and the jitter up by
// the same factor.
func (n Netem) encodeTable() (time.Duration, []byte, error) {
	if n.Jitter == 0 {
		return 0, nil, nil
	}
	points := n.JitterDistribution
	if points == nil { // send a uniform table, since the kernel would otherwise keep the previous one
		points = make([]float64, 4096)
		for i := range points {
			points[i] = 2*(float64(i)+0.5)/float64(len(points)) - 1
		}
	}
	if len(points) > MaxDistributionPoints {
		return 0, nil, fmt.Errorf("netem: table has %d points; the kernel accepts %d", len(points),
			MaxDistributionPoints)
	}
	maxAbs := 0.0
	for _, p := range points {
		maxAbs = max(maxAbs, math.Abs(p))
	}
	scale := math.Max(1, maxAbs*distributionTableScale/math.MaxInt16)
	var out []byte
	for _, p := range points {
		out = nativeEndian.AppendUint16(out, uint16(int16(math.Round(p/scale*distributionTableScale))))
	}
	sigma := time.Duration(math.Round(float64(n.Jitter) * scale))
	if sigma > math.MaxInt32 {
		// The kernel computes the jitter in nanoseconds with 32-bit integers.
		return 0, nil, fmt.Errorf("netem: jitter %v exceeds the maximum of %v",
			n.Jitter, time.Duration(math.MaxInt32/scale))
	}
	return sigma, out, nil
}

// decodeOptions parses the body of TCA_OPTIONS. Table stays nil, because the kernel does not report it.
func decodeOptions(b []byte) (n Netem, seeded bool, err error) {
	const head = 24
	if len(b) < head {
		return n, false, fmt.Errorf("netem: options of %d bytes", len(b))
	}
	p := func(v uint32) float64 { return float64(v) / math.MaxUint32 }
	n.Limit, n.Loss, n.Duplicate = nativeEndian.Uint32(b[4:]), p(nativeEndian.Uint32(b[8:])), p(nativeEndian.Uint32(b[16:]))
	gap := nativeEndian.Uint32(b[12:])
	err = forEachAttr(b[head:], func(kind uint16, body []byte) error {
		need := map[uint16]int{attrReorder: 4, attrCorrupt: 4, attrRate: 4, attrRate64: 8, attrLatency64: 8, attrJitter64: 8, attrSeed: 8}[kind]
		if len(body) < need {
			return fmt.Errorf("netem: attribute %d of %d bytes", kind, len(body))
		}
		switch kind {
		case attrReorder:
			if gap > 0 {
				n.Reorder = p(nativeEndian.Uint32(body))
			}
		case attrCorrupt:
			n.Corrupt = p(nativeEndian.Uint32(body))
		case attrRate:
			n.BytesPerSec = max(n.BytesPerSec, uint64(nativeEndian.Uint32(body)))
		case attrRate64:
			n.BytesPerSec = nativeEndian.Uint64(body)
		case attrLatency64:
			n.Delay = time.Duration(nativeEndian.Uint64(body))
		case attrJitter64:
			n.Jitter = time.Duration(nativeEndian.Uint64(body))
		case attrSeed:
			n.Seed = nativeEndian.Uint64(body)
			seeded = true
		case attrLoss:
			return forEachAttr(body, func(kind uint16, body []byte) error {
				if kind == lossGilbertElliott && len(body) >= 16 {
					v := func(i int) float64 { return p(nativeEndian.Uint32(body[4*i:])) }
					n.BurstLoss = &GilbertElliott{v(0), v(1), 1 - v(2), v(3)}
				}
				return nil
			})
		}
		return nil
	})
	return n, seeded, err
}

func forEachAttr(b []byte, f func(kind uint16, body []byte) error) error {
	for len(b) >= 4 {
		size := int(nativeEndian.Uint16(b))
		if size < 4 || size > len(b) {
			return fmt.Errorf("netem: attribute of %d bytes in a message of %d", size, len(b))
		}
		if err := f(nativeEndian.Uint16(b[2:])&^attrNestedFlag, b[4:size]); err != nil {
			return err
		}
		b = b[min(len(b), (size+3)&^3):]
	}
	return nil
}

// firstDifference describes the first setting in which got, as read from the kernel, differs from n. It returns "" if
// they match.
func (n Netem) firstDifference(got Netem) string {
	near := func(a, b float64) bool { return math.Abs(a-b) < 1e-8 }
	var bad string
	check := func(name string, ok bool, want, has any) {
		if !ok && bad == "" {
			bad = fmt.Sprintf("%s is %v, not %v", name, has, want)
		}
	}
	sigma, _, _ := n.encodeTable()
	check("delay", got.Delay == n.Delay, n.Delay, got.Delay)
	check("jitter", got.Jitter == sigma, sigma, got.Jitter)
	check("duplication", near(got.Duplicate, n.Duplicate), n.Duplicate, got.Duplicate)
	check("reordering", near(got.Reorder, n.Reorder), n.Reorder, got.Reorder)
	check("corruption", near(got.Corrupt, n.Corrupt), n.Corrupt, got.Corrupt)
	check("rate", got.BytesPerSec == n.BytesPerSec, n.BytesPerSec, got.BytesPerSec)
	check("limit", got.Limit == n.Limit, n.Limit, got.Limit)
	if n.BurstLoss == nil {
		check("loss", near(got.Loss, n.Loss) && got.BurstLoss == nil, n.Loss, got.Loss)
	} else {
		check("burst loss", got.BurstLoss != nil && near(got.BurstLoss.ToBad, n.BurstLoss.ToBad) &&
			near(got.BurstLoss.ToGood, n.BurstLoss.ToGood) &&
			near(got.BurstLoss.LossBad, n.BurstLoss.LossBad) && near(got.BurstLoss.LossGood, n.BurstLoss.LossGood),
			n.BurstLoss, got.BurstLoss)
	}
	return bad
}
