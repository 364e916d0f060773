package net

import (
	"context"
	"errors"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
)

// paramsAtPeakRate converts the parameters of a bandwidth trace to those of a constant limit at the trace's peak. It
// returns parameters without a trace unchanged.
func paramsAtPeakRate(d fault.Dose) fault.Dose {
	trace, err := plan.ParseRates(d.String("trace"))
	if err != nil {
		return d
	}
	d = d.Clone()
	d["limit_bits_per_s"] = trace.Peak()
	if queue := queueBytesOf(d); queue > 0 { // fix the queue size, so that it does not change with the rate
		d["queue_bytes"] = int64(max(queue, minQueueBytes))
	}
	delete(d, "queue_time_ns")
	return d
}

// paramsAtRate returns the parameters for one step of a bandwidth trace. A rate of 0 becomes 1 bit/s, because 0 would
// mean no limit. Packets then wait in the queue, and leave at the rate of the next step.
func paramsAtRate(peak fault.Dose, bits int64) fault.Dose {
	d := peak.Clone()
	d["limit_bits_per_s"] = max(bits, 1)
	return d
}

// A rateProvider injects net.rate with the userspace link emulator. It can also replay a bandwidth trace.
type rateProvider struct{ *linkProvider }

func newRateProvider(b *Bench) fault.Provider {
	return rateProvider{emulatorProviderFor(rateImpairment)(b).(*linkProvider)}
}

func (p rateProvider) Inject(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if !d.Has("trace") {
		return p.linkProvider.Inject(ctx, site, d)
	}
	began := time.Now()
	trace, err := plan.ParseRates(d.String("trace"))
	if err != nil {
		return nil, err
	}
	peak := paramsAtPeakRate(d)
	limit, err := p.linkProvider.Inject(ctx, site, paramsAtRate(peak, trace[0].BitsPerSec))
	if err != nil {
		return nil, err
	}
	return startLoopInjection(ctx, limit.Heal, func(ctx context.Context) {
		for _, end := trace.At(0); clock.Sleep(ctx, end-time.Since(began)); {
			var step plan.RateStep
			step, end = trace.At(time.Since(began))
			// the error can be ignored, because the meter detects a step that failed
			_ = limit.Set(ctx, paramsAtRate(peak, step.BitsPerSec))
		}
	}), nil
}

// A loopInjection is an injection with a goroutine that keeps changing the fault. heal runs only after that goroutine
// has ended.
type loopInjection struct {
	cancel context.CancelFunc
	done   chan struct{}
	heal   func(context.Context) error
}

func startLoopInjection(
	ctx context.Context, heal func(context.Context) error, loop func(context.Context),
) *loopInjection {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	l := &loopInjection{cancel, make(chan struct{}), heal}
	go func() {
		defer close(l.done)
		loop(ctx)
	}()
	return l
}

func (l *loopInjection) Set(context.Context, fault.Dose) error {
	return errors.New("a fault with trace or idle cannot be changed; remove it and add another")
}

func (l *loopInjection) Heal(ctx context.Context) error {
	l.cancel()
	<-l.done // the wait is bounded, since each step of the loop has a timeout
	return l.heal(ctx)
}
