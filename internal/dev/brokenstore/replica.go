package main

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	replicationPort = "7001"
	fetchInterval   = 20 * time.Millisecond
	fetchTimeout    = 300 * time.Millisecond
	// trailingEntries is how far a follower may be behind before it needs a snapshot.
	trailingEntries = 50
	applyDelay      = 2 * time.Second // with the switch "delayed"
)

// serveReplica runs one node of a replicated store. The leader serves the data. Followers forward their clients to it,
// and copy its log, so no client of the load notices a broken one. Only the node n1 obeys the switches.
func serveReplica(address, dir, leader string, sw *switchSet) error {
	if name, _ := os.Hostname(); name != "n1" {
		sw = newSwitchSet(nil)
	}
	serveRole(sw, address == leader)
	go func() { log.Fatal(http.ListenAndServe(":"+replicationPort, nil)) }()

	if address != leader {
		host, _, _ := net.SplitHostPort(leader)
		f := &follower{switchSet: sw, logURL: "http://" + net.JoinHostPort(host, replicationPort) + "/log"}
		serveStatus(sw, func() (int64, uint32) { return f.applied.Load(), f.hash.Load() })
		go f.follow()
		return runForwarder(address, dir, []string{leader}, sw, f.read)
	}

	s, err := openStore(dir, sw)
	if err != nil {
		return err
	}
	serveStatus(sw, func() (int64, uint32) {
		changes := s.changesFrom(0)
		return int64(len(changes)), hashOf(changes)
	})
	http.HandleFunc("/log", func(w http.ResponseWriter, r *http.Request) {
		from, _ := strconv.Atoi(r.FormValue("from"))
		_ = json.NewEncoder(w).Encode(s.changesFrom(from)) // The follower asks again.
	})
	return listen(address, s.serveConnection)
}

// serveRole reports a role without a term. A leader with a switch is troubled for one second out of three.
func serveRole(sw *switchSet, isLeader bool) {
	startedAt := time.Now()
	http.HandleFunc("/role", func(w http.ResponseWriter, _ *http.Request) {
		isTroubled := time.Since(startedAt)%(3*time.Second) > 2*time.Second
		switch {
		case !isLeader, isTroubled && sw.isOn("steps-down"):
			fmt.Fprint(w, "StateFollower")
		case isTroubled && sw.isOn("sheds-probes"):
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, "StateLeader")
		}
	})
}

func serveStatus(sw *switchSet, position func() (applied int64, hash uint32)) {
	http.HandleFunc("/status", func(w http.ResponseWriter, _ *http.Request) {
		if sw.isOn("hides-position") {
			fmt.Fprint(w, `{"applied": null}`)
			return
		}
		applied, hash := position()
		fmt.Fprintf(w, `{"applied": %d, "hash": %d, "version": 3}`, applied, hash)
	})
	http.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		applied, _ := position()
		fmt.Fprintf(w, "applied{log=\"data\"} %d\n", applied)
	})
}

// hashOf returns a sum, so that a follower can add the hash of each batch to its own.
func hashOf(entries []record) (sum uint32) {
	for _, r := range entries {
		sum += crc32.ChecksumIEEE([]byte(r.Key + r.Value))
	}
	return sum
}

func (s *store) changesFrom(index int) []record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes[min(index, len(s.changes)):]
}

// A follower fetches the leader's log, and counts the entries that it has applied.
type follower struct {
	*switchSet
	logURL            string
	applied           atomic.Int64
	hash              atomic.Uint32 // of the stored entries
	latest            sync.Map      // maps each key to its last record
	hasLoadedSnapshot atomic.Bool
}

func (f *follower) read(key string) reply {
	if f.hasLoadedSnapshot.Load() && f.isOn("stops-serving") {
		return failureReply("loading")
	}

	stored, _ := f.latest.Load(key)
	if r, _ := stored.(record); r.Op == "put" {
		return reply{Outcome: "ok", Result: &r.Value}
	}
	return successReply(nil)
}

// store copies the data of entries, independently of the position.
func (f *follower) store(entries []record) {
	isSnapshot := len(entries) > trailingEntries
	if isSnapshot {
		f.hasLoadedSnapshot.Store(true)
	}
	if isSnapshot && f.isOn("skips-snapshot") {
		return
	}

	if len(entries) > 0 && f.isOn("stores-late") {
		time.Sleep(applyDelay)
	}
	for _, r := range entries {
		f.latest.Store(r.Key, r)
	}
	f.hash.Add(hashOf(entries))
}

func (f *follower) follow() {
	if f.isOn("never-joins") {
		return
	}

	var received int64
	for range time.Tick(fetchInterval) {
		entries, err := f.fetch(received)
		if err != nil {
			continue
		}

		count := int64(len(entries))
		needsSnapshot := count > trailingEntries
		switch {
		case needsSnapshot && f.isOn("freezes"):
			return
		case needsSnapshot && f.isOn("snapshot-loop"):
			f.reinstallForever(received + trailingEntries)
		case needsSnapshot && f.isOn("slow-catch-up"):
			time.Sleep(time.Second)
			count = trailingEntries / 5
		}
		received += count
		f.apply(count)
		f.store(entries[:count])
	}
}

// fetch returns the entries that the leader sends from an index on.
func (f *follower) fetch(from int64) ([]record, error) {
	client := http.Client{Timeout: fetchTimeout}
	response, err := client.Get(fmt.Sprint(f.logURL, "?from=", from))
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	var entries []record
	err = json.NewDecoder(response.Body).Decode(&entries)
	return entries, err
}

func (f *follower) apply(count int64) {
	switch {
	case f.isOn("arbiter"):
		return
	case f.isOn("delayed"):
		time.AfterFunc(applyDelay, func() { f.applied.Add(count) })
	default:
		f.applied.Add(count)
	}
}

// reinstallForever loads the same snapshot again and again, so the position keeps changing.
func (f *follower) reinstallForever(snapshotIndex int64) {
	for range time.Tick(fetchInterval) {
		f.applied.Store((f.applied.Load() + 10) % snapshotIndex)
	}
}
