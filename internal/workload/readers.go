package workload

import (
	"context"
	"fmt"
)

// Limits on the number of clients in a [readerPool].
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

// A readerPool holds the idle clients for the audit reads that bypass a proxy.
type readerPool chan *reader

// dialReaders returns a full pool whose clients connect to a cluster.
func (p *pool) dialReaders(ctx context.Context, to Cluster) (readerPool, error) {
	size := min(max(len(p.clients)/clientsPerReader, minReaders), maxReaders)
	if p.clientsAreCostly() {
		size = min(size, maxProgramReaders)
	}

	readers := make(readerPool, size)
	for range size {
		c, err := p.dialer.Dial(ctx, to)
		if err == nil {
			readers <- &reader{Client: c}
		}
		// A built-in client connects with its first read, so that a slow link does not delay the next reader.
		if err == nil && p.clientsAreCostly() {
			err = warmUp(ctx, []Client{c})
		}
		if err != nil {
			readers.close()
			return nil, fmt.Errorf("start a client for audit reads: %w", err)
		}
	}
	return readers, nil
}

// close closes the readers, which must all be idle.
func (r readerPool) close() {
	for len(r) > 0 {
		_ = (<-r).Close() // Ignore the error: the client has not written anything.
	}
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
