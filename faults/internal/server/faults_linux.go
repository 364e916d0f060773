package server

import (
	"context"
	"fmt"
	"time"

	"brownout/faults/internal/clock"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/kvserver"
)

// A Bench holds the state of the faults that the nodes of one cluster inject into themselves.
type Bench struct {
	*fault.Bench
	locks  fault.RequestLedger[string, kvserver.LockRequest]
	codecs fault.RequestLedger[string, kvserver.CodecRequest]
	Storms fault.RequestLedger[string, kvserver.StormRequest]
	skews  fault.RequestLedger[string, kvserver.ClockRequest]
	drifts map[string]clockDrift // the accumulated clock drift of each node; guarded by the lock of skews
}

// BenchOf returns the state of this package's faults that is stored in b, and creates it on first use.
func BenchOf(b *fault.Bench) *Bench { return fault.FamilyState(b, newBench) }

func newBench(base *fault.Bench) *Bench {
	b := &Bench{Bench: base, drifts: map[string]clockDrift{}}
	b.locks.Apply = b.setLocks
	b.codecs.Apply = b.setCodec
	b.Storms.Apply = b.setGCStorm
	b.skews.Apply = fault.ApplyPerNode(base, b.setSkew)
	for _, reapply := range []func(context.Context, string) error{
		b.locks.Again, b.codecs.Again, b.skews.Again,
		b.Storms.Again,
	} {
		b.OnStart(reapply)
	}
	return b
}

// agentProviders returns the provider named "agent" for a kind of fault that the target injects itself on request.
func agentProviders(kind string, inject fault.InjectFunc[Bench], bound fault.ParamsCheck) []fault.ProviderSpec[Bench] {
	probe := func(b *Bench, ctx context.Context) error { return b.probeAdminSocket(ctx, kind) }
	return []fault.ProviderSpec[Bench]{fault.ProviderFromFuncs("agent", probe, inject, bound)}
}

// Mechanisms lists the kinds of faults that the target injects itself, each with its providers, its meter and its
// calibration settings.
var Mechanisms = fault.ToCommonBench(BenchOf, []fault.Mechanism[Bench]{
	{
		Kind: "lock.hold", Meter: newLockHoldMeter,
		Providers: agentProviders("lock.hold", (*Bench).injectLockHold, nil),
		Calibration: fault.Calibration[Bench]{
			Hold: 1500 * time.Millisecond, Leader: true,
			Doses: append(fault.DurationParamSets("add", 1, 2, 5, 20, 100),
				fault.Dose{"add_ns": int64(5 * time.Millisecond), "which": "read"},
				fault.Dose{"add_ns": int64(5 * time.Millisecond), "busy": true}),
		},
	},
	{
		Kind: "lock.convoy", Meter: newLockConvoyMeter,
		Providers: agentProviders("lock.convoy", (*Bench).injectLockConvoy, nil),
		Calibration: fault.Calibration[Bench]{
			Hold: 2 * time.Second, Leader: true, Print: printConvoy,
			Doses: []fault.Dose{
				convoyParams(5, 0), convoyParams(5, 3), convoyParams(10, 0), convoyParams(20, 1),
				convoyParams(80, 0),
			},
		},
	},
	{
		Kind: "codec.switch", Meter: newCodecMeter,
		Providers: agentProviders("codec.switch", (*Bench).injectCodec, nil),
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Leader: true, Print: fillCodecRow,
			Doses: []fault.Dose{
				{"codec": "protobuf"},
				{"codec": "json"},
				{"codec": "xml"},
				{"codec": "gob"},
				{"codec": "msgpack"},
				{"codec": "avro"},
				{"bloat_bytes": int64(256)},
				{"bloat_bytes": int64(4 << 10)},
				{"bloat_bytes": int64(64 << 10)},
				{"fields": int64(20)},
				{"codec": "xml", "bloat_bytes": int64(4 << 10), "fields": int64(20)},
			},
		},
	},
	{
		Kind: "clock.skew", Meter: newSkewMeter,
		Providers: append(agentProviders("clock.skew", (*Bench).injectSkew, nil),
			fault.ProviderFromFuncs("vdso", (*Bench).probeExternalSkew, (*Bench).injectExternalSkew,
				fault.CheckByParsing(externalSkewOf))),
		Calibration: fault.Calibration[Bench]{
			Hold: time.Second, Print: printSkew,
			Doses: append(fault.DurationParamSets("add", 10, 1000, 60_000, 3_600_000, 86_400_000),
				fault.Dose{"rate": 0.5}, fault.Dose{"rate": 1.0}, fault.Dose{"rate": 10.0}, fault.Dose{
					"rate":      10.0,
					"direction": "back",
				}, fault.Dose{"rate": 50.0}),
		},
	},
	{
		Kind: "gc.pause", Meter: newGCPauseMeter,
		Providers: append(agentProviders("gc.pause", (*Bench).injectGCPause, nil),
			fault.NewProviderSpec("emulated", newEmulatedGCPauseProvider),
			fault.NewProviderSpec(plan.RuntimeProvider, newRuntimeGCPauseProvider)),
		Calibration: fault.Calibration[Bench]{
			Hold:  2 * time.Second,
			Doses: fault.DurationParamSets("length", 20, 50, 100, 200, 500),
		},
	},
	{
		Kind: "gc.storm", Meter: newGCStormMeter,
		Providers: agentProviders("gc.storm", (*Bench).injectGCStorm, fault.CheckByParsing(GCStormRequestOf)),
		Calibration: fault.Calibration[Bench]{
			Hold:  2 * time.Second,
			Doses: gcStormCalibrationParams(8, 16, 32, 64, 128), Print: printGCStorm,
		},
	},
})

func gcStormCalibrationParams(mib ...int64) (out []fault.Dose) {
	for _, m := range mib {
		out = append(out, fault.Dose{"heap_bytes": m << 20, "gogc": int64(10), "alloc_bytes_per_s": m << 20})
	}
	return out
}

func convoyParams(millis, contenders int64) fault.Dose {
	return fault.Dose{
		"hold_ns": millis * int64(time.Millisecond), "period_ns": int64(100 * time.Millisecond),
		"contenders": contenders,
	}
}

func printConvoy(r *fault.Row, _, v fault.Dose) {
	r.Requested = fault.FormatDuration(v.Duration("asked"))
	r.MeasuredP50 = fault.FormatDuration(v.Duration("p50"))
	r.MeasuredP99 = fault.FormatDuration(v.Duration("max"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("p50_ns"), v.Float("asked_ns"))
	r.ErrorNS = int64(v.Duration("p50") - v.Duration("asked"))
}

func fillCodecRow(r *fault.Row, _, v fault.Dose) {
	r.Requested = fmt.Sprintf("%.0fB/command", v.Float("asked_bytes"))
	r.MeasuredP50 = fmt.Sprintf("%.0fB/command", v.Float("bytes"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("bytes"), v.Float("asked_bytes"))
}

func printSkew(r *fault.Row, d, v fault.Dose) {
	request, _ := skewRequestOf(d) // d was injected, so it is valid
	if request.Rate == 0 {
		r.Compare(float64(clock.RequestedOffset(d)), v.Float("off_ns"), fault.FormatNanos)
		return
	}
	r.Requested = fmt.Sprintf("%+.4g%%", 100*request.Rate)
	r.MeasuredP50 = fmt.Sprintf("%+.4g%%", v.Float("percent"))
	r.ErrorPct = fault.RelativeErrorPct(v.Float("percent"), 100*request.Rate)
}

var printGCStorm = fault.NewRowPrinter("heap_bytes", "heap_bytes", fault.UnitFormatter("MiB", 1<<20))
