package workload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file finds the IDs of an HTTP load that the application's initial data already use.

// maxExistingIDs limits how many of a request's IDs may be in use before the load starts.
const maxExistingIDs = 10_000

// runPreflight runs the [Preflight], and records which of the load's IDs are in use.
func (p *pool) runPreflight(ctx context.Context, timeout time.Duration) (out FirstWrite, err error) {
	p.preflight = &Preflight{
		Load: p.spec.Load, Dialer: p.dialer,
		ClusterOf: func(server string) Cluster { return p.spec.ReadBackCluster(server) }, // p.spec changes
	}
	if err = p.preflight.Run(ctx, timeout); err == nil {
		err = p.recordExistingEffects(ctx)
		p.preflight.findCopies(ctx)
	}

	if err != nil {
		out.ReadBackError = err.Error()
	}
	return out, cmp.Or(context.Cause(ctx), p.rec.Flush())
}

// recordExistingEffects reads back the load's first requests before they are sent, until one of them is absent. An
// application's initial data may use the same IDs, and would hide a loss or look like a duplicate. The read-backs that
// find something are recorded in the history's phase "preload", with times from a counter.
//
// It reads nothing through a cache that would keep the response, and so hide the request later.
func (p *pool) recordExistingEffects(ctx context.Context) error {
	load := p.spec.Load
	load.Closed = true
	load.Entries = nil
	stream := NewStream(load, p.spec.Seed)
	log := p.rec.Log()
	client := p.newClientNumber()
	tick := -int64(time.Second)
	isPastExisting := map[*plan.HTTPVerify]bool{}

	for existing, n := 0, 0; n < firstWriteSearchRows+existing; n++ {
		row := stream.Next()
		for _, e := range effectsOf(load.HTTP.Request(row.Kind), row.Op, row.Key, payload.HTTPReply{}) {
			if isPastExisting[e.verify] || e.missingField() != "" || p.preflight.facts[e.verifyID()].cachesAbsence {
				continue
			}

			req := e.request(load)
			rep := p.preflight.readFrom(ctx, "", e)
			if !p.isIDInUse(ctx, e, rep) {
				isPastExisting[e.verify] = true
				continue
			}

			existing++
			if existing > maxExistingIDs {
				return fmt.Errorf("request %s: it finds more than %d of the load's ids before the load; "+
					"put a prefix before {id} in the request and in verify", row.Kind, maxExistingIDs)
			}

			tick += 2
			op := history.Op{
				ID: history.PreloadIDBase + int64(existing), Client: client, Key: e.key, Kind: e.kind,
				Value: new(valueOf(row.Op)), Phase: history.Preload, Due: tick, Call: tick, Return: tick + 1,
			}
			p.applyReply(&op, req, &rep, new(string))
			log.Add(&op)
		}
	}
	return nil
}

// isIDInUse reports whether the reply to a read-back before the load shows a record with the request's ID. A response
// with another value shows such a record unless an unused ID gets that kind of response too.
func (p *pool) isIDInUse(ctx context.Context, e *effect, rep history.Reply) bool {
	seen, _ := decodeEffect(rep)
	if !seen.Differs {
		return seen.Count > 0
	}
	unused, _ := decodeEffect(p.preflight.readFrom(ctx, "", e.control()))
	return !unused.Differs
}
