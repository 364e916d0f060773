package blindtest

import (
	"math"
	"math/rand/v2"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/scenarios"
)

// A template is one fault that causes a culprit. Its doses cover two or three orders of
// magnitude, from what nobody feels to what nearly stops the node; which of them are felt
// is for the clients to say.
type template struct {
	culprit string
	kind    string
	only    string // the one place where it has an effect; "" for any node
	dose    func(d *dice, s *scenarios.Scenario) plan.Params
}

// dice draw the dose of one fault. Severity is the same for all parameters of a fault.
type dice struct {
	*rand.Rand
	severity float64 // 0..1
}

// between returns a number from mild to severe, evenly on a logarithmic scale.
func (d *dice) between(mild, severe float64) float64 {
	return mild * math.Pow(severe/mild, d.severity)
}

// time is between for durations.
func (d *dice) time(mild, severe time.Duration) int64 {
	return int64(d.between(float64(mild), float64(severe))) / 1000 * 1000
}

// pick returns one of some values.
func pick[T any](d *dice, of ...T) T { return of[d.IntN(len(of))] }

// templates are all that is drawn from. Each culprit is as likely as another, and so is each of
// its templates.
var templates = []template{
	{run.CulpritNetwork, "net.delay", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		p := plan.Params{"add_ns": d.time(200*time.Microsecond, 100*time.Millisecond)}
		if d.IntN(3) == 0 {
			p["jitter_ns"], p["order"] = p["add_ns"].(int64)/2, "keep"
		}
		return p
	}},
	{run.CulpritNetwork, "net.loss", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		p := plan.Params{"percent": round(d.between(0.5, 20))}
		if d.IntN(2) == 0 {
			p["burst"] = int64(2 + d.IntN(4))
		}
		return p
	}},
	{run.CulpritNetwork, "net.rate", "", func(d *dice, s *scenarios.Scenario) plan.Params {
		return plan.Params{"limit_bits_per_s": int64(8 * written(s) * d.between(20, 1.2)), "queue_bytes": int64(128 << 10)}
	}},
	{run.CulpritCPU, "cpu.contend", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"burners": int64(1 + d.IntN(6)), "weight": int64(d.between(256, 10240))}
	}},
	{run.CulpritCPU, "cpu.steal", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"percent": round(d.between(8, 90)), "burst_ns": pick(d, int64(5e6), int64(10e6), int64(30e6))}
	}},
	{run.CulpritThrottling, "cpu.quota", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"of_demand": round(d.between(190, 85)), "period_ns": pick(d, int64(20e6), int64(100e6), int64(200e6))}
	}},
	{run.CulpritDisk, "disk.delay", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		p := plan.Params{"add_ns": d.time(200*time.Microsecond, 100*time.Millisecond), "op": "fsync"}
		if d.IntN(3) == 0 {
			p["jitter_ns"] = p["add_ns"].(int64) / 2
		}
		return p
	}},
	{run.CulpritDisk, "disk.iops", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"limit": int64(d.between(2000, 20)), "op": "fsync"}
	}},
	{run.CulpritDisk, "disk.rate", "", func(d *dice, s *scenarios.Scenario) plan.Params {
		return plan.Params{"limit_bytes_per_s": int64(max(4096, 2*written(s)*d.between(20, 1.2))), "op": "write"}
	}},
	{run.CulpritGC, "gc.pause", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"length_ns": d.time(3*time.Millisecond, 300*time.Millisecond), "every_ns": int64(500+d.IntN(1000)) * 1e6}
	}},
	{run.CulpritGC, "gc.storm", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"heap_bytes": int64(d.between(4, 128)) << 20, "gogc": int64(d.between(100, 5)), "alloc_bytes_per_s": int64(d.between(8, 512)) << 20}
	}},
	{run.CulpritSerialization, "codec.switch", "leader", func(d *dice, _ *scenarios.Scenario) plan.Params {
		p := plan.Params{"codec": pick(d, "same", "json", "xml", "gob", "msgpack", "avro", "protobuf")}
		if more := d.IntN(3); more != 0 {
			p["bloat_bytes"] = int64(d.between(128, 64<<10))
		}
		if more := d.IntN(3); more != 0 || !p.Has("bloat_bytes") {
			p["fields"] = int64(d.between(2, 400))
		}
		return p
	}},
	{run.CulpritLocks, "lock.hold", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"add_ns": d.time(200*time.Microsecond, 50*time.Millisecond), "which": pick(d, "apply", "apply", "both"), "busy": d.IntN(3) == 0}
	}},
	{run.CulpritLocks, "lock.convoy", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"hold_ns": d.time(time.Millisecond, 80*time.Millisecond), "contenders": int64(d.IntN(4)), "period_ns": int64(400e6), "busy": d.IntN(3) == 0}
	}},
	{run.CulpritMemory, "memory.pressure", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"limit_bytes": int64(d.between(64, 4)) << 20, "rate_bytes_per_s": int64(d.between(16, 512)) << 20}
	}},
	{run.CulpritMemory, "memory.stall", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"length_ns": d.time(10*time.Millisecond, 300*time.Millisecond), "every_ns": int64(500+d.IntN(1000)) * 1e6}
	}},
	{run.CulpritPause, "process.pause", "", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"length_ns": d.time(3*time.Millisecond, 400*time.Millisecond), "every_ns": int64(500+d.IntN(1000)) * 1e6}
	}},
	{run.CulpritDown, "process.kill", "", func(*dice, *scenarios.Scenario) plan.Params { return nil }}, // until it ends
	{run.CulpritDownstream, "net.delay", "cache", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"add_ns": d.time(200*time.Microsecond, 150*time.Millisecond)}
	}},
	{run.CulpritDownstream, "process.pause", "cache", func(d *dice, _ *scenarios.Scenario) plan.Params {
		return plan.Params{"length_ns": d.time(5*time.Millisecond, 400*time.Millisecond), "every_ns": int64(500+d.IntN(1000)) * 1e6}
	}},
}

func round(x float64) float64 { return math.Round(x*10) / 10 }

// written is about how many bytes a second the clients' writes add to the log: what a
// limit of bytes has to be compared with, since one that is below it is a standstill.
func written(s *scenarios.Scenario) float64 {
	share := 0.0
	for _, m := range s.Workload.Mix {
		if m.Kind != "get" {
			share += m.P
		}
	}
	return share * s.Workload.Load.Rate * float64(s.Workload.Value+200)
}

// culpritOf is what a fault causes, and "" if the blind test knows none: aimed at the cache
// it is downstream, whatever its kind.
func culpritOf(f plan.Fault) string {
	for _, words := range []string{f.On, f.From, f.To} {
		if words == "cache" {
			return run.CulpritDownstream
		}
	}
	for _, w := range templates {
		if w.kind == f.Kind && w.only != "cache" {
			return w.culprit
		}
	}
	return ""
}
