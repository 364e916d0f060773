package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"brownout/internal/session"
	"brownout/internal/session/helpermain"
	"brownout/internal/sys/helpers"
)

// Options holds the options of [Run]. It is an alias, so go doc does not list its fields. The main ones are:
//
//	Plan  *plan.Plan          required; from [Resolve]
//	Dir   string              required; the run directory, which must be empty or missing
//	ID    string              the run's name; by default that of Dir
//	Event func(faults.Event)  receives each event
type Options = session.Options

// RunHelper is like [brownout/faults.RunHelper], and also runs the load generator and kvserver. A program that calls
// [Run] must begin its main function with that call.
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
