package faults_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/scenarios"
)

// busyTarget uses the CPU and the disk, because a fault that affects nothing is not verified.
type busyTarget struct{}

func (busyTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/sh", "-c", "while :; do echo >/data/log; sync /data/log; done"}}
}

func (busyTarget) Status(context.Context, *cluster.Node) (cluster.Status, error) {
	return cluster.Status{}, errors.ErrUnsupported
}

// This program injects three faults in turn, and prints their events. It needs root.
func ExampleNewNemesis() {
	if code, isHelper := faults.RunHelper(os.Args); isHelper {
		os.Exit(code)
	}

	dir, err := os.MkdirTemp("", "example") // for the nodes' logs and data
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx := context.Background()
	c, err := cluster.Up(ctx, cluster.Config{ID: "example", Dir: dir, Nodes: 2, Target: busyTarget{}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Down(ctx)

	printEvent := func(e faults.Event) { fmt.Println(time.Duration(e.T), e.Fault, e.Type, e.Bit, e.Healed, e.Text) }
	nemesis, err := faults.NewNemesis(ctx, faults.Bed{Cluster: c, Emit: printEvent})
	if err != nil {
		log.Fatal(err)
	}
	defer nemesis.Close(ctx)

	for _, command := range []string{
		"net.delay from=n1 to=n2 add=20ms for=1s",
		"cpu.quota on=n1 percent=5% for=1s",
		"disk.delay on=n1 add=20ms for=1s",
	} {
		words := strings.Fields(command)
		fault, err := scenarios.ParseFault(words[0], words[1:], len(c.Nodes()), 1, false)
		if err == nil {
			_, err = nemesis.Add(ctx, fault)
		}
		if err != nil {
			log.Fatal(err)
		}
		time.Sleep(2 * time.Second)
	}
}
