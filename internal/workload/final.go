package workload

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
)

// How the keys are read once more after a load.
const (
	finalReaders = 64
	// finalEach is added to the time for all reads for each key: a slow host reads
	// some thousand keys a second.
	finalEach = 200 * time.Microsecond
)

// Written are the keys that a load sent a write of, whatever came of it: a bit for
// each number of a key.
type written []atomic.Uint64

func newWritten(keys int) written { return make(written, (max(keys, 0)+63)/64) }

func (w written) add(key string) {
	if i, err := strconv.Atoi(key[1:]); err == nil && i/64 < len(w) {
		w[i/64].Or(1 << (i % 64))
	}
}

func (w written) keys() (keys []string) {
	for i := range w {
		for word, bit := w[i].Load(), 0; bit < 64; bit++ {
			if word&(1<<bit) != 0 {
				keys = append(keys, "k"+strconv.Itoa(64*i+bit))
			}
		}
	}
	return keys
}

// finalReads reads keys until each has answered, for at most within and a little
// more for each of them. It records the read that answered, or the last one that did
// not, as phase final, and returns the keys that did not answer; those that were not
// asked for in time are among them and not in the record.
func (p *pool) finalReads(ctx context.Context, d Dialer, keys []string, within time.Duration) (missing []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, within+time.Duration(len(keys))*finalEach)
	defer cancel()
	var readers sync.WaitGroup
	var next atomic.Int64
	most := finalReaders
	if c, ok := d.(Costly); ok && c.MostClients() > 0 {
		most = min(most, c.MostClients())
	}
	// Reads go to the leader, whatever the load preferred: they must be linearizable.
	to := p.spec.cluster("leader")
	to.Final = true
	unread := make([][]string, min(len(keys), most))
	for i := range unread {
		c, err := d.Dial(ctx, to)
		if err != nil {
			cancel()
			readers.Wait()
			return nil, fmt.Errorf("create client for final reads: %w", err)
		}
		log := p.rec.Log()
		readers.Go(func() {
			defer c.Close()
			_ = warm(ctx, []Client{c}) // if it is not, its reads say so
			for {
				n := int(next.Add(1)) - 1
				if n >= len(keys) {
					return
				}
				if ctx.Err() != nil || !p.readUntil(ctx, c, log, keys[n]) {
					unread[i] = append(unread[i], keys[n])
				}
			}
		})
	}
	readers.Wait()
	missing = slices.Concat(unread...)
	slices.Sort(missing)
	return missing, p.rec.Flush()
}

func (p *pool) readUntil(ctx context.Context, c Client, log *history.Log, key string) bool {
	req := p.workload.Final(key)
	op := history.Op{ID: p.op.Add(1), Client: int(p.numbers.Add(1) - 1), Key: key, Kind: req.Kind, Phase: "final"}
	op.Data = history.Payload(req.Kind, req.Data, "")
	var result string
	for pause := 5 * time.Millisecond; ; pause = min(2*pause, 200*time.Millisecond) {
		op.Call = int64(p.clock.Now())
		op.Due = op.Call
		ask, cancel := context.WithTimeout(ctx, p.spec.Load.Timeout)
		rep := c.Do(ask, req)
		cancel()
		op.Return = int64(p.clock.Now())
		p.fill(&op, req, rep, &result)
		if op.Outcome == history.OK {
			op.Error = ""
		}
		if op.Outcome == history.OK || ctx.Err() != nil {
			log.Add(&op)
			return op.Outcome == history.OK
		}
		_ = sleepUntil(ctx, time.Now().Add(pause)) // the next read records the end of ctx
	}
}
