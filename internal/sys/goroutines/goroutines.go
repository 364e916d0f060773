// Package goroutines reads the goroutines of a running Go program from its memory. It neither stops the program nor
// writes to it, and it needs no symbols or debug information.
//
// The layout of the runtime's structures differs between Go releases. The package has no table of offsets: it reads
// them from the type descriptors that every Go program contains for reflection and garbage collection.
package goroutines

import (
	"errors"
	"fmt"
	"go/version"
	"strings"

	"brownout/internal/sys/symbols"
)

// The range of Go releases whose runtime this package is known to read correctly.
const (
	OldestRelease = "go1.19"
	NewestRelease = symbols.NewestGoRelease
)

// ErrNotGo means that a process does not run a Go program.
var ErrNotGo = errors.New("not a Go program")

// An UnsupportedError means that a Go program was built with a release, or for an architecture, whose goroutines cannot
// be read.
type UnsupportedError struct {
	Version string // as in "go1.18.3"
	Arch    string // the architecture if that is the reason, otherwise ""
}

func (e *UnsupportedError) Error() string {
	if e.Arch != "" {
		return fmt.Sprintf("it runs on %s, and only amd64 is supported", e.Arch)
	}
	return fmt.Sprintf("it was built with %s, which is not a known release; build it with %s to %s",
		e.Version, OldestRelease, NewestRelease)
}

// Unwrap returns [errors.ErrUnsupported].
func (e *UnsupportedError) Unwrap() error { return errors.ErrUnsupported }

// checkVersion returns an [UnsupportedError] unless the version in a program's build information is a known release.
func checkVersion(built string) error {
	name, _, _ := strings.Cut(built, " ") // experiments may follow, as in "go1.24.4 X:boringcrypto"
	release := version.Lang(name)
	if version.Compare(release, OldestRelease) < 0 || version.Compare(release, NewestRelease) > 0 {
		return &UnsupportedError{Version: built}
	}
	return nil
}

// A Goroutine is the latest known state of one of the runtime's g structures. The runtime never frees such a structure,
// but reuses it for another goroutine. The caller sets Addr, and [Process.Update] sets the other fields.
type Goroutine struct {
	Addr     uint64 // address of the g structure
	ID       uint64 // 0 if no goroutine uses the structure
	ParentID uint64 // ID of the goroutine that started this one; 0 before Go 1.21
	HasRun   bool   // whether the goroutine has run between the last two updates

	// Stack is where the goroutine is parked. It is nil if the goroutine is running, runnable or in a system call.
	Stack *Stack
	// StackEnd is the address at which the stack's memory ends. It changes when the runtime moves the stack.
	StackEnd uint64

	header    header
	checksums []uint32 // for each physical frame, outermost first, a checksum of its memory and that of its callers
}

// Checksum returns a checksum of the local variables of Stack.Frames[frame] and of its callers. A different checksum at
// the same StackEnd indicates that the function has been called again with other arguments.
func (g *Goroutine) Checksum(frame int) uint32 {
	if frame >= len(g.Stack.depths) {
		return 0
	}
	return g.checksums[g.Stack.depths[frame]]
}

// A Stack is a call stack. Goroutines of a process that are parked at the same place share one Stack.
type Stack struct {
	Frames []string // function names, outermost first, including inlined functions
	// AwaitsTimer is true if the first goroutine that was found here was only sleeping on channels: on that of a timer,
	// and at most on one more that looks like the Done channel of a context.
	AwaitsTimer bool

	depths []int // for each of Frames, the index of the physical frame that contains it
}

// A header holds the fields of a g structure that show whether and where the goroutine is parked.
type header struct {
	id, parentID         uint64
	sp, pc, bp, stackEnd uint64
	waiting              uint64 // address of the first sudog, if the goroutine waits on channels
	status               uint32
	switches             uint8 // g.trackingSeq, which counts how often the goroutine has stopped running
}

// Values of g.atomicstatus; see runtime/runtime2.go.
const (
	statusWaiting   = 4
	statusDead      = 6
	statusDeadExtra = 11
	statusScanBit   = 0x1000 // set while the garbage collector scans the stack
)
