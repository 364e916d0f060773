package workload

import (
	"context"
	"fmt"
	"sync"
)

// Limits on the number of clients for audit reads, which read a key before a write can hide the loss of its value.
const (
	minReaders = 8
	maxReaders = 32
	// clientsPerReader sizes the reader pool: it has one reader for this many clients of the load.
	clientsPerReader  = 8
	maxProgramReaders = 4 // applies if each client is a separate process, which is expensive
)

// A reader is a client that sends audit reads, with its own log in the history. One goroutine uses it at a time.
type reader struct {
	Client
	untimedLog
}

// A readerPool holds separate clients for audit reads, so that these reads do not occupy the load's clients. It creates
// the clients on demand, one at a time.
type readerPool struct {
	dial func(context.Context) (Client, error)
	idle chan *reader

	mu   sync.Mutex
	size int
	// dialing is set while a reader connects. It stays set after a failure, because another attempt would fail too.
	dialing bool
}

// newReaderPool returns an empty pool whose clients connect to a cluster.
func (p *pool) newReaderPool(to func() Cluster) *readerPool {
	limit := min(max(len(p.clients)/clientsPerReader, minReaders), maxReaders)
	if p.clientsAreCostly() {
		limit = min(limit, maxProgramReaders)
	}
	dial := func(ctx context.Context) (Client, error) {
		c, err := p.dialer.Dial(ctx, to())
		if err != nil {
			return nil, fmt.Errorf("create a client for audit reads: %w", err)
		}
		// A built-in client connects with its first read, so that a slow link does not delay the next reader.
		if !p.clientsAreCostly() {
			return c, nil
		}
		if err := warmUp(ctx, []Client{c}); err != nil {
			_ = c.Close() // Ignore the error: the client has not written anything.
			return nil, fmt.Errorf("start a client for audit reads: %w", err)
		}
		return c, nil
	}
	return &readerPool{dial: dial, idle: make(chan *reader, limit)}
}

// clientsAreCostly reports whether each client takes a process: a client program, or a backend of a SQL server.
func (p *pool) clientsAreCostly() bool {
	costly, ok := p.dialer.(CostlyDialer)
	return ok && costly.MostClients() > 0
}

// clientsArePrograms reports whether each client is a process that runs the user's client program.
func (p *pool) clientsArePrograms() bool { return startsPrograms(p.dialer) }

func startsPrograms(d Dialer) bool {
	costly, ok := d.(CostlyDialer)
	return ok && costly.StartsPrograms()
}

// tryAcquire returns an idle reader. If there is none, it returns false and uses start to connect one more reader in
// the background.
func (r *readerPool) tryAcquire(ctx context.Context, start func(func())) (*reader, bool) {
	select {
	case idle := <-r.idle:
		return idle, true
	default:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.dialing && r.size < cap(r.idle) {
		r.dialing = true
		start(func() {
			if err := r.add(ctx); ctx.Err() == nil {
				warn(err)
			}
		})
	}
	return nil, false
}

// add connects one more reader.
func (r *readerPool) add(ctx context.Context) error {
	c, err := r.dial(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size++
	r.dialing = false
	r.idle <- &reader{Client: c}
	return nil
}

// connectAll connects all readers.
func (r *readerPool) connectAll(ctx context.Context) error {
	for range cap(r.idle) {
		if err := r.add(ctx); err != nil {
			return err
		}
	}
	return nil
}

// close closes the readers, which must all be idle.
func (r *readerPool) close() {
	for len(r.idle) > 0 {
		_ = (<-r.idle).Close() // Ignore the error: the client has not written anything.
	}
	r.size = 0
	r.dialing = false
}
