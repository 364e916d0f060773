package workload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"brownout/internal/history"
)

// Limits of the preload, which writes every key before a load.
const (
	// maxPassClients is the most clients that the preload or the final reads use. It is high so that a store commits in
	// large batches.
	maxPassClients  = 256
	maxPreloadBytes = 16 << 20 // total size of the values in flight
	preloadTimeout  = 10 * time.Second
	// preloadIdleTimeout ends the preload if the store acknowledges no write for this long.
	preloadIdleTimeout = 2 * preloadTimeout
)

// ErrPreload reports a store that stopped accepting the writes of a preload. It matches [ErrNoneSucceeded].
var ErrPreload error = preloadError{}

type preloadError struct{}

func (preloadError) Error() string { return "the store stopped accepting writes" }
func (preloadError) Unwrap() error { return ErrNoneSucceeded }

// preload writes every key once and records the writes as phase preload. The run's time zero is not known yet, so the
// recorded times come from a counter that starts at -1 s, which preserves their order.
//
// An attempt with an unknown outcome stays in the history, because it can still overwrite a write of the load. The next
// attempt writes a different value.
func (p *pool) preload(ctx context.Context, d Dialer, notify func(LoadUpdate)) error {
	l := p.spec.Load
	kind := p.workload.Write("").Kind
	var ticks atomic.Int64
	ticks.Store(-int64(time.Second))
	var lastErr atomic.Pointer[error]
	pass := keyPass{
		phase: history.Preload, keys: l.Keys, clients: min(maxPassClients, max(1, maxPreloadBytes/max(1, l.ValueSize))),
		idleTimeout: preloadIdleTimeout, notify: notify,
	}
	missed, err := pass.run(ctx, p, d, func(ctx context.Context, c *passClient, n int) bool {
		id := history.PreloadIDBase + int64(n)
		return retryUntilOK(ctx, func() bool {
			op, req := p.newOp(id, kind, keyName(n))
			op.Phase = history.Preload
			op.Client = c.clientNumber
			op.Call = ticks.Add(1)
			rep := c.doWithTimeout(ctx, max(preloadTimeout, l.Timeout), req)
			op.Due = op.Call
			op.Return = ticks.Add(1)
			p.applyReply(&op, req, &rep, new(string))
			if op.Outcome != history.OK && ctx.Err() == nil {
				lastErr.Store(new(errors.New(op.Error)))
			}
			if op.Outcome != history.Fail {
				c.record(&op)
				p.noteWriteBeforeLoad(&op)
				id += history.RetryIDStep
			}
			return op.Outcome == history.OK
		})
	})
	if err == nil {
		err = context.Cause(ctx)
	}
	if err == nil && len(missed) > 0 {
		err = fmt.Errorf("%w after %d of %d keys", ErrPreload, l.Keys-len(missed), l.Keys)
		if why := lastErr.Load(); why != nil {
			err = fmt.Errorf("%w: %w", err, *why)
		}
	}
	p.preloaded = err == nil
	return err
}

// noteWriteBeforeLoad tells the checks of a write that may have taken effect.
func (p *pool) noteWriteBeforeLoad(op *history.Op) {
	p.checkOnline(op)
	p.writtenBitmap.add(op.Key)
	p.audit.noteWrite(op.Key, firstEpoch)
	if op.Value != nil {
		p.audit.versions.begin(op.Key, *op.Value)
		p.audit.versions.noteOutcome(op)
	}
}

// newOp returns the workload's operation with the given id, and its request with the value padded for sending.
func (p *pool) newOp(id int64, kind history.Kind, key string) (history.Op, history.Request) {
	req := p.workload.BuildRequest(id, kind, key)
	op := history.Op{ID: id, Key: key, Kind: kind, Data: history.Payload(kind, req.Data, "")}
	if req.Value != "" {
		op.Value, req.Value = new(req.Value), p.spec.padding().PadForKind(kind, req.Value)
	}
	return op, req
}
