package workload

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// An actorGroup tracks the goroutines that run a load's [catalog.Actor]s, which are long-lived background clients such
// as watchers and consumers. Its methods do nothing on a nil pointer.
type actorGroup struct {
	stage   atomic.Int64
	opCount atomic.Int64
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// dialActors creates a client for each actor of the workload.
func (p *pool) dialActors(ctx context.Context, d Dialer) error {
	if p.workload.Actors == nil {
		return nil
	}
	var clients []Client
	for _, actor := range p.workload.Actors(p.spec.Load, p.spec.Seed) {
		c, err := d.Dial(ctx, p.spec.cluster(p.spec.Load.Endpoints))
		if err != nil {
			return err
		}
		clients = append(clients, c)
		p.sessions = append(p.sessions,
			&session{actor: actor, client: c, log: p.rec.Log(), clientNumber: p.newClientNumber()})
	}
	return warmUp(ctx, clients)
}

// startActors runs the actors from the start of the load until they are drained or stopped.
func (p *pool) startActors() {
	if p.actors != nil || p.sessions == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.actors = &actorGroup{cancel: cancel}
	for _, s := range p.sessions {
		// Each session gets a pool with a copy of the spec, because later calls from the supervisor replace p.spec.
		s.actors = p.actors
		s.ledger = &p.ledger
		s.pool = &pool{spec: p.spec, clock: p.clock, dialer: p.dialer}
		s.newClientNumber = p.newClientNumber
		p.actors.running.Go(func() {
			if sleepUntil(ctx, s.pool.clock.Time(s.pool.spec.Start)) == nil {
				s.actor(ctx, s)
			}
		})
	}
}

func (a *actorGroup) setStage(stage catalog.Stage) {
	if a != nil {
		a.stage.Store(int64(stage))
	}
}

// Time limits of the drain. The drain is the last stage of a run, in which the actors (background clients such as
// watchers and consumers) read the data that they have not received yet.
const (
	// longDrainTimeout is the normal limit. It lets the actors wait for a lagging store, and then long enough to prove
	// that deliveries have stalled. An actor that makes no more progress returns earlier by itself.
	longDrainTimeout = 3 * payload.StallTimeout
	// shortDrainTimeout applies if the store has not recovered, or has rejected the marker (the last write, which the
	// actors wait for). Waiting longer could not prove a stall in those cases.
	shortDrainTimeout = 5 * time.Second
	markerTimeout     = 10 * time.Second
	markerRetryPause  = 100 * time.Millisecond
)

// extraDrainTime returns the extra time to allow after the final reads, so that the actors can read their remaining
// data. It is 0 for a workload without actors.
func extraDrainTime(l plan.Load) time.Duration {
	if w, _ := catalog.ByName(l.Kind); w.Actors == nil {
		return 0
	}
	return markerTimeout + longDrainTimeout
}

// drain sends the workload's marker write, and waits until the actors have read up to it. timeout is the timeout of the
// final reads. A timeout of at most shortDrainTimeout means that the store has not recovered, and is not extended.
func (p *pool) drain(ctx context.Context, d Dialer, timeout time.Duration) {
	switch {
	case p.actors == nil || len(p.sessions) == 0:
		return
	case p.workload.MarkerWrite != nil && !p.writeMarker(ctx, d, min(timeout, markerTimeout)):
		timeout = min(timeout, shortDrainTimeout)
	case timeout > shortDrainTimeout:
		timeout = longDrainTimeout
	}
	p.actors.drain(ctx, timeout)
}

// writeMarker sends the marker write that the actors wait for, and reports whether the store acknowledged it. It uses a
// new client, since the actors' clients are pinned to nodes.
func (p *pool) writeMarker(ctx context.Context, d Dialer, timeout time.Duration) bool {
	pass := keyPass{phase: history.Final, keys: 1, clients: 1, idleTimeout: timeout}
	missed, err := pass.run(ctx, p, d, func(ctx context.Context, c *passClient, _ int) bool {
		for try := 0; ; try++ {
			s := &session{client: c.Client, clientNumber: c.clientNumber, pool: p, actors: p.actors}
			op, _ := s.Send(ctx, p.workload.MarkerWrite(p.spec.Load, try), max(2*minFinalTimeout, p.spec.Load.Timeout))
			op.Phase = history.Final
			c.record(&op)
			if op.Outcome == history.OK || !s.Sleep(ctx, markerRetryPause) {
				return op.Outcome == history.OK
			}
		}
	})
	return err == nil && len(missed) == 0
}

// drain waits for the actors to finish, and cancels those that are still running after timeout.
func (a *actorGroup) drain(ctx context.Context, timeout time.Duration) {
	if a == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer context.AfterFunc(ctx, a.cancel)()
	a.setStage(catalog.Draining)
	a.running.Wait()
}

func (a *actorGroup) stop() {
	if a != nil {
		a.cancel()
		a.running.Wait()
	}
}

// A session gives one actor its own client and its own log in the history. It implements [catalog.Session].
type session struct {
	actor  catalog.Actor
	client Client
	log    *history.Log
	// clientNumber identifies the client in the history. An actor keeps its number after an operation with an unknown
	// outcome, whereas the load's other clients get a new number.
	clientNumber int
	pool         *pool
	actors       *actorGroup
	ledger       *catalog.QueueLedger

	newClientNumber func() int
}

func (s *session) Do(ctx context.Context, req history.Request, timeout time.Duration) (history.Op, history.Reply) {
	op, rep := s.Send(ctx, req, timeout)
	s.Record(&op)
	return op, rep
}

func (s *session) Send(ctx context.Context, req history.Request, timeout time.Duration) (history.Op, history.Reply) {
	op := history.Op{
		ID: history.BackgroundIDBase + s.actors.opCount.Add(1), Client: s.clientNumber, Key: req.Key, Kind: req.Kind,
		Phase: history.Background, Data: history.Payload(req.Kind, req.Data, ""),
	}
	padding := s.pool.spec.padding()
	if req.Value != "" {
		op.Value, req.Value = new(req.Value), padding.PadForKind(req.Kind, req.Value)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	op.Call = int64(s.Now())
	rep := s.client.Do(ctx, req)
	op.Due = op.Call
	op.Return = int64(s.Now())
	s.pool.applyReply(&op, req, &rep, new(string))
	rep.Outcome = op.Outcome
	rep.Found = op.Result
	if rep.Outcome != history.OK && rep.Err == nil {
		rep.Err = fmt.Errorf("%s: %s", req.Kind, op.Error)
	}
	return op, rep
}

func (s *session) Record(op *history.Op) { s.log.Add(op) }

func (s *session) Ledger() *catalog.QueueLedger { return s.ledger }

func (s *session) Pin(node string) {
	if p, ok := s.client.(Pinner); ok {
		p.Pin(node)
	}
}

func (s *session) Reconnect(ctx context.Context) error {
	c, err := s.pool.dialer.Dial(ctx, s.pool.spec.cluster(s.pool.spec.Load.Endpoints))
	if err != nil {
		return err
	}
	_ = s.client.Close() // the old client is discarded even if Close fails
	s.client = c
	s.clientNumber = s.newClientNumber()
	_ = warmUp(ctx, []Client{c}) // if the client is not ready, its operations fail with the reason
	return nil
}

func (s *session) Nodes() (names []string) {
	var members []Node
	if nodes := s.pool.spec.nodes; nodes != nil {
		members = nodes()
	}
	for _, e := range s.pool.spec.Endpoints {
		if len(members) == 0 || slices.ContainsFunc(members, func(n Node) bool { return n.Name == e.Node }) {
			names = append(names, e.Node)
		}
	}
	return names
}

func (s *session) Stage() catalog.Stage { return catalog.Stage(s.actors.stage.Load()) }
func (s *session) Now() time.Duration   { return s.pool.clock.Now() }

func (s *session) Sleep(ctx context.Context, d time.Duration) bool {
	return sleepUntil(ctx, time.Now().Add(d)) == nil
}
