package main

import (
	"bytes"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// serveReplica is the command `serve-replica INDEX ADDRESS;ADDRESS…`, a key-value store without a status page. A node
// leads once all nodes before it have exited, so slowness causes no election. It needs a writable working directory.
// With FOLLOWERS=accept the followers accept writes too, and with COPIES=none the leader sends them nothing.
func serveReplica() {
	index, _ := strconv.Atoi(os.Args[1])
	addresses := strings.Split(os.Args[2], ";")
	if err := os.WriteFile("state", nil, 0o644); err != nil {
		log.Fatal(err)
	}

	var leads atomic.Bool
	leaderIsUp := make(chan struct{})
	noteLeader := sync.OnceFunc(func() { close(leaderIsUp) })
	awaitTurnAndLead := func() {
		for _, address := range addresses[:index] {
			<-leaderIsUp
			awaitExit(address)
		}
		leads.Store(true)
		log.Printf("became leader in term %d", index+1)
	}
	if index == 0 {
		awaitTurnAndLead() // before it answers any request
	} else {
		go awaitTurnAndLead()
	}

	var values sync.Map
	http.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		if value, ok := values.Load(r.PathValue("key")); ok {
			_, _ = w.Write(value.([]byte))
		} else {
			http.NotFound(w, r)
		}
	})
	http.HandleFunc("POST /{key}", func(_ http.ResponseWriter, r *http.Request) {
		value, _ := io.ReadAll(r.Body)
		values.Store(r.PathValue("key"), value)
		if r.URL.Query().Get("leads") == "true" { // A follower's copy may come before the leader listens.
			noteLeader()
		}
	})

	var oneWrite sync.Mutex
	http.HandleFunc("PUT /{key}", func(w http.ResponseWriter, r *http.Request) {
		if !leads.Load() && os.Getenv("FOLLOWERS") != "accept" {
			http.Error(w, "not the leader", http.StatusServiceUnavailable)
			return
		}

		value, _ := io.ReadAll(r.Body)
		oneWrite.Lock()
		defer oneWrite.Unlock()
		if os.Getenv("COPIES") != "none" {
			others := slices.Delete(slices.Clone(addresses), index, index+1)
			sendCopies(others, r.URL.Path+"?leads="+strconv.FormatBool(leads.Load()), value)
		}
		values.Store(r.PathValue("key"), value)
	})
	log.Fatal(http.ListenAndServe(addresses[index], nil))
}

// awaitExit returns once an address refuses a connection.
func awaitExit(address string) {
	for range time.Tick(50 * time.Millisecond) {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			conn.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			return
		}
	}
}

func sendCopies(addresses []string, path string, value []byte) {
	for _, address := range addresses {
		if reply, err := http.Post("http://"+address+path, "", bytes.NewReader(value)); err == nil {
			reply.Body.Close()
		}
	}
}
