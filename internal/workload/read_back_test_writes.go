package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file sends single requests outside an HTTP load: test writes, and their read-backs.

// nextEffects returns the effects that the next test write will have, given its reply. The key changes, because the
// application may refuse some keys. The first two writes share theirs, because an update may get another reply.
func (t *Preflight) nextEffects(r *plan.HTTPRequest, reply payload.HTTPReply) []*effect {
	key := keyName(max(t.writes-1, 0) % max(t.Load.Keys, 1))
	return effectsOf(r, firstTestWriteID+int64(t.writes), key, reply)
}

// readNextID reads the next test write back before it is sent, so that a cache may keep the response.
func (t *Preflight) readNextID(ctx context.Context, r *plan.HTTPRequest) {
	for _, e := range t.nextEffects(r, payload.HTTPReply{}) {
		e.query.Control = true
		_ = t.find(ctx, e) // It cannot be found yet.
	}
}

// write sends a test write with a new ID to a node, and returns its effects. Unless data is [payload.TestWrite], its
// reply must look like those of earlier test writes.
func (t *Preflight) write(ctx context.Context, r *plan.HTTPRequest, node string, data history.Data) ([]*effect, error) {
	defer func() { t.writes++ }()
	req := t.nextEffects(r, payload.HTTPReply{})[0].request(t.Load)
	req.Data = data

	rep := t.send(ctx, "", node, req)
	reply, ok := payload.Acknowledgement(&history.Op{Outcome: rep.Outcome, Data: history.Payload("", "", rep.Data)})
	if !ok {
		return nil, cmp.Or(rep.Err, fmt.Errorf("HTTP %d acknowledges no write", reply.Status))
	}
	t.lastReply = reply.Quote
	return t.nextEffects(r, reply), nil
}

// find reads an effect back. It returns an error unless a serving node has it.
func (t *Preflight) find(ctx context.Context, e *effect) error {
	if name := e.missingField(); name != "" {
		return errors.New("the request's reply has no JSON field " + name)
	}

	problem := errors.New("no node answered")
	for _, node := range servingNodes(t.ClusterOf(e.verify.Server())) {
		rep := t.readFrom(ctx, node, e)
		switch seen, ok := decodeEffect(rep); {
		case !ok:
			problem = cmp.Or(rep.Err, problem)
		case seen.Count == 0:
			problem = fmt.Errorf("%s %s: %s", e.verify.Method(), seen.Path, seen.Seen)
		default:
			return nil
		}
	}
	return problem
}

func (t *Preflight) readFrom(ctx context.Context, node string, e *effect) history.Reply {
	e.query.Preflight = t.isRunning
	e.query.BypassCache = t.facts[e.verifyID()].bypassesCache
	return t.send(ctx, e.verify.Server(), node, e.request(t.Load))
}

// send sends one request on a connection of its own. The node "" leaves the choice to the server's routing.
func (t *Preflight) send(ctx context.Context, server, node string, req history.Request) history.Reply {
	to := t.ClusterOf(server)
	to.Routing = cmp.Or(node, to.Routing)
	c, err := t.Dialer.Dial(ctx, to)
	if err != nil {
		return history.Reply{Outcome: history.Fail, Err: err}
	}
	defer c.Close()

	once, cancel := context.WithTimeout(ctx, max(minFinalTimeout, t.Load.Timeout))
	defer cancel()
	rep := c.Do(once, req)
	if t.Show != nil && ctx.Err() == nil {
		t.Show(req, rep)
	}
	return rep
}
