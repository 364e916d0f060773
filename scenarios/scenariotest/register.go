package scenariotest

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/run/gocover"
)

// Values of the test binary's first argument that make it run as a registered client or server instead of running
// tests.
const (
	clientModeArg = "scenariotest-client"
	serverModeArg = "scenariotest-server"
)

// The registered clients and servers, by name. Only TestMain writes these maps, before any test starts.
var (
	registeredClients = map[string]dialer{}
	registeredServers = map[string]func(args []string) error{}
)

// RegisterClient lets a scenario use a Go client, with "client: NAME". Call it in TestMain, before [Main].
//
// Each client of the load is a process of its own, which calls dial with the host and port of each node that it uses.
// ctx applies only to the call of dial, not to the returned client.
func RegisterClient[C Client](name string, dial func(ctx context.Context, addr string) (C, error)) {
	panicIfMainCalled()
	registeredClients[name] = func(ctx context.Context, addr string) (Client, error) { return dial(ctx, addr) }
}

// RegisterServer lets a scenario run a Go function as a node's program, with "command: NAME ARGUMENTS". The command
// cannot use shell syntax. serve runs in the node's own process. Call RegisterServer in TestMain, before [Main].
func RegisterServer(name string, serve func(args []string) error) {
	panicIfMainCalled()
	registeredServers[name] = serve
}

func panicIfMainCalled() {
	if mainCalled {
		panic("scenariotest: register clients and servers in TestMain, before scenariotest.Main")
	}
}

// runRegisteredProgram runs the client or server that argv names. ok is false if argv names none.
func runRegisteredProgram(argv []string) (code int, ok bool) {
	if len(argv) < 3 || (argv[1] != clientModeArg && argv[1] != serverModeArg) {
		return 0, false
	}
	var err error
	switch name := argv[2]; {
	case argv[1] == clientModeArg && registeredClients[name] != nil:
		replies := os.Stdout
		// Keep the client's own output out of the protocol stream. Standard error goes to the run's load.log.
		os.Stdout = os.Stderr
		err = serveClient(registeredClients[name], os.Stdin, replies)
	case argv[1] == serverModeArg && registeredServers[name] != nil:
		if isInstrumented() {
			exitOnRequest()
		}
		err = registeredServers[name](argv[3:])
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
func substituteRegisteredCommands(t plan.Target) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the test binary: %w", err)
	}
	for _, g := range t.NodeGroups() {
		p := t.Of(g).Program
		if p == nil {
			continue
		}
		if len(p.Client) == 1 && registeredClients[p.Client[0]] != nil {
			p.API = nil // a registered client called s3 takes precedence over the built-in one
			p.Client = []string{self, clientModeArg, p.Client[0]}
		}
		if len(p.Command) > 0 && p.Container == nil && registeredServers[p.Command[0]] != nil {
			p.Command = slices.Concat([]string{self, serverModeArg}, p.Command)
			if isInstrumented() {
				env := map[string]string{gocover.ExitVariable: "1"}
				maps.Copy(env, p.Env)
				p.Env = env
			}
		}
	}
	return nil
}
