package workload

import (
	"context"
	"fmt"
	"time"

	"brownout/internal/history"
)

const (
	// proxyReaders is the number of clients for the audit reads at the replicas behind a proxy.
	proxyReaders = 8
	// writeWithinRows is the number of planned operations in which a load that writes at all has a write.
	writeWithinRows = 10_000
)

// A FirstWrite is the result of the write that precedes the timeline. It goes to a key that no check reads.
type FirstWrite struct {
	// Refusal is the commonest error if no write was acknowledged and read back in time.
	Refusal *Refusal `json:"refusal,omitempty"`
	// AtReplicas reports that [Spec.Replicas] returned the write as the proxy did. If not, the proxy may rename keys or
	// use other credentials, and a read from the replicas would look like a loss.
	AtReplicas bool `json:"at_replicas,omitempty"`
}

// A firstWriter repeats requests until they succeed, and counts their errors.
type firstWriter struct {
	client  Client
	timeout time.Duration
	errors  map[Refusal]int
}

// firstWrite has one write acknowledged and read back within a time. It does not judge the value: the checks do.
func (p *pool) firstWrite(ctx context.Context, within time.Duration) (out FirstWrite, err error) {
	write, key := p.firstRequest()
	if key == "" {
		return out, nil
	}
	// A server may accept no further connection, so a client of the load serves if it reaches the leader.
	entry := p.clients[0]
	if len(p.spec.Endpoints) > 1 && p.spec.Load.Endpoints != "leader" {
		if entry, err = p.dialer.Dial(ctx, p.spec.leader()); err != nil {
			return out, fmt.Errorf("create client: %w", err)
		}
		defer entry.Close()
	}
	w := firstWriter{client: entry, timeout: max(finalTimeout, p.spec.Load.Timeout), errors: map[Refusal]int{}}
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	read := p.workload.Final(key)
	var readers []Client
	var before, direct, after history.Reply
	if p.spec.Replicas != nil {
		readers = p.dialReaders(ctx)
		before, _ = w.repeat(limited, read) // the requests below report an error
	}
	_, ok := w.repeat(limited, write)
	if ok && readers != nil {
		// At once: behind a proxy that acknowledges before it writes, the replicas would look as if they lost writes.
		once, cancel := context.WithTimeout(ctx, w.timeout)
		defer cancel()
		direct = readers[0].Do(once, read)
	}
	if ok {
		after, ok = w.repeat(limited, read)
	}
	out.AtReplicas = ok && sameReply(direct, after) && !sameReply(before, after)
	p.keepReaders(readers, out.AtReplicas)
	if !ok {
		out.Refusal = w.commonest()
	}
	return out, context.Cause(ctx)
}

// firstRequest returns a write like the load's own, and a key that it writes. The key is "" if the load does not write,
// or has no read that would show a write.
func (p *pool) firstRequest() (write history.Request, key string) {
	if p.workload.Final == nil || !p.spec.Load.Source().Keyed {
		return write, ""
	}
	load := p.spec.Load
	load.Closed = true
	load.Entries = nil
	stream := NewStream(load, p.spec.Seed+2)
	for range writeWithinRows {
		row := stream.Next()
		kind := history.Kind(row.Kind)
		if kind.IsRead() {
			continue
		}
		write = p.calibrationRequest(row)
		if load.Kind == "" { // a client program may parse the number of a key
			write.Key = keyName(2 * load.Keys) // the first beyond the load's keys and their spares
		}
		key = write.Key
		if p.workload.Writes != nil {
			key = p.workload.Writes(write)[0]
		}
		if kind != history.CAS && kind != history.Delete { // these change nothing at first, and are the last resort
			break
		}
	}
	return write, key
}

// repeat sends a request until it succeeds or ctx ends.
func (w *firstWriter) repeat(ctx context.Context, req history.Request) (rep history.Reply, ok bool) {
	ok = untilDone(ctx, func() bool {
		once, cancel := context.WithTimeout(ctx, w.timeout)
		defer cancel()
		rep = w.client.Do(once, req)
		if rep.Outcome != history.OK && rep.Err != nil && (ctx.Err() == nil || len(w.errors) == 0) {
			w.errors[Refusal{rep.Node, reason(rep.Err)}]++
		}
		return rep.Outcome == history.OK
	})
	return rep, ok
}

func (w *firstWriter) commonest() *Refusal {
	best := Refusal{Error: "no reason given"}
	for r, n := range w.errors {
		if n > w.errors[best] || (n == w.errors[best] && r.Error < best.Error) {
			best = r
		}
	}
	return &best
}

// dialReaders returns clients for the audit reads at the replicas, or nil if they cannot connect.
func (p *pool) dialReaders(ctx context.Context) (readers []Client) {
	for range proxyReaders {
		c, err := p.dialer.Dial(ctx, p.spec.atReplicas().leader())
		if err != nil {
			break
		}
		readers = append(readers, c)
	}
	if len(readers) < proxyReaders || warm(ctx, readers) != nil {
		p.keepReaders(readers, false)
		return nil
	}
	return readers
}

// keepReaders hands the clients to the audit, or closes them.
func (p *pool) keepReaders(readers []Client, keep bool) {
	if keep {
		p.readers = make(chan Client, len(readers))
	}
	for _, c := range readers {
		if keep {
			p.readers <- c
		} else {
			_ = c.Close() // nothing was written through it
		}
	}
}

// sameReply reports whether two reads succeeded with the same result.
func sameReply(a, b history.Reply) bool {
	sameValue := a.Found == b.Found || (a.Found != nil && b.Found != nil && *a.Found == *b.Found)
	return a.Outcome == history.OK && b.Outcome == history.OK && sameValue && (a.Found != nil || a.Data == b.Data)
}
