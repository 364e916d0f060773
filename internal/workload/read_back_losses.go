package workload

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// This file decides whether a response without an effect proves that the effect is lost. A server that is still starting
// sends the same response, and so does a cache that has kept an earlier one.

// maxCacheWait is how long a cache gets to forget that an effect was absent. Varnish takes 120 s by default.
const maxCacheWait = 130 * time.Second

// A source is a read-back on the node that acknowledged some requests. The node is "" if that node is not asked.
type source struct {
	verifyID
	node string
}

func (e *effect) source() source {
	asksOwnNode := slices.ContainsFunc(e.lookups, func(l *lookup) bool { return !l.isCopy && l.askedNode == e.node })
	if asksOwnNode {
		return source{e.verifyID(), e.node}
	}
	return source{verifyID: e.verifyID()}
}

// confirmLosses reads the overdue effects of acknowledged requests for the last time, once their sources are known to
// serve current data.
func (r *effectReader) confirmLosses(ctx context.Context) error {
	missing := slices.DeleteFunc(slices.Clone(r.effects), func(e *effect) bool {
		return e.status == 0 || !e.isOverdue || !e.isAbsent()
	})

	doubts := map[source]error{}
	for _, e := range missing {
		if _, isTested := doubts[e.source()]; !isTested {
			doubts[e.source()] = r.proveCurrent(ctx, e)
		}
	}

	last := selectLookups(missing, func(l *lookup) bool { return !l.isCopy })
	for _, l := range last {
		l.query.Waited = int64(time.Since(r.began))
		if doubt := doubts[l.source()]; doubt != nil {
			l.giveUp(doubt)
		}
	}

	// The other responses of a cache that has now expired were stale too.
	stale := selectLookups(r.effects, func(l *lookup) bool {
		doubt, isTested := doubts[l.source()]
		return isTested && doubt == nil && l.query.Waited == 0 && r.preflight.facts[l.verifyID()].cachesAbsence
	})
	_, err := r.readRound(ctx, slices.Concat(last, stale))
	return err
}

// proveCurrent returns an error unless the source of e has shown another effect, or shows a new test write. Behind a
// cache, that write is read before it is sent. When it appears, all earlier responses have expired too.
func (r *effectReader) proveCurrent(ctx context.Context, e *effect) error {
	if r.preflight.facts[e.verifyID()].cachesAbsence {
		if err := r.awaitTestWrite(ctx, e, max(maxCacheWait, e.verify.Within)); err != nil {
			return fmt.Errorf("it is missing, but a cache may hide it; set verify.on to read past the cache (%w)", err)
		}
		return nil
	}

	from := e.source()
	found := selectLookups(r.effects, func(l *lookup) bool {
		isSameNode := from.node == "" || l.askedNode == from.node
		return l.state == effectPresent && l.verifyID() == from.verifyID && isSameNode
	})
	if found != nil {
		return nil
	}

	if err := r.awaitTestWrite(ctx, e, max(minReadBackTimeout, e.timeout(r.recovery))); err != nil {
		return fmt.Errorf("it is missing, but so is a new test write, so the node does not serve again (%w)", err)
	}
	return nil
}

// awaitTestWrite sends a new request like that of e, and waits until the read-back of e finds it.
func (r *effectReader) awaitTestWrite(ctx context.Context, e *effect, timeout time.Duration) (problem error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	request := r.spec.Load.HTTP.Request(string(e.kind))

	var written []*effect
	retryUntilOK(limited, func() bool {
		if written == nil {
			r.preflight.readNextID(ctx, request)
			written, problem = r.preflight.write(ctx, request, e.source().node, "")
			r.settleReusedIDs(written)
		}
		if written != nil {
			problem = r.preflight.find(ctx, written[e.query.Verify])
		}
		return problem == nil
	})
	return problem
}

// settleReusedIDs keeps a test write from hiding the lost request whose id the application has given to it.
func (r *effectReader) settleReusedIDs(written []*effect) {
	for _, test := range written {
		hasSameID := func(l *lookup) bool {
			return !l.verify.AddressesOwnID() && maps.Equal(l.query.Fields, test.query.Fields)
		}
		for _, l := range selectLookups(r.effects, hasSameID) {
			l.isSettled = true
		}
	}
}
