package cgroup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/unsupported"
)

// A Freezer stops all processes of a group with the freezer of one cgroup version.
type Freezer struct {
	Version     int // cgroup version, 1 or 2
	controlFile string
	g           *Group
}

// Freezer returns the group's freezer for a cgroup version (1 or 2), or an error matching [errors.ErrUnsupported].
//
// Every v2 hierarchy has a freezer since Linux 5.2, even on hybrid hosts. Prefer the v2 freezer: a process frozen by v1
// ignores SIGKILL until it is thawed, so it survives if brownout is killed meanwhile.
func (g *Group) Freezer(version int) (*Freezer, error) {
	switch version {
	case 2:
		p := g.v2Path()
		if p == "" {
			return nil, &unsupported.Error{
				What: "cgroup v2 freezer", Why: "no writable cgroup2 is mounted",
				Cure: "mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified",
			}
		}
		f := filepath.Join(p, "cgroup.freeze")
		if _, err := os.Stat(f); err != nil {
			return nil, &unsupported.Error{What: "cgroup v2 freezer", Why: err.Error(), Cure: "use Linux 5.2 or later"}
		}
		return &Freezer{2, f, g}, nil
	case 1:
		p := g.v1Path("freezer")
		if p == "" {
			return nil, &unsupported.Error{
				What: "cgroup v1 freezer", Why: "no writable v1 hierarchy has it",
				Cure: "use the v2 freezer, or signals",
			}
		}
		return &Freezer{1, filepath.Join(p, "freezer.state"), g}, nil
	}
	return nil, fmt.Errorf("freezer of cgroup v%d: no such version", version)
}

// Freeze stops every process in the group and its descendants, and returns when all are frozen. It uses the v2 freezer
// if available. On error it thaws the processes.
func (g *Group) Freeze(ctx context.Context) error {
	f, err := g.preferredFreezer()
	if err != nil {
		return err
	}
	return f.Freeze(ctx)
}

// Thaw resumes all processes and returns when they run. Thawing a running group is not an error.
func (g *Group) Thaw(ctx context.Context) error {
	f, err := g.preferredFreezer()
	if err != nil {
		return err
	}
	return f.Thaw(ctx)
}

func (g *Group) preferredFreezer() (*Freezer, error) {
	f, err := g.Freezer(2)
	if errors.Is(err, errors.ErrUnsupported) {
		return g.Freezer(1)
	}
	return f, err
}

// Freeze returns when all processes are frozen. If ctx ends first, it thaws them.
func (f *Freezer) Freeze(ctx context.Context) error {
	return f.FreezeOr(ctx, func() bool { return false })
}

// FreezeOr is like [Freezer.Freeze], but also returns as soon as stopWaiting returns true, with the freeze still in
// place. A task in uninterruptible sleep freezes only when it leaves the kernel, so the caller can use stopWaiting to
// report that the remaining tasks cannot run anyway.
func (f *Freezer) FreezeOr(ctx context.Context, stopWaiting func() bool) error {
	err := f.setFrozen(ctx, true, stopWaiting)
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		err = errors.Join(err, f.Thaw(ctx))
	}
	return err
}

// Thaw lets all processes run.
func (f *Freezer) Thaw(ctx context.Context) error {
	return f.setFrozen(ctx, false, func() bool { return false })
}

func (f *Freezer) setFrozen(ctx context.Context, frozen bool, stopWaiting func() bool) error {
	verb := "thaw"
	value := "0"
	if frozen {
		verb = "freeze"
		value = "1"
	}
	if f.Version == 1 {
		value = map[bool]string{true: "FROZEN", false: "THAWED"}[frozen]
	}
	for pause := 100 * time.Microsecond; ; pause = min(2*pause, 5*time.Millisecond) {
		// One write is enough for v2. On v1, the write must be repeated while the state is FREEZING
		// (Documentation/admin-guide/cgroup-v1/freezer-subsystem.rst).
		if err := write(f.controlFile, value); err != nil {
			return fmt.Errorf("%s group %s: %w", verb, f.g.name, err)
		}
		isFrozen, err := f.Frozen()
		if err != nil {
			return fmt.Errorf("%s group %s: %w", verb, f.g.name, err)
		}
		if isFrozen == frozen || stopWaiting() {
			return nil
		}
		if !clock.Sleep(ctx, pause) {
			return fmt.Errorf("%s group %s: incomplete (cgroup v%d): %w", verb, f.g.name, f.Version, ctx.Err())
		}
	}
}

// Frozen reports whether the kernel has frozen all processes of the group. On v1, FREEZING counts as not frozen, and a
// group frozen through its parent counts as frozen.
func (f *Freezer) Frozen() (bool, error) { return f.FrozenBy(nil) }

// FrozenBy is like [Freezer.Frozen], but uses the given [proc.Reader], which keeps the file open for frequent polling.
func (f *Freezer) FrozenBy(files *proc.Reader) (bool, error) {
	if f.Version == 2 {
		b, err := files.Read(filepath.Join(filepath.Dir(f.controlFile), "cgroup.events"))
		return bytes.Contains(b, []byte("frozen 1")), err
	}
	b, err := files.Read(f.controlFile)
	return string(bytes.TrimSpace(b)) == "FROZEN", err
}

// FrozenBy reports whether the group is frozen by the v1 or the v2 freezer. It uses the given [proc.Reader], which
// keeps the files open for frequent polling. It fails if the state of neither freezer can be read.
func (g *Group) FrozenBy(files *proc.Reader) (frozen bool, err error) {
	err = errors.ErrUnsupported
	for _, f := range []Freezer{{2, g.v2Path() + "/cgroup.freeze", g}, {1, g.v1Path("freezer") + "/freezer.state", g}} {
		if filepath.Dir(f.controlFile) == "/" {
			continue // the host has no hierarchy of this cgroup version
		}
		if isFrozen, e := f.FrozenBy(files); e == nil {
			frozen = frozen || isFrozen
			err = nil
		}
	}
	return frozen, err
}

// FrozenTime returns how long the group has been frozen by the v2 freezer. ok is false before Linux 6.18.
func (g *Group) FrozenTime(files *proc.Reader) (d time.Duration, ok bool) {
	b, _ := files.Read(g.v2Path() + "/cgroup.stat.local")
	_, err := fmt.Sscanf(string(b), "frozen_usec %d", &d)
	return d * time.Microsecond, err == nil
}
