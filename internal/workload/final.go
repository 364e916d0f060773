package workload

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Limits of the final reads, which read the written keys once more after a load.
const (
	minFinalReaders = 64
	// keysPerFinalReader scales the final reads for a store with many keys: they use one client for this many keys, and
	// at least minFinalReaders clients.
	keysPerFinalReader = 1000
	// finalTimePerKey is added to the total time limit of the final reads for each key.
	finalTimePerKey = 5 * time.Millisecond
	// minFinalTimeout is the minimum timeout of one read. With a shorter timeout, the readers could keep the store
	// overloaded indefinitely.
	minFinalTimeout = time.Second
	// convergeTimeout is how long the final reads keep rereading a key that returns an old value, on a store whose
	// reads may be stale.
	convergeTimeout = 10 * time.Second
	// oldValueTimeout replaces convergeTimeout for [AuditSpec.RereadOldValues], where the wait decides no verdict.
	oldValueTimeout = 5 * time.Second
	// maxRereads limits the extra rounds of reads for the keys of transactions with an unknown outcome.
	maxRereads = 5
)

// A FinalReadResult is the result of the final reads, which read the written keys back after the load.
type FinalReadResult struct {
	Keys int `json:"keys"` // number of keys to read
	// Missing lists the keys that could not be read.
	Missing []string `json:"missing,omitempty"`
	// Unread is the number of an HTTP load's read-backs that failed. Keys is then the number of read-backs.
	Unread  int           `json:"unread,omitempty"`
	Elapsed time.Duration `json:"took_ns"`
}

// A keyBitmap is a set of keys with one bit for each key number. It ignores keys beyond its size.
type keyBitmap []atomic.Uint64

func newKeyBitmap(keys int) keyBitmap { return make(keyBitmap, (max(keys, 0)+63)/64) }

func (b keyBitmap) add(key string) {
	if i := keyNumber(key); i >= 0 && i/64 < len(b) {
		b[i/64].Or(1 << (i % 64))
	}
}

func (b keyBitmap) keys() (keys []string) {
	for i := range b {
		for word, bit := b[i].Load(), 0; bit < 64; bit++ {
			if word&(1<<bit) != 0 {
				keys = append(keys, keyName(64*i+bit))
			}
		}
	}
	return keys
}

// noteWrite records the keys of a write, so that the final reads include them.
func (p *pool) noteWrite(req history.Request, outcome history.Outcome) {
	if p.workload.WrittenKeys == nil {
		p.writtenBitmap.add(req.Key)
		return
	}
	for _, key := range p.workload.WrittenKeys(req) {
		p.multiKeyWrites.Store(key, nil)
		if outcome == history.Unknown {
			p.inDoubtKeys.Store(key, nil)
		}
	}
}

// writtenKeys returns the keys that the load may have written, which the final reads must read.
func (p *pool) writtenKeys() (keys []string) {
	for key := range p.multiKeyWrites.Range {
		keys = append(keys, key.(string))
	}
	slices.Sort(keys)
	return append(keys, p.writtenBitmap.keys()...)
}

func keyName(n int) string { return "k" + strconv.Itoa(n) }

// finalReads reads each key until a read succeeds, and gives up when no read has succeeded for timeout. It returns the
// keys without a successful read, including those that it never tried. Before it returns, it waits for the actors to
// read their remaining data.
func (p *pool) finalReads(
	ctx context.Context, d Dialer, keys []string, timeout time.Duration, notify func(LoadUpdate),
) (missing []string, err error) {
	defer p.drain(ctx, d, timeout)
	if p.workload.FinalRead == nil {
		return nil, nil
	}
	var seen sync.Map // maps a key to the payload of its latest final read
	missing, _, err = p.readKeys(ctx, d, keys, timeout, notify, &seen)
	// A transaction with an unknown outcome may commit between the reads of two of its keys, which would look like a
	// partial commit. So its keys are read again until none of them changes.
	inDoubt := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		_, doubted := p.inDoubtKeys.Load(key)
		return !doubted
	})
	changed := len(inDoubt) > 0
	for round := 0; changed && round < maxRereads && len(missing) == 0 && err == nil; round++ {
		missing, changed, err = p.readKeys(ctx, d, inDoubt, timeout, nil, &seen)
	}
	return missing, err
}

// readKeys performs one round of the final reads. seen holds the payloads from the previous round, by key. changed
// reports whether any of them has changed.
func (p *pool) readKeys(
	ctx context.Context, d Dialer, keys []string, timeout time.Duration, notify func(LoadUpdate), seen *sync.Map,
) (missing []string, changed bool, err error) {
	var differs atomic.Bool
	ctx, cancel := context.WithTimeout(ctx, timeout+time.Duration(len(keys))*finalTimePerKey)
	defer cancel()
	pass := keyPass{
		phase: "final", keys: len(keys), clients: min(max(minFinalReaders, len(keys)/keysPerFinalReader),
			maxPassClients),
		idleTimeout: timeout, notify: notify, bypassProxy: true,
	}
	if p.singleFinalReader {
		pass.clients = 1
	}

	began := p.clock.Now()
	maxWait := min(p.audit.maxWaitForLatestValue(), timeout/2)
	missed, err := pass.run(ctx, p, d, func(ctx context.Context, c *passClient, n int) bool {
		firstCall := p.clock.Now()
		return retryUntilOK(ctx, func() bool {
			read, isLast := p.tryFinalRead(ctx, c, keys[n], began, maxWait)
			if p.isUnclaimedAnswerOfFollower(read, firstCall) {
				read.Phase = history.Unchecked
			}
			if _, inDoubt := p.inDoubtKeys.Load(read.Key); inDoubt && read.Outcome == history.OK {
				if before, _ := seen.Swap(read.Key, read.Data); before != read.Data {
					differs.Store(true)
				}
			}

			c.record(read)
			return isLast
		})
	})
	for _, n := range missed {
		missing = append(missing, keys[n])
	}
	slices.Sort(missing)
	return missing, differs.Load(), err
}

// tryFinalRead reads a key once. An old value can prove a loss only from maxWait after began, and is read again until
// then.
func (p *pool) tryFinalRead(
	ctx context.Context, c *passClient, key string, began, maxWait time.Duration,
) (read *history.Op, isLast bool) {
	req := p.workload.FinalRead(key)
	read = &history.Op{ID: p.maxOpID.Add(1), Client: c.clientNumber, Key: key, Kind: req.Kind, Phase: history.Final}
	read.Data = history.Payload(req.Kind, req.Data, "")

	read.Call = int64(p.clock.Now())
	read.Due = read.Call
	reply := c.doWithTimeout(ctx, max(minFinalTimeout, p.spec.Load.Timeout), req)
	read.Return = int64(p.clock.Now())
	p.applyReply(read, req, &reply, new(string))

	switch waited := time.Duration(read.Call) - began; {
	case read.Outcome != history.OK:
		return read, false
	case maxWait == 0 || p.audit.versions.isCurrent(read):
		return read, true
	case waited >= maxWait:
		req.Data = payload.Waited(waited)
		p.applyReply(read, req, &reply, new(string))
		return read, true
	}

	read.Phase = history.Background // It violates linearizability, even if the latest value turns up.
	return read, false
}

// isUnclaimedAnswerOfFollower reports whether a final read got a suspect answer from a node that accepts no write, in a
// scenario that claims nothing about followers. After one timeout, the client has had time to find the leader.
func (p *pool) isUnclaimedAnswerOfFollower(read *history.Op, firstCall time.Duration) bool {
	isSuspect := read.MayBeAbsent() || strings.HasPrefix(read.Error, history.ErrUnconfirmedValue.Error())
	isSearching := time.Duration(read.Call)-firstCall < max(minFinalTimeout, p.spec.Load.Timeout)
	isClaimed := p.spec.ReplicaReads != nil && p.claimsFollowerReads()
	return isSuspect && isSearching && p.audit.Replicated && !isClaimed
}

// maxWaitForLatestValue returns how long the final reads reread a key that has an old value.
func (a AuditSpec) maxWaitForLatestValue() time.Duration {
	switch {
	case a.AwaitConvergence:
		return convergeTimeout
	case a.RereadOldValues:
		return oldValueTimeout
	}
	return 0
}
