package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// MaxPorts is the number of ports of a link emulator. They are numbered 0 to 62.
const MaxPorts = 63

// An Impairment is the combined faults of one directed link; the zero value is a healthy link. They apply in this
// order: partition, loss, duplication, rate limit, delay with jitter, reordering, corruption.
type Impairment struct {
	Delay  time.Duration `json:"delay_ns,omitzero"`
	Jitter time.Duration `json:"jitter_ns,omitzero"` // random variation of the delay; Dist defines how it is applied
	Dist   Dist          `json:"dist,omitzero"`
	// Corr is the correlation between the jitter of one frame and that of the next frame, from 0 to 1. The jitter is a
	// first-order autoregressive normal process that is mapped onto Dist.
	Corr    float64 `json:"corr,omitzero"`
	Ordered bool    `json:"ordered,omitzero"` // if true, jitter never reorders frames

	// Trace is a comma-separated list of delays in ns, one per packet, replayed in a loop and added to Delay.
	Trace string `json:"trace,omitzero"`
	// TraceInterval, if set, is the time for which each delay of Trace applies to all packets.
	TraceInterval time.Duration `json:"trace_interval_ns,omitzero"`

	Loss      float64 `json:"loss,omitzero"`       // probability of losing a packet, 0..1
	LossEvery int64   `json:"loss_every,omitzero"` // if N > 0, every Nth packet is dropped, counted from when it is set
	// number of packets that are dropped right after the impairment is set
	LossFirst int64 `json:"loss_first,omitzero"`
	// Gilbert-Elliott model of loss in bursts, which applies in addition to Loss
	GE        GE      `json:"ge,omitzero"`
	Duplicate float64 `json:"duplicate,omitzero"`
	// Reorder is the probability that a packet skips part of its delay (see Ahead). It requires a delay.
	Reorder float64 `json:"reorder,omitzero"`
	Corrupt float64 `json:"corrupt,omitzero"` // probability that one bit of a packet flips; checksums catch it

	// Ahead is how much of its delay a reordered packet skips. If Ahead is 0, the packet skips the whole delay.
	Ahead time.Duration `json:"ahead_ns,omitzero"`

	// RateBitsPerSec limits the link's bandwidth. Like tc(8), it counts each Ethernet frame from the MAC header to the
	// end of the payload, without preamble, checksum or inter-frame gap.
	RateBitsPerSec int64 `json:"rate_bits_per_s,omitzero"`
	// QueueBytes is the size of the rate limit's tail-drop queue. By default the queue holds 100 ms of traffic at the
	// rate, and at least 24 KiB.
	QueueBytes int64 `json:"queue_bytes,omitzero"`

	Partition bool `json:"partition,omitzero"` // if true, all frames are dropped
	// TooBig, if not 0, makes a partition act as a router with this MTU. The router rejects a packet with an ICMP
	// reply, or forwards the packet if fragmentation is allowed.
	TooBig int `json:"too_big,omitzero"`
	// Reject makes a partition answer TCP with resets, and UDP with "port unreachable".
	Reject bool `json:"reject,omitzero"`

	// Match selects the packets that are impaired. The virtual switch applies the filter; the engine and [Compose]
	// ignore it.
	Match Filter `json:"match,omitzero"`
}

// A Dist is the distribution of jitter.
type Dist string

// The distributions of jitter. A negative delay counts as 0, so a jitter that is large relative to the delay raises the
// mean.
const (
	Uniform Dist = "uniform" // Delay ± Jitter; the default
	Normal  Dist = "normal"  // mean Delay, standard deviation Jitter
	Pareto  Dist = "pareto"  // shape 3, mean Delay, standard deviation Jitter: a heavy tail to the right
)

// GE is the Gilbert-Elliott loss model: a link is in a good or a bad state, and may switch before each packet. The zero
// value loses nothing. (E. O. Elliott, Bell System Technical Journal 42, 1963.)
type GE struct {
	ToBad    float64 `json:"to_bad,omitzero"`    // p: probability of switching from the good state to the bad state
	ToGood   float64 `json:"to_good,omitzero"`   // r: probability of switching from the bad state to the good state
	LossBad  float64 `json:"loss_bad,omitzero"`  // 1-h: probability of losing a packet in the bad state
	LossGood float64 `json:"loss_good,omitzero"` // 1-k: probability of losing a packet in the good state
}

// Mean returns the long-run loss rate.
func (g GE) Mean() float64 {
	if g.ToBad+g.ToGood == 0 {
		return g.LossGood
	}
	bad := g.ToBad / (g.ToBad + g.ToGood)
	return bad*g.LossBad + (1-bad)*g.LossGood
}

// IsBlackHole reports whether the impairment drops every packet without a reply, which needs no link emulator.
func (i Impairment) IsBlackHole() bool { return i.Partition && i.TooBig == 0 && !i.Reject }

// actsPerPacket reports whether the impairment treats each packet individually, so that a GSO packet must be split
// first.
func (i Impairment) actsPerPacket() bool {
	return i.Loss > 0 || i.LossEvery > 0 || i.LossFirst > 0 || i.Trace != "" || i.GE != GE{} || i.Duplicate > 0 ||
		i.Reorder > 0 || i.Corrupt > 0 || i.Jitter > 0
}

// minDelay returns a lower bound for the delay of any frame that is not dropped.
func (i Impairment) minDelay() time.Duration {
	switch {
	case i.Reject:
		return 0
	case i.Reorder > 0:
		return max(0, Impairment{
			Delay: i.Delay, Jitter: i.Jitter, Dist: i.Dist,
			Trace: i.Trace,
		}.minDelay()-i.skippedDelay())
	case i.Trace != "", i.Jitter > 0 && i.Dist == Normal:
		return 0
	case i.Jitter > 0:
		return max(0, i.Delay-2*i.Jitter) // uniform and Pareto jitter never subtract more than this
	default:
		return i.Delay
	}
}

// skippedDelay returns how much of its delay a reordered packet skips. If Ahead is not set, the result exceeds any
// delay.
func (i Impairment) skippedDelay() time.Duration {
	if i.Ahead > 0 {
		return i.Ahead
	}
	return math.MaxInt64 / 2
}

// Skipped returns the largest delay that a reordered packet skips.
func (i Impairment) Skipped() time.Duration { return i.skippedDelay() }

// Recorded returns the delays in Trace, or nil if Trace is empty or invalid.
func (i Impairment) Recorded() []time.Duration {
	trace, _ := i.parseTrace()
	return trace
}

// maxTraceLen limits the number of delays in a trace, because the whole impairment must fit in one control message.
const maxTraceLen = 10_000

// EncodeTrace encodes delays for [Impairment.Trace].
func EncodeTrace(delays []time.Duration) string {
	var b []byte
	for i, d := range delays {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, int64(d), 10)
	}
	return string(b)
}

// parseTrace parses the delays in Trace.
func (i Impairment) parseTrace() (out []time.Duration, err error) {
	if i.Trace == "" {
		return nil, nil
	}
	for word := range strings.SplitSeq(i.Trace, ",") {
		v, err := strconv.ParseInt(word, 10, 64)
		if err != nil || v < 0 || v > int64(time.Hour) {
			return nil, fmt.Errorf("%.20q is not a number of ns in 0..%v", word, time.Hour)
		}
		out = append(out, time.Duration(v))
	}
	return out, nil
}

// QueueCapacity returns the size of the rate limit's queue in bytes.
func (i Impairment) QueueCapacity() int64 {
	if i.QueueBytes > 0 {
		return i.QueueBytes
	}
	return max(24<<10, i.RateBitsPerSec/80)
}

// Validate returns all errors in i.
func (i Impairment) Validate() error {
	var errs []error
	for _, p := range []struct {
		name  string
		value float64
	}{
		{"corr", i.Corr},
		{"loss", i.Loss},
		{"ge.to_bad", i.GE.ToBad},
		{"ge.to_good", i.GE.ToGood},
		{"ge.loss_bad", i.GE.LossBad},
		{"ge.loss_good", i.GE.LossGood},
		{"duplicate", i.Duplicate},
		{"reorder", i.Reorder},
		{"corrupt", i.Corrupt},
	} {
		if !(p.value >= 0 && p.value <= 1) { // this form also rejects NaN
			errs = append(errs, fmt.Errorf("%s: %v is not in 0..1", p.name, p.value))
		}
	}
	const maxDelay = time.Hour
	if i.Delay < 0 || i.Delay > maxDelay {
		errs = append(errs, fmt.Errorf("delay: %v is not in 0..%v", i.Delay, maxDelay))
	}
	if i.Jitter < 0 || i.Jitter > maxDelay {
		errs = append(errs, fmt.Errorf("jitter: %v is not in 0..%v", i.Jitter, maxDelay))
	}
	switch i.Dist {
	case "", Uniform, Normal, Pareto:
	default:
		errs = append(errs, fmt.Errorf("dist: %q is not %s, %s or %s", i.Dist, Uniform, Normal, Pareto))
	}
	if i.LossEvery < 0 || i.LossFirst < 0 {
		errs = append(errs, fmt.Errorf("loss: every %d and first %d packets", i.LossEvery, i.LossFirst))
	}
	if trace, err := i.parseTrace(); err != nil {
		errs = append(errs, fmt.Errorf("trace: %w", err))
	} else if len(trace) > maxTraceLen {
		errs = append(errs, fmt.Errorf("trace: %d delays are more than %d", len(trace), maxTraceLen))
	}
	if i.Reorder > 0 && i.Delay == 0 {
		errs = append(errs, errors.New("reorder: needs a delay that a packet can skip"))
	}
	if i.Ahead < 0 || (i.Ahead > 0 && i.Ahead > i.Delay) {
		errs = append(errs, fmt.Errorf("ahead: %v is not in 0..%v, the delay", i.Ahead, i.Delay))
	}
	if i.RateBitsPerSec < 0 {
		errs = append(errs, fmt.Errorf("rate: %d bit/s is negative", i.RateBitsPerSec))
	}
	if i.QueueBytes < 0 {
		errs = append(errs, fmt.Errorf("queue: %d bytes is negative", i.QueueBytes))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("impairment: %w", err)
	}
	return nil
}

// Compose combines several faults on one link:
//
//   - A partition overrides everything, and a silent partition overrides one that replies.
//   - Delays add. Jitters add in quadrature, with the distribution and correlation of the largest jitter.
//   - Losses, duplications, reorderings and corruptions are independent: 1-(1-a)(1-b).
//   - A reordered packet skips only the delay of its own fault, or the longest of several such delays.
//   - The Gilbert-Elliott model with the highest mean is kept, and the other models add their mean as plain loss.
//   - Traces add entry by entry, at the longest interval, and other delays add to them.
//   - The smallest LossEvery and the largest LossFirst are kept.
//   - The lowest rate is kept, with its queue size.
//   - Packets stay in order only if every jitter and trace keeps them in order.
//
// The order of the arguments only breaks ties.
func Compose(faults ...Impairment) Impairment {
	var all Impairment
	either := func(a, b float64) float64 { return a + b - a*b }
	var jitter float64
	var largest time.Duration
	mayReorder := false // whether any fault's jitter or trace may reorder packets
	for _, f := range faults {
		if f.Partition && (!all.Partition || f.TooBig < all.TooBig) {
			all.TooBig = f.TooBig
		}
		if f.Partition {
			all.Reject = f.Reject && (all.Reject || !all.Partition)
		}
		all.Partition = all.Partition || f.Partition
		all.Ordered = all.Ordered || f.Ordered
		mayReorder = mayReorder || (!f.Ordered && (f.Jitter > 0 || f.Trace != ""))
		all.Delay += f.Delay
		jitter = math.Hypot(jitter, float64(f.Jitter))
		if f.Jitter > largest {
			largest = f.Jitter
			all.Dist = f.Dist
			all.Corr = f.Corr
		}
		all.Trace = addTraces(all, f)
		all.TraceInterval = max(all.TraceInterval, f.TraceInterval)
		if f.LossEvery > 0 && (all.LossEvery == 0 || f.LossEvery < all.LossEvery) {
			all.LossEvery = f.LossEvery
		}
		all.LossFirst = max(all.LossFirst, f.LossFirst)
		all.Loss = either(all.Loss, f.Loss)
		all.Duplicate = either(all.Duplicate, f.Duplicate)
		if f.Reorder > 0 { // a reordered packet skips only this fault's delay
			all.Ahead = max(all.Ahead, cmp.Or(f.Ahead, f.Delay))
		}
		all.Reorder = either(all.Reorder, f.Reorder)
		all.Corrupt = either(all.Corrupt, f.Corrupt)
		switch {
		case f.GE == GE{}:
		case f.GE.Mean() > all.GE.Mean() || all.GE == GE{}:
			all.Loss = either(all.Loss, all.GE.Mean())
			all.GE = f.GE
		default:
			all.Loss = either(all.Loss, f.GE.Mean())
		}
		if f.RateBitsPerSec > 0 && (all.RateBitsPerSec == 0 || f.RateBitsPerSec < all.RateBitsPerSec) {
			all.RateBitsPerSec = f.RateBitsPerSec
			all.QueueBytes = f.QueueBytes
		}
	}
	if all.Ahead == all.Delay {
		all.Ahead = 0
	}
	all.Ordered = all.Ordered && !mayReorder
	all.Jitter = time.Duration(math.Round(jitter))
	return all
}

// addTraces returns the trace in which each packet gets the recorded delays of both a and b.
func addTraces(a, b Impairment) string {
	first, second := a.Recorded(), b.Recorded()
	if first == nil || second == nil {
		return cmp.Or(a.Trace, b.Trace)
	}

	// The sum repeats when both traces end together. The limit on its length slightly favors the start of each trace.
	sum := []time.Duration{first[0] + second[0]}
	for i := 1; i < maxTraceLen && i%len(first)+i%len(second) > 0; i++ {
		sum = append(sum, first[i%len(first)]+second[i%len(second)])
	}
	return EncodeTrace(sum)
}
