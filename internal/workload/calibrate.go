package workload

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/stats"
)

// ErrNoneSucceeded reports a calibration in which almost no operation succeeded.
var ErrNoneSucceeded = errors.New("no operation succeeded for most of the time")

// calibrate runs the load's mix as a closed loop for d and returns the sustained operations per second. It splits d
// into ten parts and takes the median rate. The first part is left out, because the clients connect during it.
func (p *pool) calibrate(ctx context.Context, d time.Duration) (float64, error) {
	const parts = 10
	spec := p.spec.Load
	spec.Closed = true
	spec.Entries = nil
	s := NewStream(spec, p.spec.Seed+1)
	var mu sync.Mutex
	var done [parts]atomic.Int64
	var lastErr atomic.Pointer[error]
	start := p.clock.Now()
	var workers sync.WaitGroup
	for _, c := range p.clients[:p.size] {
		workers.Go(func() {
			for ctx.Err() == nil {
				call := p.clock.Now()
				if call-start >= d {
					return
				}
				mu.Lock()
				row := s.Next()
				mu.Unlock()
				rep := p.doWithTimeout(c, call, p.calibrationRequest(row))
				if part := int64(parts * (p.clock.Now() - start) / d); rep.Outcome == history.OK && part < parts {
					done[part].Add(1)
				} else if rep.Err != nil {
					lastErr.Store(&rep.Err)
				}
			}
		})
	}
	workers.Wait()
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	var rates []float64
	for i := range done {
		if i > 0 {
			rates = append(rates, float64(done[i].Load())*parts/d.Seconds())
		}
	}
	if m := stats.Median(rates); m > 0 {
		return m, nil
	}
	err := ErrNoneSucceeded
	if why := lastErr.Load(); why != nil {
		err = fmt.Errorf("%w: %w", err, *why)
	}
	return 0, err
}

// calibrationBaseID is added to the operation ids in the calibration of an HTTP load. The sum fits a 32-bit column.
const calibrationBaseID = 1_000_000_000

// payloadKeyPattern matches the start of each key in a JSON payload.
var payloadKeyPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`"k(\d)`) })

// calibrationRequest returns the request that the calibration sends for a planned operation. The request is not
// recorded in the history, so it avoids the keys whose values are checked.
func (p *pool) calibrationRequest(row plan.Row) history.Request {
	kind := history.Kind(row.Kind)
	if !p.spec.Load.Source().Keyed {
		req := p.workload.BuildRequest(calibrationBaseID+row.Op, kind, row.Key)
		req.Value = p.spec.padding().Pad(req.Value)
		return req
	}
	req := history.Request{Kind: kind, Key: "cal" + row.Key[1:]}
	req.Data = history.Data(payloadKeyPattern().ReplaceAllString(row.Data, `"cal$1`))
	if row.Value != "" {
		// Use a value that the load never writes. Otherwise a store that deduplicates would treat the load's writes as
		// duplicates.
		req.Value = p.spec.padding().PadForKind(kind, "c"+row.Value)
	}
	if kind == history.CAS {
		req.Expect = p.spec.padding().Pad(neverWritten)
	}
	return req
}
