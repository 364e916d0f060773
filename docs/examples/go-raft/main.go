// Command raftkv is a small key-value service that is replicated with hashicorp/raft.
//
// The first node starts with -bootstrap, and the others with -join. Every node accepts GET and PUT on /kv/KEY.
// The service has no authentication, so run it only on a private network.
//
// It avoids the bug of hashicorp/raft 1.8.0 that loses writes; see [transport]. A hunt can still report the library's
// other open bugs, such as a deposed leader that installs a snapshot again and again (issue 697).
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	timeout           = 2 * time.Second // for a request to another node, and for a place in Raft's queue
	joinRetryInterval = 200 * time.Millisecond
	snapshotsKept     = 2
	connsPerPeer      = 3
)

// These settings are for tests. With the library's defaults, a failover takes over 2 s, and the first snapshot needs
// two minutes and 8192 entries, so a test would never run the code for snapshots.
const (
	electionTimeout   = 500 * time.Millisecond
	snapshotInterval  = 200 * time.Millisecond // how often Raft checks whether a snapshot is due
	snapshotThreshold = 100                    // log entries between two snapshots
	trailingLogs      = 200                    // a follower that lags by more entries needs a snapshot
)

func main() {
	httpAddr := flag.String("http", "127.0.0.1:8080", "address at which clients and other nodes reach the HTTP API")
	raftAddr := flag.String("raft", "127.0.0.1:7000", "address at which other nodes reach Raft")
	dir := flag.String("data", "data", "directory of the log and the snapshots")
	bootstrap := flag.Bool("bootstrap", false, "found a new cluster if the data directory is empty")
	member := flag.String("join", "", "HTTP address of any member of the cluster to join")
	flag.Parse()

	// A node's ID is its HTTP address, so that followers know where to forward requests.
	self := raft.Server{ID: raft.ServerID(*httpAddr), Address: raft.ServerAddress(*raftAddr)}
	store := newStore()
	node, err := startRaft(self, *dir, store)
	if err != nil {
		log.Fatal(err)
	}

	if *bootstrap {
		// After a restart, Raft refuses to bootstrap again. After the loss of its disk, this node must start with
		// -join instead, or it founds a second cluster.
		err := node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}).Error()
		if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
			log.Fatalf("bootstrap: %v", err)
		}
	}

	// A cluster refuses to add a node while it has no leader, so one attempt is not enough.
	retry := time.Tick(joinRetryInterval)
	for *member != "" && !isMember(node, self) {
		if err := requestJoin(*member, self); err != nil {
			log.Printf("join: %v", err)
		}
		<-retry
	}

	api := &api{raft: node, store: store, staleReads: os.Getenv("READS") == "stale"}
	server := &http.Server{Addr: *httpAddr, Handler: api.routes(), ReadHeaderTimeout: timeout}

	// Return on SIGTERM, because a build with -cover writes its coverage only then.
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	go func() { log.Fatal(server.ListenAndServe()) }()
	<-stop
}

// startRaft starts a Raft node, with the log and the snapshots that dir holds from earlier starts.
func startRaft(self raft.Server, dir string, fsm raft.FSM) (*raft.Raft, error) {
	snapshots, err := openSnapshots(dir) // also creates dir
	if err != nil {
		return nil, fmt.Errorf("open the snapshots: %w", err)
	}
	logs, err := raftboltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
	if err != nil {
		return nil, fmt.Errorf("open the log: %w", err)
	}
	if err := syncDir(dir); err != nil {
		return nil, fmt.Errorf("sync the data directory: %w", err)
	}
	tcp, err := raft.NewTCPTransport(string(self.Address), nil, connsPerPeer, timeout, os.Stderr)
	if err != nil {
		return nil, fmt.Errorf("listen for other nodes: %w", err)
	}

	config := raft.DefaultConfig()
	config.LocalID = self.ID
	config.LogLevel = "info"
	config.HeartbeatTimeout = electionTimeout
	config.ElectionTimeout = electionTimeout
	config.LeaderLeaseTimeout = electionTimeout / 2
	config.SnapshotInterval = snapshotInterval
	config.SnapshotThreshold = snapshotThreshold
	config.TrailingLogs = trailingLogs
	return raft.NewRaft(config, fsm, logs, logs, snapshots, transport{tcp})
}

// A transport leaves heartbeats to Raft's main loop. The library's own handler changes the term concurrently with that
// loop, so a deposed leader can lose acknowledged writes (hashicorp/raft, issue 695).
type transport struct{ *raft.NetworkTransport }

func (transport) SetHeartbeatHandler(func(raft.RPC)) {}

// isMember reports whether the node has received a configuration that includes it.
func isMember(node *raft.Raft, self raft.Server) bool {
	future := node.GetConfiguration()
	return future.Error() == nil && slices.Contains(future.Configuration().Servers, self)
}

// requestJoin asks a member to add this node to its cluster.
func requestJoin(member string, self raft.Server) error {
	client := http.Client{Timeout: timeout}
	form := url.Values{"id": {string(self.ID)}, "address": {string(self.Address)}}
	resp, err := client.PostForm("http://"+member+"/join", form)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s replied %s", member, resp.Status)
	}
	return nil
}
