package net

import (
	"fmt"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

// delayImpairment converts the parameters of net.delay to an impairment.
func delayImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{
		Delay: d.Duration("add"), Jitter: d.Duration("jitter"), Dist: wire.Dist(d.String("dist")),
		Corr: d.Float("corr") / 100, Ordered: d.String("order") == "keep",
	}
	if d.Has("trace") {
		trace, err := plan.ParseDurations(d.String("trace"))
		if err != nil {
			return imp, err
		}
		imp.Trace = wire.EncodeTrace(trace)
		imp.TraceInterval = d.Duration("interval")
	}
	if imp.Delay <= 0 && imp.Jitter <= 0 && imp.Trace == "" {
		return imp, fmt.Errorf("net.delay of %v: the delay must be above 0", imp.Delay)
	}
	return imp, imp.Validate()
}

const minQueueBytes = 3000 // lower limit on a queue size that is computed from queue_time

// rateImpairment converts the parameters of net.rate to an impairment.
func rateImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{
		RateBitsPerSec: int64(d.Float("limit_bits_per_s")),
		QueueBytes:     int64(d.Float("queue_bytes")),
	}
	if t := d.Duration("queue_time"); t > 0 {
		imp.QueueBytes = max(int64(t.Seconds()*float64(imp.RateBitsPerSec)/8), minQueueBytes)
	}
	if imp.RateBitsPerSec <= 0 {
		return imp, fmt.Errorf("net.rate of %d bit/s: the rate must be above 0", imp.RateBitsPerSec)
	}
	return imp, imp.Validate()
}

// queueBytesOf returns the queue size of a rate limit in bytes, or 0 if d does not specify one.
func queueBytesOf(d fault.Dose) int {
	if t := d.Duration("queue_time"); t > 0 {
		return int(d.Float("limit_bits_per_s") * t.Seconds() / 8)
	}
	return int(d.Float("queue_bytes"))
}

// lossImpairment converts the parameters of net.loss to an impairment.
func lossImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{LossEvery: int64(d.Float("every")), LossFirst: int64(d.Float("first"))}
	share := func(name string, absent float64) float64 {
		if !d.Has(name) {
			return absent
		}
		return d.Float(name) / 100
	}
	percent := d.Float("percent") / 100
	switch burst := d.Float("burst"); {
	case d.Has("to_bad"):
		imp.GE = wire.GE{
			ToBad: share("to_bad", 0), ToGood: share("to_good", 0), LossBad: share("bad", 1),
			LossGood: share("good", 0),
		}
	case burst > 0 && percent < 1:
		// Gilbert-Elliott model: a burst ends before each packet with probability r, so its mean length is 1/r. With p
		// as the probability that a burst begins, the fraction of packets in bursts is p/(p+r).
		r := 1 / burst
		imp.GE = wire.GE{ToBad: min(r*percent/(1-percent), 1), ToGood: r, LossBad: 1}
	default:
		imp.Loss = percent
	}
	return imp, imp.Validate()
}

func duplicateImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{Duplicate: d.Float("percent") / 100}
	return imp, imp.Validate()
}

func reorderImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{Reorder: d.Float("percent") / 100, Delay: d.Duration("add")}
	return imp, imp.Validate()
}

func corruptImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{Corrupt: d.Float("percent") / 100}
	return imp, imp.Validate()
}

// dropImpairment converts the parameters of net.partition or net.mtu to an impairment that drops the selected packets.
func dropImpairment(d fault.Dose) (wire.Impairment, error) {
	imp := wire.Impairment{Partition: true, Reject: d.Bool("reject")}
	if d.Bool("icmp") {
		imp.TooBig = int(d.Float("size_bytes"))
	}
	return imp, nil
}
