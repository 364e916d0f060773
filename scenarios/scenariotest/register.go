package scenariotest

import (
	"context"
	"fmt"
	"os"
	"slices"

	"brownout/internal/plan"
)

// Values of the test binary's first argument that make it run as a registered client or server instead of running
// tests.
const (
	clientRole = "scenariotest-client"
	serverRole = "scenariotest-server"
)

// The registered clients and servers, by name. Only TestMain writes these maps, before any test starts.
var (
	clients = map[string]dialer{}
	servers = map[string]func(args []string) error{}
)

// RegisterClient lets a scenario use a Go client, with "client: NAME". Call it in TestMain, before [Main].
//
// Each client of the load is a process of its own, which calls dial with the host and port of each node that it uses.
// ctx applies only to the call of dial, not to the returned client.
func RegisterClient[C Client](name string, dial func(ctx context.Context, addr string) (C, error)) {
	panicIfMainCalled()
	clients[name] = func(ctx context.Context, addr string) (Client, error) { return dial(ctx, addr) }
}

// RegisterServer lets a scenario run a Go function as a node's program, with "command: NAME ARGUMENTS". The command
// cannot use shell syntax. serve runs in the node's own process. Call RegisterServer in TestMain, before [Main].
func RegisterServer(name string, serve func(args []string) error) {
	panicIfMainCalled()
	servers[name] = serve
}

func panicIfMainCalled() {
	if mainCalled {
		panic("scenariotest: register clients and servers in TestMain, before scenariotest.Main")
	}
}

// runRegistered runs the client or server that argv names. ok is false if argv names none.
func runRegistered(argv []string) (code int, ok bool) {
	if len(argv) < 3 || (argv[1] != clientRole && argv[1] != serverRole) {
		return 0, false
	}
	var err error
	switch name := argv[2]; {
	case argv[1] == clientRole && clients[name] != nil:
		replies := os.Stdout
		// Keep the client's own output out of the protocol stream. Standard error goes to the run's load.log.
		os.Stdout = os.Stderr
		err = serveClient(clients[name], os.Stdin, replies)
	case argv[1] == serverRole && servers[name] != nil:
		err = servers[name](argv[3:])
	default:
		err = fmt.Errorf("%q is not registered in this process: TestMain must register it unconditionally", name)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1, true
	}
	return 0, true
}

// substituteRegisteredCommands replaces the names of registered clients and servers in the target's commands with
// invocations of the test binary.
func bindRegistered(t plan.Target) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the test binary: %w", err)
	}
	for _, g := range t.NodeGroups() {
		p := t.Of(g).Program
		if p == nil {
			continue
		}
		if len(p.Client) == 1 && clients[p.Client[0]] != nil {
			p.Client = []string{self, clientRole, p.Client[0]}
		}
		if len(p.Command) > 0 && p.Container == nil && servers[p.Command[0]] != nil {
			p.Command = slices.Concat([]string{self, serverRole}, p.Command)
		}
	}
	return nil
}
