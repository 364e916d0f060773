// Brokenstore is a store for every workload, for testing brownout's checkers. Each defect, and each behaviour that is
// awkward but correct, is enabled by a named switch on the command line. The tests run the store as an exec target, and
// require the right verdict for each switch.
//
//	brokenstore serve ADDRESS DIRECTORY [SWITCH...]
//	brokenstore shop ADDRESS DIRECTORY [SWITCH...]
//	brokenstore forward ADDRESS DIRECTORY UPSTREAM[,UPSTREAM...] [SWITCH...]
//	brokenstore replica ADDRESS DIRECTORY LEADER [SWITCH...]
//	brokenstore objects ADDRESS DIRECTORY [SWITCH...]
//	brokenstore engine ADDRESS DIRECTORY [SWITCH...]
//	brokenstore client
//
// One node serves the data. Followers and proxies forward to it. A proxy with several upstreams shards the keys.
// The engine, whose bugs are in its use of files, also takes a switch from the environment variable BUG.
//
// It imports nothing from brownout, so that it depends on the documented client protocol alone.
package main

import (
	"log"
	"os"
	"strings"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 1 && args[0] == "client":
		err = runClient(os.Stdin, os.Stdout)
	case len(args) >= 3 && args[0] == "serve":
		err = serve(args[1], args[2], newSwitchSet(args[3:]))
	case len(args) >= 3 && args[0] == "shop":
		err = serveShop(args[1], args[2], newSwitchSet(args[3:]))
	case len(args) >= 3 && args[0] == "objects":
		err = serveObjects(args[1], args[2], newSwitchSet(args[3:]))
	case len(args) >= 3 && args[0] == "engine":
		err = serveEngine(args[1], args[2], newSwitchSet(append(args[3:], os.Getenv("BUG"))))
	case len(args) >= 4 && args[0] == "forward":
		err = runForwarder(args[1], args[2], strings.Split(args[3], ","), newSwitchSet(args[4:]), nil)
	case len(args) >= 4 && args[0] == "replica":
		err = serveReplica(args[1], args[2], args[3], newSwitchSet(args[4:]))
	default:
		log.Fatal("usage: brokenstore serve|shop|objects|engine ADDRESS DIRECTORY [SWITCH...] | " +
			"forward|replica ADDRESS DIRECTORY UPSTREAM[,UPSTREAM...] [SWITCH...] | client")
	}
	if err != nil {
		log.Fatal(err)
	}
}
