// Package testagent is the load tool of a run that a Go test steers through package brownouttest. The test is outside
// the clients' network namespace. The agent is inside, creates sockets for the test, and exits with the test's outcome.
//
// The agent connects to a Unix socket of the test, and listens nowhere. Each packet is one JSON request or reply. Users
// keep their copies of brownouttest, so a change that would break those must raise the protocol's version:
// protocolVersion in brownouttest, and goTestVersion in package execute.
package testagent

const (
	// Subcommand is the hidden subcommand that runs the agent.
	Subcommand = "_gotest-agent"
	// SocketVariable is the environment variable with the path of the test's socket. As an argument, the path would
	// make each plan different.
	SocketVariable = "BROWNOUT_TEST_SOCKET"
)
