// A small store on the unmodified hashicorp/raft, with the library's default settings and its TCP transport. The
// scenarios in this directory reproduce two of the library's bugs with it.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

var (
	id       = flag.String("id", "", "this node's name")
	ip       = flag.String("ip", "", "this node's address")
	peers    = flag.String("peers", "", "all nodes, as NAME=IP:7001,…")
	dir      = flag.String("dir", "", "the data directory; without one, the log and the snapshots are in memory")
	inFlight = flag.Int("in-flight", raft.DefaultMaxRPCsInFlight, "requests in flight to a follower; 1 for no pipeline")
)

func main() {
	flag.Parse()
	s := &store{values: map[string]string{}}
	s.raft = startRaft(s)

	http.HandleFunc("/kv/{key}", s.serveKey)
	http.HandleFunc("POST /compact", s.serveCompact)
	http.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"state": %q, "applied_index": %d}`, s.raft.State(), s.raft.AppliedIndex())
	})
	http.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "snapshots_restored_total", s.restores.Load())
	})
	log.Fatal(http.ListenAndServe(*ip+":7000", nil))
}

func startRaft(fsm raft.FSM) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(*id)
	config.LogLevel = "INFO"
	transport := must(raft.NewTCPTransportWithConfig(*ip+":7001", nil,
		&raft.NetworkTransportConfig{MaxPool: 3, Timeout: 10 * time.Second, MaxRPCsInFlight: *inFlight}))
	entries, votes, snapshots := openStorage()
	r := must(raft.NewRaft(config, fsm, entries, votes, snapshots, transport))

	var members raft.Configuration
	for _, peer := range strings.Split(*peers, ",") {
		name, addr, _ := strings.Cut(peer, "=")
		member := raft.Server{ID: raft.ServerID(name), Address: raft.ServerAddress(addr)}
		members.Servers = append(members.Servers, member)
	}
	if err := r.BootstrapCluster(members).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		log.Fatal(err)
	}
	return r
}

func openStorage() (raft.LogStore, raft.StableStore, raft.SnapshotStore) {
	if *dir == "" {
		memory := raft.NewInmemStore()
		return memory, memory, raft.NewInmemSnapshotStore()
	}
	disk := must(wal.Open(*dir))
	return &timeoutLog{WAL: disk}, disk, must(raft.NewFileSnapshotStore(*dir, 2, os.Stderr))
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

// A timeoutLog fails an append that takes too long, so that a hung disk does not block Raft.
type timeoutLog struct {
	*wal.WAL
	appending sync.Mutex
}

func (l *timeoutLog) StoreLogs(entries []*raft.Log) error {
	if !l.appending.TryLock() {
		return errors.New("an earlier append still runs")
	}
	done := make(chan error, 1)
	go func() {
		err := l.overwrite(entries)
		l.appending.Unlock()
		done <- err
	}()

	select {
	case err := <-done:
		return err
	case <-time.After(500 * time.Millisecond):
		return errors.New("append timed out")
	}
}

// overwrite appends entries. It first deletes what an append has stored in their place after it timed out.
func (l *timeoutLog) overwrite(entries []*raft.Log) error {
	last, err := l.LastIndex()
	if err == nil && last >= entries[0].Index {
		err = l.DeleteRange(entries[0].Index, last)
	}
	if err != nil {
		return err
	}
	return l.WAL.StoreLogs(entries)
}

// A store is the state machine and its HTTP API. Reads go through the log too, so only Raft's goroutine uses values.
type store struct {
	raft     *raft.Raft
	values   map[string]string
	restores atomic.Int64
}

type command struct{ Method, Key, Value string }

func (s *store) serveKey(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	applied := s.raft.Apply(must(json.Marshal(command{r.Method, r.PathValue("key"), string(body)})), time.Second)
	if err := applied.Error(); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}

	if applied.Response() == "" {
		w.WriteHeader(http.StatusNotFound)
	}
	fmt.Fprint(w, applied.Response())
}

// serveCompact takes a snapshot, and keeps only the last of the entries that it covers.
func (s *store) serveCompact(w http.ResponseWriter, _ *http.Request) {
	config := s.raft.ReloadableConfig()
	config.TrailingLogs = 1
	if err := errors.Join(s.raft.ReloadConfig(config), s.raft.Snapshot().Error()); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (s *store) Apply(entry *raft.Log) any {
	var c command
	if err := json.Unmarshal(entry.Data, &c); err != nil {
		log.Fatal(err)
	}
	if c.Method == http.MethodPut {
		s.values[c.Key] = c.Value
	}
	return s.values[c.Key]
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) {
	data, err := json.Marshal(s.values)
	return snapshot(data), err
}

func (s *store) Restore(from io.ReadCloser) error {
	s.restores.Add(1)
	clear(s.values)
	return json.NewDecoder(from).Decode(&s.values)
}

type snapshot []byte

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (snapshot) Release() {}
