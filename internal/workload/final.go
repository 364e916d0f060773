package workload

import (
	"context"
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
	keysEach     = 1000 // for each client beyond those, which read a preloaded store faster
	// finalEach is added to the time limit of all reads for each key.
	finalEach = 5 * time.Millisecond
	// finalTimeout is the least timeout of a read. Under a short one, the readers could overload the store for good.
	finalTimeout = time.Second
	// convergeWithin is how long the final reads of a store with stale reads may return old values.
	convergeWithin = 10 * time.Second
	// maxRereads bounds the further rounds for the keys of transactions of unknown outcome.
	maxRereads = 5
)

// Written are the keys that a load sent a write of, whatever came of it: a bit for
// each number of a key.
type written []atomic.Uint64

func newWritten(keys int) written { return make(written, (max(keys, 0)+63)/64) }

func (w written) add(key string) {
	if i := keyNumber(key); i >= 0 && i/64 < len(w) {
		w[i/64].Or(1 << (i % 64))
	}
}

func (w written) keys() (keys []string) {
	for i := range w {
		for word, bit := w[i].Load(), 0; bit < 64; bit++ {
			if word&(1<<bit) != 0 {
				keys = append(keys, keyName(64*i+bit))
			}
		}
	}
	return keys
}

// noteWrite marks the keys of a write for the final reads.
func (p *pool) noteWrite(req history.Request, outcome history.Outcome) {
	if p.workload.Writes == nil {
		p.written.add(req.Key)
		return
	}
	for _, key := range p.workload.Writes(req) {
		p.composed.Store(key, nil)
		if outcome == history.Unknown {
			p.inDoubt.Store(key, nil)
		}
	}
}

// writtenKeys returns the keys of the final reads.
func (p *pool) writtenKeys() (keys []string) {
	for key := range p.composed.Range {
		keys = append(keys, key.(string))
	}
	slices.Sort(keys)
	return append(keys, p.written.keys()...)
}

func keyName(n int) string { return "k" + strconv.Itoa(n) }

// finalReads reads keys until each has answered, or none has for the duration within. It records the read that
// answered, or the last one that did not, as phase final. It returns the keys that did not answer, including those
// that it never asked for. Then it drains the actors.
func (p *pool) finalReads(
	ctx context.Context, d Dialer, keys []string, within time.Duration, news func(News),
) (missing []string, err error) {
	defer p.drain(ctx, d, within)
	if p.workload.Final == nil {
		return nil, nil
	}
	var seen sync.Map // by key: the payload of its latest final read
	missing, _, err = p.readKeys(ctx, d, keys, within, news, &seen)
	// A transaction of unknown outcome may commit between the reads of two of its keys. Reading those keys until none
	// changes keeps that from looking like half a commit.
	inDoubt := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		_, doubted := p.inDoubt.Load(key)
		return !doubted
	})
	changed := len(inDoubt) > 0
	for round := 0; changed && round < maxRereads && len(missing) == 0 && err == nil; round++ {
		missing, changed, err = p.readKeys(ctx, d, inDoubt, within, nil, &seen)
	}
	return missing, err
}

// readKeys is one round of the final reads. changed reports whether a key's payload differs from that in seen.
func (p *pool) readKeys(
	ctx context.Context, d Dialer, keys []string, within time.Duration, news func(News), seen *sync.Map,
) (missing []string, changed bool, err error) {
	var differs atomic.Bool
	ctx, cancel := context.WithTimeout(ctx, within+time.Duration(len(keys))*finalEach)
	defer cancel()
	pass := keyPass{
		name: "final", keys: len(keys), clients: min(max(finalReaders, len(keys)/keysEach), preloaders),
		patience: within, news: news, atReplicas: true,
	}
	if p.alone {
		pass.clients = 1
	}
	converged := p.clock.Now() + min(convergeWithin, within/2)
	missed, err := pass.run(ctx, p, d, func(ctx context.Context, c *passClient, n int) bool {
		req := p.workload.Final(keys[n])
		op := history.Op{ID: p.op.Add(1), Client: c.number, Key: keys[n], Kind: req.Kind, Phase: pass.name}
		op.Data = history.Payload(req.Kind, req.Data, "")
		defer c.record(&op)
		return untilDone(ctx, func() bool {
			op.Call = int64(p.clock.Now())
			op.Error = ""
			op.Result = nil
			rep := c.within(ctx, max(finalTimeout, p.spec.Load.Timeout), req)
			op.Due = op.Call
			op.Return = int64(p.clock.Now())
			p.fill(&op, req, &rep, new(string))
			if op.Outcome != history.OK {
				return false
			}
			if _, doubted := p.inDoubt.Load(op.Key); doubted {
				if before, _ := seen.Swap(op.Key, op.Data); before != op.Data {
					differs.Store(true)
				}
			}
			return !p.audit.Converge || op.Call >= int64(converged) || p.audit.versions.current(&op)
		})
	})
	for _, n := range missed {
		missing = append(missing, keys[n])
	}
	slices.Sort(missing)
	return missing, differs.Load(), err
}
