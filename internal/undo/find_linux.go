package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/dm"
	"brownout/internal/sys/helpers"
	"brownout/internal/sys/lsm"
	"brownout/internal/sys/mount"
)

// FindLeftovers returns the resources that dead runs have left on the host, in the order in which they must be
// reverted. It needs no journal: it looks for orphaned helper processes, and for cgroups, AppArmor namespaces, mounts,
// devices and links with brownout's names. Resources of live runs are included only if all is true.
//
// The names of mounts, loop devices and links do not show which run they belong to, and no run creates them in the
// host's namespaces on purpose. They are therefore reported only while no run is alive.
func FindLeftovers(ctx context.Context, all bool) ([]Record, error) {
	found := []Record{}
	live := false
	wanted := func(o Owner) bool {
		alive := o.Alive() || o.isAliveInContainer()
		live = live || alive
		return all || !alive
	}
	self := os.Getpid()
	for _, p := range helperProcesses() {
		o, ok := ParseOwner(p.Run)
		if ok && wanted(o) && p.Name != strconv.Itoa(self) {
			found = append(found, p)
			if all && o.Alive() && o.PID != self {
				// Kill the process that owns the run first, or it would report the exit of its helpers as a failure.
				own := Record{Kind: KindProcess, Name: strconv.Itoa(o.PID), Born: o.Born, Run: o.String()}
				if !slices.Contains(found, own) {
					found = slices.Insert(found, 0, own)
				}
			}
		}
	}
	host, err := cgroup.Discover()
	if err != nil {
		return found, err
	}
	names, err := host.List()
	if err != nil {
		return found, err
	}
	for _, name := range names {
		o, ok := ParseOwner(name)
		if !ok || !wanted(o) {
			continue
		}
		if g, err := host.Open(name); err == nil && hasProcessesOfOtherPIDNamespace(g) {
			live = true // the run belongs to another PID namespace that shares this cgroup mount
			continue
		}
		found = append(found, Record{Kind: KindCgroup, Name: name, Run: name})
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	mapped, err := dm.List()
	if err != nil {
		return found, err
	}
	for _, name := range mapped {
		if o, ok := deviceMapperOwner(name); ok && wanted(o) {
			found = append(found, Record{Kind: KindDeviceMapper, Name: name, Run: o.String()})
		}
	}
	for _, name := range lsm.Namespaces() {
		if o, ok := ParseOwner(name); ok && wanted(o) {
			found = append(found, Record{Kind: KindAppArmor, Name: name, Run: name})
		}
	}
	if live && !all {
		return found, nil
	}
	// The cgroups that runs share must be reverted after the runs' own.
	for _, name := range names {
		if cgroup.IsShared(name) {
			found = append(found, Record{Kind: KindCgroup, Name: name})
		}
	}
	mounts, _ := mount.ReadTable("self")        // without a table, the other leftovers can still be removed
	for _, m := range slices.Backward(mounts) { // unmount the innermost mounts first
		if wasCreatedByBrownout(m) {
			found = append(found, Record{Kind: KindMount, Name: m.Mountpoint})
		}
	}
	loops, _ := filepath.Glob("/sys/block/loop*")
	for _, l := range loops {
		if file, err := loopBackingFile(filepath.Base(l)); err == nil &&
			strings.HasPrefix(filepath.Base(file), NamePrefix) {
			found = append(found, Record{Kind: KindLoopDevice, Name: "/dev/" + filepath.Base(l)})
		}
	}
	links, err := net.Interfaces()
	if err != nil {
		return found, fmt.Errorf("list links: %w", err)
	}
	for _, l := range links {
		if strings.HasPrefix(l.Name, NamePrefix) {
			found = append(found, Record{Kind: KindLink, Name: l.Name})
		}
	}
	return found, nil
}

// RemoveLeftovers reverts the leftover resources that [FindLeftovers] returns, and continues after failures. It returns
// their records with the final state of each.
func RemoveLeftovers(ctx context.Context, all bool) ([]Record, error) {
	found, err := FindLeftovers(ctx, all)
	errs := []error{err}
	for i := range found {
		r := &found[i]
		if err := context.Cause(ctx); err != nil {
			errs = append(errs, err)
			break
		}
		r.State = StateReverted
		if err := Revert(*r); err != nil && !errors.Is(err, os.ErrNotExist) {
			r.State = StateFailed
			r.Error = err.Error()
			errs = append(errs, fmt.Errorf("revert %s %s: %w", r.Kind, r.Name, err))
		}
	}
	return found, errors.Join(errs...)
}

// helperProcesses returns the helper processes of all runs. A helper is recognized by both its first argument and the
// RunEnvVar variable in its environment, not by its name alone.
func helperProcesses() []Record {
	dirs, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	var found []Record
	for _, d := range dirs {
		pid, err := strconv.Atoi(d.Name())
		if err != nil {
			continue
		}
		if r, ok := helperProcessRecord(pid); ok {
			found = append(found, r)
		}
	}
	return found
}

// helperProcessRecord returns the record for a process, and reports whether the process is a running helper of some
// run.
func helperProcessRecord(pid int) (Record, bool) {
	dir := "/proc/" + strconv.Itoa(pid)
	args, err := os.ReadFile(dir + "/cmdline")
	if err != nil {
		return Record{}, false
	}
	argv := strings.Split(string(args), "\x00")
	if helpers.Name(argv) == "" {
		return Record{}, false
	}
	env, err := os.ReadFile(dir + "/environ")
	if err != nil {
		return Record{}, false
	}
	for _, kv := range bytes.Split(env, []byte{0}) {
		run, ok := strings.CutPrefix(string(kv), RunEnvVar+"=")
		if !ok {
			continue
		}
		if _, ok := ParseOwner(run); !ok {
			return Record{}, false
		}
		born, ok := liveStartTime(pid)
		return Record{Kind: KindProcess, Name: strconv.Itoa(pid), Born: born, Run: run}, ok
	}
	return Record{}, false
}
