package main

import (
	"encoding/json"
	"hash/crc32"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// A forwarder is a follower or a proxy. Unless a switch changes its behaviour, it passes each request on to a store and
// holds no data.
type forwarder struct {
	*switchSet
	shards      []string // addresses of the upstream stores, among which keys are divided by hash
	restarted   bool
	readLocally func(key string) reply // answers the gets of a follower that has its own copy; may be nil
	entries     sync.Map               // maps each key to its *cacheEntry
}

// A cacheEntry is a forwarder's cached state for one key.
type cacheEntry struct {
	sync.Mutex             // held during a request for the key, if the forwarder caches
	value           *reply // the cached reply to a get; nil until a put has succeeded
	hasPendingWrite bool   // a write of unknown outcome may still take effect
}

func runForwarder(address, dir string, shards []string, sw *switchSet, readLocally func(string) reply) error {
	marker := filepath.Join(dir, "started")
	_, err := os.Stat(marker)
	f := &forwarder{switchSet: sw, shards: shards, restarted: err == nil, readLocally: readLocally}
	if err := os.WriteFile(marker, nil, 0o644); err != nil {
		return err
	}
	if f.isOn("heartbeats") {
		go sendHeartbeats(shards[0])
	}
	return listen(address, f.serveConnection)
}

// sendHeartbeats keeps a follower in contact with its store while no client uses the follower. A heartbeat is an empty
// line, which the store skips.
func sendHeartbeats(store string) {
	const interval = 200 * time.Millisecond

	for range time.Tick(interval) {
		if conn, err := net.DialTimeout("tcp", store, interval); err == nil {
			_, _ = conn.Write([]byte("\n"))
			conn.Close()
		}
	}
}

func (f *forwarder) serveConnection(conn net.Conn) {
	defer conn.Close()
	upstreams := make([]client, len(f.shards))
	for i := range upstreams {
		defer upstreams[i].close()
	}
	requests := json.NewDecoder(conn)
	replies := json.NewEncoder(conn)
	for {
		var req request
		if requests.Decode(&req) != nil {
			return
		}
		shard := int(crc32.ChecksumIEEE([]byte(req.Key))) % len(f.shards)
		req.Addr = f.shards[shard]
		if replies.Encode(f.handleRequest(&upstreams[shard], req)) != nil {
			return
		}
	}
}

func (f *forwarder) handleRequest(upstream *client, req request) reply {
	switch {
	case req.Op == "get" && f.restarted && f.isOn("empty-after-restart"), req.Op == "get" && f.isOn("empty-follower"):
		return successReply(nil)
	case req.Op == "get" && f.readLocally != nil && f.isOn("local-reads"):
		return f.readLocally(req.Key)
	case (req.Op == "get" || req.Op == "put") && f.isOn("caches"):
		return f.handleWithCache(upstream, req)
	}
	return upstream.call(req)
}

// handleWithCache serves a request through a write-through cache. The cache is correct as long as all writes pass
// through it and the store loses none.
func (f *forwarder) handleWithCache(upstream *client, req request) reply {
	stored, _ := f.entries.LoadOrStore(req.Key, new(cacheEntry))
	e := stored.(*cacheEntry)
	e.Lock()
	defer e.Unlock()
	if req.Op == "get" && e.value != nil && !e.hasPendingWrite {
		return *e.value
	}
	r := upstream.call(req)
	switch {
	case req.Op == "put" && r.Outcome == "ok":
		e.value = &reply{Outcome: "ok", Result: &req.Value}
	case req.Op == "put" && r.Outcome == "unknown":
		e.hasPendingWrite = true
	}
	return r
}
