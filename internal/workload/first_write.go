package workload

import (
	"context"
	"fmt"
	"time"

	"brownout/internal/history"
)

const (
	// replicateWithin is how long the replicas behind a proxy get to show the first write.
	replicateWithin = 2 * time.Second
	// proxyReaders is the number of clients for the audit reads at those replicas.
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
	var before history.Reply
	if p.spec.Replicas != nil {
		before, _ = w.repeat(limited, read) // the requests below report an error
	}
	_, ok := w.repeat(limited, write)
	var after history.Reply
	if ok {
		after, ok = w.repeat(limited, read)
	}
	if !ok {
		return FirstWrite{Refusal: w.commonest()}, context.Cause(ctx)
	}
	if p.spec.Replicas != nil && !sameReply(before, after) {
		out.AtReplicas, err = p.dialReaders(ctx, read, after)
	}
	return out, err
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

// dialReaders creates the clients of the audit reads if the replicas give a read the same reply as the proxy did.
func (p *pool) dialReaders(ctx context.Context, read history.Request, want history.Reply) (agree bool, err error) {
	var readers []Client
	defer func() {
		for _, c := range readers {
			if agree {
				p.readers <- c
			} else {
				_ = c.Close() // nothing was written through it
			}
		}
	}()
	for range proxyReaders {
		c, err := p.dialer.Dial(ctx, p.spec.atReplicas().leader())
		if err != nil {
			return false, fmt.Errorf("create client: %w", err)
		}
		readers = append(readers, c)
	}
	if warm(ctx, readers) != nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, replicateWithin)
	defer cancel()
	if !untilDone(ctx, func() bool { return sameReply(readers[0].Do(ctx, read), want) }) {
		return false, nil
	}
	p.readers = make(chan Client, proxyReaders)
	return true, nil
}

// sameReply reports whether two reads succeeded with the same result.
func sameReply(a, b history.Reply) bool {
	sameValue := a.Found == b.Found || (a.Found != nil && b.Found != nil && *a.Found == *b.Found)
	return a.Outcome == history.OK && b.Outcome == history.OK && sameValue && (a.Found != nil || a.Data == b.Data)
}
