package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"brownout/cluster"
)

// sleepTarget is a target whose nodes only sleep. It cannot be queried, so a node is ready while it runs.
type sleepTarget struct{}

func (sleepTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/sleep", "3600"}}
}

func (sleepTarget) Status(context.Context, *cluster.Node) (cluster.Status, error) {
	return cluster.Status{}, errors.ErrUnsupported
}

// This program starts three nodes, each in namespaces of its own, and removes them again. It needs root.
func Example() {
	// A cluster executes this binary again, for each node's init process and for its cleanup process.
	if code, isHelper := cluster.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}

	dir, err := os.MkdirTemp("", "example") // for the nodes' logs and data
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx := context.Background()
	c, err := cluster.Up(ctx, cluster.Config{ID: "example", Dir: dir, Nodes: 3, Target: sleepTarget{}})
	if err != nil {
		log.Fatal(err)
	}
	for _, n := range c.Nodes() {
		fmt.Println(n.Name(), "is running:", n.Running())
	}
	if err := c.Down(ctx); err != nil {
		log.Fatal(err)
	}
}
