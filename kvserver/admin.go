package kvserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/pprof"
	"time"

	"brownout/kvserver/internal/transport"
)

// redisVersion is the Redis version reported to clients, some of which choose their features by it.
const redisVersion = "7.0.0"

// serveAdmin serves the admin endpoint, HTTP and JSON, until ctx ends.
//
//	GET  /status          returns a Status
//	GET  /metrics         returns Metrics
//	GET  /ask             polls status and metrics over one connection, for less CPU time; see Asker
//	GET  /statehash       returns a StateHash
//	POST /kick            {"shard":0}: starts an election at once
//	POST /transfer        {"shard":0,"to":"n2"}: transfers leadership; like /stepdown if "to" is absent
//	POST /stepdown        {"shard":0}: transfers leadership to the first follower that has the whole log
//	POST /snapshot        takes a snapshot of all shards
//	POST /compact         takes a snapshot of all shards and deletes the log entries that it covers
//	POST /defragment      rewrites the file of log "bolt"
//	GET  /storage         returns a Storage
//	POST /members/add     MemberRequest, sent to the shard's leader
//	POST /members/remove  MemberRequest, sent to the shard's leader
//	POST /fault/gcpause   {"length_ns":n}: stops the world for n ns; returns {"pause_ns":m}
//	GET  /clock           returns Clocks
//	POST /fault/clock     ClockRequest: skews the wall clock; {} restores it
//	POST /fault/gcstorm   StormRequest: keeps the garbage collector busy; a heap size of 0 ends the fault
//	POST /fault/lock      LockRequest: extends lock hold times or adds convoys; {} ends the fault
//	POST /fault/codec     CodecRequest: changes how entries are encoded; {} restores the configured encoding
//	POST /profile         ProfileRequest: sets the sampling rates of the contention profiles
//	GET  /settings        returns the active Config
//	POST /codec           {"codec":"binary"}: sets the codec of future entries
//	GET  /collector       returns a Collector
//	POST /collector       Collector: sets GOGC and GOMEMLIMIT; 0 leaves a setting unchanged
//	     /debug/pprof/
//
// A POST without a body applies to shard 0.
//
// Errors are {"error":"..."} with status 400 (bad request), 409 (not possible in the current state), 501 (not supported
// on this system) or 504 (timeout). The parameter ?timeout= limits a call; the default is 10s and the maximum 5m.
func (s *server) serveAdmin(ctx context.Context) error {
	srv := &http.Server{Handler: s.newAdminMux(ctx), ReadHeaderTimeout: 5 * time.Second}
	stop := context.AfterFunc(ctx, func() { srv.Close() })
	defer stop()
	if err := srv.Serve(transport.RetryListener{Listener: s.adminListener, Ctx: ctx}); ctx.Err() == nil {
		return fmt.Errorf("serve admin: %w", err)
	}
	return nil
}

// An adminAction handles one admin request and returns the value to send as JSON; in is the request's body.
type adminAction func(ctx context.Context, in json.RawMessage) (any, error)

func (s *server) newAdminMux(ctx context.Context) *http.ServeMux {
	mux := http.NewServeMux()
	for pattern, do := range map[string]adminAction{
		"GET /status":          func(context.Context, json.RawMessage) (any, error) { return s.status(), nil },
		"GET /metrics":         func(context.Context, json.RawMessage) (any, error) { return s.metrics(), nil },
		"GET /statehash":       s.handleStateHash,
		"POST /kick":           s.handleKick,
		"POST /transfer":       s.handleTransfer,
		"POST /stepdown":       s.handleStepDown,
		"POST /snapshot":       s.actionForAllShards((*group).takeSnapshot),
		"POST /compact":        s.actionForAllShards((*group).compact),
		"POST /defragment":     s.actionForAllShards((*group).defragment),
		"GET /storage":         s.handleStorage,
		"POST /members/add":    s.memberChangeAction((*group).addMember),
		"POST /members/remove": s.memberChangeAction((*group).removeMember),
		"POST /fault/gcpause":  s.handleGCPause,
		"GET /clock":           s.clock.handleClockReadings,
		"POST /fault/clock":    s.clock.handleClockFault,
		"POST /fault/gcstorm":  s.gcStorm.handleFaultRequest,
		"POST /fault/lock":     s.handleLockFault,
		"POST /fault/codec":    s.handleCodecFault,
		"POST /profile":        s.handleSetProfileRates,
		"GET /settings":        s.handleSettings,
		"POST /codec":          s.handleSetCodec,
		"GET /collector":       handleGetGCSettings,
		"POST /collector":      s.handleSetGCSettings,
	} {
		mux.Handle(pattern, newAdminHandler(ctx, do))
	}
	mux.HandleFunc("GET /ask", s.newAskHandler(ctx))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// okReply is the response to an admin request that succeeded and has nothing else to return.
var okReply = struct {
	OK bool `json:"ok"`
}{true}

// errBadRequest marks an invalid admin request, which gets status 400.
var errBadRequest = errors.New("bad request")

// newAdminHandler adapts do to HTTP. The action's context ends at the request's timeout or when serverCtx ends.
func newAdminHandler(serverCtx context.Context, do adminAction) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), adminRequestTimeout(r))
		defer cancel()
		defer context.AfterFunc(serverCtx, cancel)()
		var in json.RawMessage
		if r.ContentLength != 0 {
			if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<16)).Decode(&in); err != nil {
				writeAdminReply(w, nil, fmt.Errorf("%w: %v", errBadRequest, err))
				return
			}
		}
		out, err := do(ctx, in)
		writeAdminReply(w, out, err)
	})
}

// adminRequestTimeout returns the request's timeout parameter, capped at 5 minutes, or 10 seconds if there is none.
func adminRequestTimeout(r *http.Request) time.Duration {
	if d, err := time.ParseDuration(r.URL.Query().Get("timeout")); err == nil && d > 0 {
		return min(d, 5*time.Minute)
	}
	return 10 * time.Second
}

// writeAdminReply sends out as JSON. If err is not nil, it sends the error instead, with the matching HTTP status.
func writeAdminReply(w http.ResponseWriter, out any, err error) {
	w.Header().Set("Content-Type", "application/json")
	switch {
	case err == nil:
	case errors.Is(err, errBadRequest):
		w.WriteHeader(http.StatusBadRequest)
	case errors.Is(err, errors.ErrUnsupported):
		w.WriteHeader(http.StatusNotImplemented)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		w.WriteHeader(http.StatusGatewayTimeout)
	default:
		w.WriteHeader(http.StatusConflict)
	}
	if err != nil {
		out = map[string]string{"error": err.Error()}
	}
	json.NewEncoder(w).Encode(out) // a write error means that the caller has disconnected
}

// A shardRequest is the body of an admin request about one shard. To names the next leader in a transfer.
type shardRequest struct {
	Shard int    `json:"shard"`
	To    string `json:"to"`
}

// parseShardRequest parses the body of a request about one shard and returns that shard's group. A request without a
// body applies to shard 0.
func (s *server) parseShardRequest(in json.RawMessage) (*group, shardRequest, error) {
	var req shardRequest
	if in != nil {
		if err := json.Unmarshal(in, &req); err != nil {
			return nil, req, fmt.Errorf("%w: %v", errBadRequest, err)
		}
	}
	if req.Shard < 0 || req.Shard >= len(s.groups) {
		return nil, req, fmt.Errorf("%w: shard %d is not in 0..%d", errBadRequest, req.Shard, len(s.groups)-1)
	}
	return s.groups[req.Shard], req, nil
}

// handleKick handles POST /kick, which makes this node start an election in the requested shard.
func (s *server) handleKick(_ context.Context, in json.RawMessage) (any, error) {
	g, _, err := s.parseShardRequest(in)
	if err != nil {
		return nil, err
	}
	return okReply, g.startElection()
}

func (s *server) handleStepDown(ctx context.Context, in json.RawMessage) (any, error) {
	g, _, err := s.parseShardRequest(in)
	if err != nil {
		return nil, err
	}
	return okReply, g.transferTo(ctx, withoutPeer(g.voters(), s.cfg.ID))
}

func (s *server) handleTransfer(ctx context.Context, in json.RawMessage) (any, error) {
	g, req, err := s.parseShardRequest(in)
	switch {
	case err != nil:
		return nil, err
	case req.To == "":
		return s.handleStepDown(ctx, in)
	case req.To == s.cfg.ID:
		return nil, errors.New("cannot transfer leadership to itself")
	}
	for _, p := range g.voters() {
		if p.ID == req.To {
			return okReply, g.transferTo(ctx, []Peer{p})
		}
	}
	return nil, fmt.Errorf("%w: unknown peer %q", errBadRequest, req.To)
}

const maxGCPause = time.Minute

func (s *server) handleGCPause(_ context.Context, in json.RawMessage) (any, error) {
	var req struct {
		LengthNS int64 `json:"length_ns"`
	}
	if err := json.Unmarshal(in, &req); err != nil {
		return nil, fmt.Errorf("%w: %v", errBadRequest, err)
	}
	if req.LengthNS <= 0 || req.LengthNS > int64(maxGCPause) {
		return nil, fmt.Errorf("%w: length_ns must be in 1..%d", errBadRequest, int64(maxGCPause))
	}
	pause, err := causeGCPause(time.Duration(req.LengthNS))
	return struct {
		PauseNS int64 `json:"pause_ns"`
	}{pause.Nanoseconds()}, err
}
