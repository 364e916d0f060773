package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"unicode/utf8"

	"github.com/hashicorp/raft"
)

const (
	maxValueBytes   = 1 << 20
	forwardedHeader = "Raftkv-Forwarded"
)

// An api serves a node's HTTP requests. The status 503 means that a write had no effect and can be sent again. After
// any other server error, the write may still be committed.
type api struct {
	raft       *raft.Raft
	store      *store
	staleReads bool // answer reads from this node's copy, however old it is
}

func (a *api) routes() http.Handler {
	get := a.onLeader(a.getLatest)
	if a.staleReads {
		get = a.getLocal
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /kv/{key}", get)
	mux.HandleFunc("PUT /kv/{key}", a.onLeader(a.put))
	mux.HandleFunc("POST /join", a.onLeader(a.join))
	mux.HandleFunc("GET /status", a.status)
	return mux
}

// onLeader returns a handler that calls handle on the leader. Any other node forwards the request to the leader.
func (a *api) onLeader(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if a.raft.State() == raft.Leader {
			handle(w, r)
			return
		}

		// Forward only once, because two nodes can each take the other for the leader.
		_, leader := a.raft.LeaderWithID()
		if leader == "" || r.Header.Get(forwardedHeader) != "" {
			replyError(w, raft.ErrNotLeader)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		proxy := httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(&url.URL{Scheme: "http", Host: string(leader)})
			p.Out.Header.Set(forwardedHeader, "true")
		}}
		proxy.ServeHTTP(w, r.WithContext(ctx))
	}
}

// getLatest serves a linearizable read. Being in the state Leader is not enough for that: the node may have been
// replaced without knowing, or may not have applied its predecessor's writes yet. A barrier rules out both, at the cost
// of one log entry.
func (a *api) getLatest(w http.ResponseWriter, r *http.Request) {
	if err := a.raft.Barrier(timeout).Error(); err != nil {
		replyError(w, err)
		return
	}
	a.getLocal(w, r)
}

func (a *api) getLocal(w http.ResponseWriter, r *http.Request) {
	value, found := a.store.get(r.PathValue("key"))
	if !found {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Write(value)
}

// put replies once a majority has the write on disk, and this node has applied it.
func (a *api) put(w http.ResponseWriter, r *http.Request) {
	key := r.PathValue("key")
	if !utf8.ValidString(key) { // JSON would change it
		http.Error(w, "the key is not UTF-8", http.StatusBadRequest)
		return
	}
	value, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxValueBytes))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	entry, err := json.Marshal(command{Key: key, Value: value})
	if err == nil {
		err = a.raft.Apply(entry, timeout).Error()
	}
	if err != nil {
		replyError(w, err)
	}
}

func (a *api) join(w http.ResponseWriter, r *http.Request) {
	id := raft.ServerID(r.FormValue("id"))
	address := raft.ServerAddress(r.FormValue("address"))
	if err := a.raft.AddVoter(id, address, 0, timeout).Error(); err != nil {
		replyError(w, err)
	}
}

// status reports the node's role and position. The position comes from the store, because Raft's AppliedIndex also
// counts entries that still wait for the store.
func (a *api) status(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(map[string]any{
		"state":         a.raft.State().String(),
		"applied_index": a.store.appliedIndex(),
	})
}

func replyError(w http.ResponseWriter, err error) {
	// ErrLeadershipLost must not become 503: the entry is in the log, and the next leader may commit it.
	status := http.StatusInternalServerError
	if errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrEnqueueTimeout) {
		status = http.StatusServiceUnavailable
	}
	http.Error(w, err.Error(), status)
}
