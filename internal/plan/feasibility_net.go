package plan

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"brownout/internal/quantity"
)

func checkNetDelay(f Fault) []Problem {
	out := append(checkPacketsArrive(f), checkJitter(f.Params)...)

	activeFor := f.length()
	if f.Profile != nil && f.Profile.Flap > 0 {
		activeFor = min(activeFor, time.Duration(float64(f.Profile.Flap)*cmp.Or(f.Profile.Duty, DefaultDuty)))
	}

	// Packets that are in flight when the fault ends are released early, so they show less than the full delay.
	add := f.Params.Duration("add")
	if activeFor > 0 && add >= activeFor/2 && add+delayVerifyMargin > activeFor {
		longer := Remedy{LongerDuration(add + time.Second)[0], "profile: {" + DurationField("flap", 4*add) + "}"}
		weaker := Remedy{DurationField("add", activeFor/4)}
		out = append(out, reject("add", tooShortText("packets take", add, activeFor), longer, weaker)...)
	}
	return out
}

func checkPacketsArrive(f Fault) []Problem {
	add := f.Params.Duration("add")
	if !f.endsWithin(add) {
		return nil
	}
	why := fmt.Sprintf("packets delayed by %s arrive after the fault has ended (for: %s), so the fault could "+
		"not be verified", quantity.Duration(add), quantity.Duration(f.length()))
	return reject("add", why, LongerDuration(add+time.Second))
}

func checkIdleTimeout(f Fault) []Problem {
	switch idle := f.Params.Duration("idle"); {
	case idle == 0:
		return nil
	case f.Params.Has("every_ns"):
		const why = "idle and every are mutually exclusive: both set the time of a reset"
		return reject("idle", why, Remedy{"no every"}, Remedy{"no idle"})
	case f.Params.String("new") == "drop":
		const why = "idle and new: drop are mutually exclusive: a new connection is not idle"
		return reject("idle", why, Remedy{"no new"}, Remedy{"no idle"})
	case f.length() > 0 && f.length() < idle+time.Second:
		why := fmt.Sprintf("the fault ends too soon (for: %s) to verify that it drops a connection after %s",
			quantity.Duration(f.length()), quantity.Duration(idle))
		return reject("idle", why, LongerDuration(idle+2*time.Second))
	}
	return nil
}

func checkNetLoss(f Fault) (out []Problem) {
	p := f.Params
	percent, burst := p.Float("percent"), p.Float("burst")
	if minBurst := percent / (100 - percent); burst > 0 && percent < 100 && minBurst > burst {
		why := fmt.Sprintf("a mean burst length of %g cannot produce %g %% loss", burst, percent)
		out = reject("burst", why, Remedy{fmt.Sprintf("burst: %.0f", math.Ceil(minBurst))}, Remedy{"no burst"})
	}

	losesNothing := p.Has("bad") && p.Float("bad") == 0 && p.Float("good") == 0
	if p.Float("to_bad") > 0 && losesNothing {
		out = append(out, reject("bad", "nothing is lost in either state")...)
	}
	return out
}

func checkNetRate(f Fault) (out []Problem) {
	const packetBytes = 1514
	p := f.Params
	if !p.Has("queue_time_ns") {
		return nil
	}
	if p.Has("queue_bytes") {
		out = reject("queue_time", "queue_time and queue are mutually exclusive: both set the queue size; remove one")
	}

	limit := p.Float("limit_bits_per_s")
	if queueBytes := p.Duration("queue_time").Seconds() * limit / 8; limit > 0 && queueBytes < packetBytes {
		why := fmt.Sprintf("in %s the link sends %.0f bytes, less than one packet of %d",
			quantity.Duration(p.Duration("queue_time")), queueBytes, packetBytes)
		onePacket := time.Duration(math.Ceil(packetBytes*8*1000/limit)) * time.Millisecond
		out = append(out, reject("queue_time", why, Remedy{DurationField("queue_time", onePacket)})...)
	}
	return out
}

func checkBelowMTU(f Fault, setup Setup) []Problem {
	size := int(f.Params.Float("size_bytes"))
	if size < setup.MTU {
		return nil
	}
	return []Problem{{
		Param: "size",
		Why:   fmt.Sprintf("no packet is above %dB, since network.mtu is %d", size, setup.MTU),
		Hint:  fmt.Sprintf("write size: %dB, or network.mtu: %d", setup.MTU-100, setup.MaxMTU),
	}}
}
