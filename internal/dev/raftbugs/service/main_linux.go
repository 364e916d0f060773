// Command service is a key-value store on hashicorp/raft or etcd-io/raft, into which raftbugs plants its bugs. brownout
// runs it like a user's own program.
//
// RAFT_LIBRARY selects the library, and RAFT_BUG a bug. The node n1 founds the cluster, and the others join it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

const (
	founder  = "n1"
	httpPort = ":8080"
	raftPort = ":7000"

	requestTimeout    = 2 * time.Second
	joinRetryInterval = 100 * time.Millisecond

	snapshotThreshold = 100 // log entries between two snapshots
	trailingEntries   = 200 // log entries that are kept behind a snapshot
)

var activeBug = os.Getenv("RAFT_BUG")

// isAdded is set if an operator adds this node, so that it neither founds a cluster nor joins one.
var isAdded = os.Getenv("RAFT_IS_ADDED") != ""

func planted(bug string) bool { return activeBug == bug }

// A replica is a node of one of the Raft libraries.
type replica interface {
	// write returns once a command has been applied. Its error matches errRefused if the command will never be.
	write(ctx context.Context, c command) error
	// awaitLatest returns once the store has every write that was acknowledged before the call.
	awaitLatest(ctx context.Context) error
	addMember(ctx context.Context, name string) error
	isMember() bool
	isLeader() bool
	// forwardsTo returns the node that serves requests in place of this one, or "".
	forwardsTo() string
}

func main() {
	name := flag.String("name", founder, "the node's host name, such as n2")
	dir := flag.String("data", "data", "the data directory")
	flag.Parse()

	data := newStore()
	node, err := startReplica(os.Getenv("RAFT_LIBRARY"), *name, *dir, data)
	must(err)

	for retry := time.Tick(joinRetryInterval); *name != founder && !isAdded && !node.isMember(); <-retry {
		if _, err := send(context.Background(), http.MethodPost, founder, "/members/"+*name, "", nil); err != nil {
			log.Printf("join: %v", err)
		}
	}

	server := http.Server{Addr: httpPort, Handler: api{node, data}.routes(), ReadHeaderTimeout: requestTimeout}
	log.Fatal(server.ListenAndServe())
}

func startReplica(library, name, dir string, data *store) (replica, error) {
	switch library {
	case "hashicorp":
		return startHashicorp(name, dir, data)
	case "etcd":
		return startEtcd(name, dir, data)
	}
	return nil, fmt.Errorf("RAFT_LIBRARY is %q, want hashicorp or etcd", library)
}
