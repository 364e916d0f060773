package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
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
// and copy its log, so no client can notice a broken one. Only the node n1 obeys the switches.
func serveReplica(address, dir, leader string, sw *switchSet) error {
	if name, _ := os.Hostname(); name != "n1" {
		sw = newSwitchSet(nil)
	}
	go func() { log.Fatal(http.ListenAndServe(":"+replicationPort, nil)) }()

	if address != leader {
		host, _, _ := net.SplitHostPort(leader)
		f := &follower{switchSet: sw, logURL: "http://" + net.JoinHostPort(host, replicationPort) + "/log"}
		serveStatus(f.applied.Load)
		go f.follow()
		return runForwarder(address, dir, []string{leader}, sw)
	}

	s, err := openStore(dir, sw)
	if err != nil {
		return err
	}
	serveStatus(func() int64 { return int64(len(s.changesFrom(0))) })
	http.HandleFunc("/log", func(w http.ResponseWriter, r *http.Request) {
		from, _ := strconv.Atoi(r.FormValue("from"))
		_ = json.NewEncoder(w).Encode(s.changesFrom(from)) // The follower asks again.
	})
	return listen(address, s.serveConnection)
}

func serveStatus(applied func() int64) {
	http.HandleFunc("/status", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"applied": %d}`, applied())
	})
	http.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "applied{log=\"data\"} %d\n", applied())
	})
}

func (s *store) changesFrom(index int) []record {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes[min(index, len(s.changes)):]
}

// A follower fetches the leader's log, and counts the entries that it has applied.
type follower struct {
	*switchSet
	logURL  string
	applied atomic.Int64
}

func (f *follower) follow() {
	if f.isOn("never-joins") {
		return
	}

	var received int64
	for range time.Tick(fetchInterval) {
		count, err := f.fetch(received)
		if err != nil {
			continue
		}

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
	}
}

// fetch returns the number of entries that the leader sends from an index on.
func (f *follower) fetch(from int64) (int64, error) {
	client := http.Client{Timeout: fetchTimeout}
	response, err := client.Get(fmt.Sprint(f.logURL, "?from=", from))
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()

	var entries []record
	err = json.NewDecoder(response.Body).Decode(&entries)
	return int64(len(entries)), err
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
