package kvserver_test

import (
	"context"
	"log"
	"os"
	"os/signal"

	"brownout/kvserver"
)

// This program runs a cluster of one node until Ctrl-C. Try it with: redis-cli -p 7000 set greeting hello.
func Example() {
	node := kvserver.Peer{ID: "n1", Client: "127.0.0.1:7000", Raft: "127.0.0.1:7001"}
	config := kvserver.Config{ID: node.ID, Dir: "data", Client: node.Client, Raft: node.Raft, Peers: []kvserver.Peer{node}}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := kvserver.Run(ctx, config, os.Stderr); err != nil {
		log.Print(err)
	}
}
