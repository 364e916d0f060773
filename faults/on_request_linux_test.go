package faults_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// BenchmarkAdd measures how long a user waits for a fault to be active, and for its verification.
func BenchmarkAdd(b *testing.B) {
	bed := faults.Bed{Cluster: startClusterWith(b, 3, nil), Clock: clock.StartNow(), Seed: 1, Emit: func(run.Event) {}}
	n, err := faults.NewNemesis(b.Context(), bed)
	if err != nil {
		b.Fatal(err)
	}
	defer func() {
		if err := n.Close(b.Context()); err != nil {
			b.Error(err)
		}
	}()
	n.PrepareForRequests(b.Context())

	delay := plan.Fault{Kind: "net.delay", From: "leader", Params: faults.Dose{"add_ns": int64(10 * time.Millisecond)}}
	pause := plan.Fault{Kind: "process.pause", On: "follower 1"}
	for _, f := range []plan.Fault{
		delay,
		{Kind: "net.loss", From: "leader", To: "client", Params: faults.Dose{"percent": 30.0}},
		{Kind: "net.rate", From: "leader", Params: faults.Dose{"limit_bits_per_s": int64(10e6)}},
		{Kind: "net.partition", From: "leader", To: "client"},
		pause,
	} {
		b.Run(f.Kind, func(b *testing.B) { benchmarkAdd(b, n, f) })
	}

	if _, err := n.Add(b.Context(), pause); err != nil {
		b.Fatal(err)
	}
	b.Run("net.delay during a pause", func(b *testing.B) { benchmarkAdd(b, n, delay) })
}

func benchmarkAdd(b *testing.B, n *faults.Nemesis, f plan.Fault) {
	var untilActive, untilVerified []time.Duration
	for b.Loop() {
		ctx, cancel := context.WithTimeout(b.Context(), waitTimeout)
		began := time.Now()
		id, addErr := n.Add(ctx, f)
		untilActive = append(untilActive, time.Since(began))
		state, waitErr := n.Await(ctx, id)
		untilVerified = append(untilVerified, time.Since(began))

		err := errors.Join(addErr, waitErr, n.Remove(ctx, id))
		cancel()
		if err != nil || state.Bit != run.EffectVerified {
			b.Fatalf("%+v: %v", state, err)
		}
	}

	b.ReportMetric(1000*stats.Quantile(untilActive, 0.5).Seconds(), "active-p50-ms")
	b.ReportMetric(1000*stats.Quantile(untilActive, 1).Seconds(), "active-max-ms")
	b.ReportMetric(1000*stats.Quantile(untilVerified, 0.5).Seconds(), "verified-p50-ms")
}
