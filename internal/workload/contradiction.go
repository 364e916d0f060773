package workload

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"brownout/internal/history"
)

// The judge names a violation by what the replicas hold. So after the load, they are asked first for the keys on which
// a read is known to have been wrong.

// contradictedKeys returns the key at which the run stopped, and some whose final read returned an old value.
func (p *pool) contradictedKeys() []string {
	keys := sampleEvenly(p.audit.versions.staleKeys(), minKeysPerReplica-1)
	if wrong := p.watcher.reportedOp(); wrong != nil {
		return moveToFront(keys, []string{wrong.Key})
	}
	return keys
}

func moveToFront(keys, first []string) []string {
	others := slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(first, key) })
	return slices.Concat(first, others)
}

// awaitEndOfContradiction asks every replica for the key at which the run stopped, until one returns another value than
// the wrong read did. An HTTP API may have a cache, whose stale answers would otherwise look like a loss.
func (p *pool) awaitEndOfContradiction(ctx context.Context) {
	wrong := p.watcher.reportedOp()
	isHTTPAPI, haveFinalReadsWaited := p.spec.Load.RemovesKeys, p.audit.maxWaitForLatestValue() > 0
	if wrong == nil || wrong.Kind != history.Get || !isHTTPAPI || haveFinalReadsWaited {
		return
	}

	polling, cancel := context.WithTimeout(ctx, oldValueTimeout)
	defer cancel()

	var hasChanged atomic.Bool
	retryUntilOK(polling, func() bool {
		var round sync.WaitGroup
		for _, r := range p.replicas.all {
			round.Go(func() {
				defer r.hangUp()
				read := p.readReplica(ctx, r.untimedClient, wrong.Key)
				if isAnswer(read) && describeResult(read) != describeResult(wrong) {
					hasChanged.Store(true)
				}
			})
		}
		round.Wait()
		return hasChanged.Load()
	})
}
