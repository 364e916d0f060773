package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
)

// requestHeader holds the ID of a request that a node has forwarded.
const requestHeader = "Request-Id"

// errRefused is the error of a write that had no effect. It becomes the status 503.
var errRefused = errors.New("refused")

// An api serves a node's HTTP requests.
type api struct {
	node replica
	data *store
}

func (a api) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /kv/{key}", a.serveOrForward(a.get))
	mux.HandleFunc("PUT /kv/{key}", a.serveOrForward(a.put))
	mux.HandleFunc("POST /members/{name}", a.serveOrForward(a.addMember))
	mux.HandleFunc("GET /status", a.status)
	if node, isOperated := a.node.(*hashicorpReplica); isOperated {
		node.addOperatorRoutes(mux)
	}
	return mux
}

type reply struct {
	status int
	body   []byte
}

// A handler serves a request on this node. An error becomes the status 500 or 503.
type handler func(r *http.Request, id string, body []byte) (reply, error)

func (a api) serveOrForward(serve handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		var answer reply
		forwardedID := r.Header.Get(requestHeader)
		id := cmp.Or(forwardedID, rand.Text()[:12])
		if leader := a.node.forwardsTo(); leader != "" && forwardedID == "" {
			answer, err = send(ctx, r.Method, leader, r.URL.Path, id, body)
		} else {
			answer, err = serve(r.WithContext(ctx), id, body)
		}

		switch {
		case errors.Is(err, errRefused):
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			w.WriteHeader(answer.status)
			w.Write(answer.body)
		}
	}
}

func (a api) get(r *http.Request, _ string, _ []byte) (reply, error) {
	began := hostTime()
	if err := a.node.awaitLatest(r.Context()); err != nil {
		return reply{}, err
	}

	c, found := a.data.get(r.PathValue("key"))
	recordRead(r.PathValue("key"), c, began)
	if !found {
		return reply{status: http.StatusNotFound}, nil
	}
	return reply{http.StatusOK, c.Value}, nil
}

func (a api) put(r *http.Request, id string, value []byte) (reply, error) {
	c := command{Request: id, Key: r.PathValue("key"), Value: value}
	err := a.node.write(r.Context(), c)
	if err == nil {
		recordAcknowledged(c)
	} else if errors.Is(err, errRefused) {
		recordRefused(c)
	}
	return reply{status: http.StatusOK}, err
}

func (a api) addMember(r *http.Request, _ string, _ []byte) (reply, error) {
	return reply{status: http.StatusOK}, a.node.addMember(r.Context(), r.PathValue("name"))
}

func (a api) status(w http.ResponseWriter, _ *http.Request) {
	role := "Follower"
	if a.node.isLeader() {
		role = "Leader"
	}
	index, hash := a.data.position()
	json.NewEncoder(w).Encode(map[string]any{"state": role, "applied_index": index, "hash": hash})
}

// send sends a request to another node.
func send(ctx context.Context, method, node, path, id string, body []byte) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+node+httpPort+path, bytes.NewReader(body))
	if err != nil {
		return reply{}, err
	}
	req.Header.Set(requestHeader, id)

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return reply{}, err
	}
	defer resp.Body.Close()

	body, err = io.ReadAll(resp.Body)
	return reply{resp.StatusCode, body}, err
}
