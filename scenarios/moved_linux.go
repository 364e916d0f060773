package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"brownout/faults"
	"brownout/internal/livecluster"
	"brownout/internal/session"
	"brownout/internal/session/helpermain"
	"brownout/internal/sys/helpers"
	"brownout/internal/target/kv"
)

// Aliases for types of the internal packages that execute runs and manage long-running clusters.
type (
	// Options holds the options of [Run]. It is an alias, so go doc does not list its fields. The main ones are:
	//
	//	Plan  *plan.Plan          required; from [Resolve]
	//	Dir   string              required; the run directory, which must be empty or missing
	//	ID    string              the run's name; by default that of Dir
	//	Event func(faults.Event)  receives each event
	Options      = session.Options
	StartOptions = livecluster.StartOptions // StartOptions holds the options of [StartServer].
	Remote       = livecluster.Remote       // Remote is a client that controls a running cluster.
	// Captured counts the frames and bytes that [Capture] wrote, and the frames that it missed.
	Captured = livecluster.Captured
	// NoPlaceError reports that a running cluster has no node of the requested name.
	NoPlaceError = livecluster.NoPlaceError
)

// RunHelper is like [faults.RunHelper], and also runs the load generator and kvserver. A program that calls [Run] or
// [StartServer] must begin its main function with that call.
func RunHelper(argv []string) (code int, isHelper bool) {
	return helpermain.Run(argv, Entries{})
}

// Run runs a plan and records it in o.Dir, even after an error or an interrupt. It does not compute a verdict, as
// package scenariotest and "brownout check" do. An error that matches [errors.ErrUnsupported] means that this host
// cannot run the plan.
func Run(ctx context.Context, o Options) error {
	if err := helpers.CheckNotHelper(os.Args); err != nil {
		return err
	}

	o.ID = cmp.Or(o.ID, filepath.Base(o.Dir))
	o.Short = cmp.Or(o.Short, fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(o.ID+o.Dir))))
	o.Exe = cmp.Or(o.Exe, "/proc/self/exe")
	o.Locate = Locate
	o.Entries = Entries{}
	return session.Run(ctx, o)
}

// StartServer starts a long-running cluster in the background and returns when it is ready.
func StartServer(ctx context.Context, o StartOptions) error {
	if err := helpers.CheckNotHelper(os.Args); err != nil {
		return err
	}
	return livecluster.StartServer(ctx, o)
}

// ServeForeground runs a long-running cluster in this process until ctx ends or the cluster is stopped. It calls ready
// once.
func ServeForeground(ctx context.Context, o StartOptions, ready func()) error {
	return livecluster.ServeForeground(ctx, o, ready)
}

// ServeMain is the main function of the background process that runs a long-running cluster.
func ServeMain(args []string) int { return livecluster.ServeMain(args, Entries{}) }

// Running returns the ids of the clusters that are up on this host.
func Running() ([]string, error) { return livecluster.RunningClusterIDs() }

// Connect finds the running cluster called id, or the only one if id is "".
func Connect(id string) (*Remote, error) { return livecluster.Connect(id) }

// Ask sends one command to a running cluster of the built-in store kvserver. It returns the reply, and the name of the
// node that sent the reply.
func Ask(ctx context.Context, info Info, words []string) (a kv.Answer, node string, err error) {
	return livecluster.SendKVCommand(ctx, info, words)
}

// Enter runs argv, or a shell if argv is empty, in the Linux namespaces of the named node, and returns the exit code.
// The name "client" selects the clients' namespaces.
func Enter(ctx context.Context, info Info, node string, argv []string) (int, error) {
	return livecluster.Enter(ctx, info, node, argv)
}

// Probe measures the network links between the nodes a and b of a running cluster.
func Probe(ctx context.Context, info Info, a, b string, opt faults.PathOptions) ([]faults.Path, error) {
	return livecluster.ProbeLinks(ctx, info, a, b, opt)
}

// Capture writes the network frames between the nodes a and b of a running cluster to w in pcapng format, until ctx
// ends.
func Capture(ctx context.Context, info Info, a, b string, w io.Writer) (got Captured, err error) {
	return livecluster.CapturePackets(ctx, info, a, b, w)
}
