package workload

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/cputime"
)

// ErrNoneSucceeded reports a calibration in which almost no operation succeeded.
var ErrNoneSucceeded = errors.New("no operation succeeded for most of the time")

// Timing of the capacity search.
const (
	sampleWarmUp = 100 * time.Millisecond // not measured: the store's queues fill during it
	sampleWindow = 500 * time.Millisecond
	// calibrationTimeLimit is the time after which the search begins no further sample.
	calibrationTimeLimit = time.Minute
	// shortCalibrationTimeLimit replaces it with [Spec.EnoughCapacity].
	shortCalibrationTimeLimit = 3 * time.Second
	// closeTimeLimit is the time after which the remaining extra clients are closed without a pause.
	closeTimeLimit = 3 * time.Second
)

// A calibration measures the samples that a [capacitySearch] requests. It runs the load's mix as a closed loop.
type calibration struct {
	pool    *pool
	search  capacitySearch
	clients []Client // the pool's clients, followed by the extra clients of the search
	lastErr atomic.Pointer[error]

	mu     sync.Mutex // guards stream
	stream *Stream
}

// A clientTally counts one client's operations in a sample.
type clientTally struct {
	ops, ok int
	elapsed time.Duration // the time that those operations took
	// explicitlyRefused and mayBeRefused are set if the client's first operation met a connection limit, or failed in a
	// way that such a limit could explain.
	explicitlyRefused, mayBeRefused bool
}

// calibrate measures the store's capacity. When it returns, no request is in flight and its extra clients are closed.
func (p *pool) calibrate(ctx context.Context) (run.Capacity, error) {
	mix := p.spec.Load
	mix.Closed = true
	mix.Entries = nil
	c := &calibration{pool: p, clients: slices.Clone(p.clients[:p.size]), stream: NewStream(mix, p.spec.Seed+1)}
	c.search = capacitySearch{minClients: p.size, timeout: mix.Timeout}
	c.search.restrict(p.maxSize())
	defer c.closeExtras(ctx)

	enough := p.spec.EnoughCapacity
	end := time.Now().Add(calibrationTimeLimit)
	if enough > 0 {
		end = time.Now().Add(shortCalibrationTimeLimit)
	}
	for n := c.search.next(); n > 0 && time.Now().Before(end); n = c.search.next() {
		c.measureLevel(ctx, n)
		if err := context.Cause(ctx); err != nil {
			return run.Capacity{}, err
		}
		if enough > 0 && c.search.result().PerS >= enough {
			break
		}
	}

	if capacity := c.search.result(); capacity.PerS > 0 {
		return capacity, nil
	}
	if why := c.lastErr.Load(); why != nil {
		return run.Capacity{}, fmt.Errorf("%w: %w", ErrNoneSucceeded, *why)
	}
	return run.Capacity{}, ErrNoneSucceeded
}

// closeExtras closes the search's extra clients in batches. A request after each batch gives the store time for the
// disconnects, which would otherwise slow the start of the load.
func (c *calibration) closeExtras(ctx context.Context) {
	const batchSize = 16
	end := time.Now().Add(closeTimeLimit)
	for batch := range slices.Chunk(c.clients[c.pool.size:], batchSize) {
		closeAll(batch)
		if ctx.Err() == nil && time.Now().Before(end) {
			c.send(ctx, c.clients[0])
		}
	}
}

// measureLevel adds a sample with n clients to the search, or restricts the search if it cannot have that many.
func (c *calibration) measureLevel(ctx context.Context, n int) {
	extras, err := c.pool.connectExtras(ctx, max(0, n-len(c.clients)))
	c.clients = append(c.clients, extras...)
	if err != nil {
		warn(fmt.Errorf("add a client: %w", err))
		c.search.restrict(len(c.clients), run.LimitHost)
		return
	}

	sample, tallies := c.sample(ctx, n)
	refused := refusedClients(tallies, n-len(extras))
	if len(refused) == 0 {
		c.search.add(n, sample)
		return
	}

	for _, i := range refused {
		closeAll(c.clients[i : i+1])
	}
	c.clients = withoutClosed(c.clients)
	c.search.restrict(withHeadroom(len(c.clients)), run.LimitConnections)
	closeAll(c.clients[c.search.maxClients:])
	c.clients = c.clients[:c.search.maxClients]
}

// refusedClients returns the indexes of the new clients that the store did not admit. New clients start at the index
// firstNew. Unless the store named its limit, it must have served all older clients, or else it is merely overloaded.
func refusedClients(tallies []clientTally, firstNew int) (refused []int) {
	olderServed := !slices.ContainsFunc(tallies[:firstNew], func(t clientTally) bool { return t.ok == 0 })
	for i, t := range tallies[firstNew:] {
		if t.explicitlyRefused || (t.mayBeRefused && t.ok == 0 && olderServed) {
			refused = append(refused, firstNew+i)
		}
	}
	return refused
}

// sample runs a closed loop with the first n clients. Each client times a whole number of operations, so the result is
// exact even if few round trips fit into the window. All clients keep sending until the last one has finished timing.
func (c *calibration) sample(ctx context.Context, n int) (throughputSample, []clientTally) {
	began := time.Now()
	cpuBefore := cputime.Process()

	tallies := make([]clientTally, n)
	var finished atomic.Int64
	var workers sync.WaitGroup
	for i, client := range c.clients[:n] {
		workers.Go(func() {
			// Spread the first requests over the warm-up, since they may have to open connections.
			clock.Sleep(ctx, sampleWarmUp*time.Duration(i)/time.Duration(n))
			tallies[i] = c.timeClient(ctx, client, began.Add(sampleWarmUp))
			finished.Add(1)
			for tallies[i].ok > 0 && finished.Load() < int64(n) {
				c.send(ctx, client)
			}
		})
	}
	workers.Wait()

	var sum clientTally
	for _, t := range tallies {
		sum.ops += t.ops
		sum.ok += t.ok
		sum.elapsed += t.elapsed
	}
	cpus := float64(cputime.Process()-cpuBefore) / float64(time.Since(began))
	return throughputSample{
		perS:                 float64(n*sum.ok) / max(sum.elapsed, 1).Seconds(),
		latency:              sum.elapsed / time.Duration(max(sum.ops, 1)),
		generatorUtilization: cpus / float64(runtime.GOMAXPROCS(0)),
	}, tallies
}

// timeClient sends operations with one client. It counts those that start within a window, which opens with the first
// reply after warmAt.
func (c *calibration) timeClient(ctx context.Context, client Client, warmAt time.Time) (t clientTally) {
	first := c.send(ctx, client)
	if errors.Is(first.Err, ErrConnectionLimit) {
		return clientTally{explicitlyRefused: true}
	}
	t.mayBeRefused = c.pool.mayBeRefusal(first)
	for time.Now().Before(warmAt) {
		c.send(ctx, client)
	}

	for began := time.Now(); t.elapsed < sampleWindow && ctx.Err() == nil; t.elapsed = time.Since(began) {
		t.ops++
		if c.send(ctx, client).Outcome == history.OK {
			t.ok++
		}
	}
	return t
}

// send sends the next operation of the mix.
func (c *calibration) send(ctx context.Context, client Client) history.Reply {
	c.mu.Lock()
	row := c.stream.Next()
	c.mu.Unlock()

	rep := c.pool.doWithTimeout(client, c.pool.clock.Now(), c.pool.calibrationRequest(row))
	if rep.Err != nil {
		c.lastErr.Store(new(rep.Err))
	}
	if errors.Is(rep.Err, ErrNoResponse) {
		clock.Sleep(ctx, sampleWarmUp) // do not reconnect in a tight loop
	}
	return rep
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
