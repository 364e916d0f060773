package cluster

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
	"brownout/internal/sys/proc"
)

// An instrumentedProcess runs a Go program that was built with -cover or -race. It is asked to exit before the cluster
// goes down, since Go writes coverage only at a normal exit, and a shutdown can have data races too.
type instrumentedProcess struct {
	pid         int
	stopSignal  syscall.Signal
	hasCoverage bool
	coverDir    *os.Root // its GOCOVERDIR; nil if that does not exist
	exitsBefore int      // the number of counter files in coverDir before the signal
}

// stopInstrumented lets the instrumented processes of all nodes exit, and saves their coverage.
func (c *Cluster) stopInstrumented(ctx context.Context) error {
	const copyTimeout = 2 * time.Second // a disk that hangs must not hold up the teardown
	ctx, cancel := context.WithTimeout(ctx, stopGracePeriod+copyTimeout)
	defer cancel()

	type outcome struct {
		node          string
		lacksCounters bool
		err           error
	}
	outcomes := make(chan outcome, len(c.allNodes))
	for _, n := range c.allNodes {
		go func() {
			lacksCounters, err := n.stopInstrumented(ctx)
			outcomes <- outcome{n.name, lacksCounters, err}
		}()
	}

	var missing []string
	var errs []error
	for range c.allNodes {
		select {
		case o := <-outcomes:
			errs = append(errs, o.err)
			if o.lacksCounters {
				missing = append(missing, o.node)
			}
		case <-ctx.Done():
		}
	}
	slices.Sort(missing)
	return errors.Join(append(errs, gocover.WriteMissing(c.cfg.Dir, missing))...)
}

func (n *Node) stopInstrumented(ctx context.Context) (lacksCounters bool, err error) {
	if _, isExternal := n.Target().(Furnished); !isExternal || n.sandbox.init == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopGracePeriod)
	defer cancel()

	processes := n.instrumentedProcesses()
	for _, p := range processes {
		_ = syscall.Kill(p.pid, p.stopSignal) // it may have exited meanwhile
	}
	for _, p := range processes {
		p.awaitExit(ctx)
	}

	notes := run.FS(filepath.Join(n.dir, sandbox.NotesDir)) // it also has the data of processes that exited earlier
	lacksCounters = gocover.HasMetadata(notes) && gocover.CountExits(notes) == 0
	err = n.sandbox.cluster.saveCoverage(notes)
	for _, p := range processes {
		lacksCounters = lacksCounters || p.lacksCounters()
		if p.coverDir != nil {
			err = errors.Join(err, n.sandbox.cluster.saveCoverage(p.coverDir.FS()), p.coverDir.Close())
		}
	}
	return lacksCounters, err
}

// saveCoverage copies coverage data to the run's directory, and to brownout's own GOCOVERDIR if it has one.
func (c *Cluster) saveCoverage(from fs.FS) error {
	err := gocover.Copy(from, filepath.Join(c.cfg.Dir, gocover.Dir))
	if own := os.Getenv(gocover.DirVariable); own != "" {
		err = errors.Join(err, gocover.Copy(from, own))
	}
	return err
}

func (n *Node) instrumentedProcesses() (found []instrumentedProcess) {
	n.sandbox.mu.Lock()
	target := n.sandbox.target
	n.sandbox.mu.Unlock()
	if target == nil {
		return nil
	}

	pids, _ := n.ProgramPids() // there are none if the node has just exited
	for _, pid := range pids {
		if p, ok := inspectInstrumentation(pid); ok {
			p.stopSignal = cmp.Or(p.stopSignal, target.cmd.StopSignal, syscall.SIGTERM)
			found = append(found, p)
		}
	}
	return found
}

func inspectInstrumentation(pid int) (p instrumentedProcess, isInstrumented bool) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	info, err := buildinfo.ReadFile(dir + "exe")
	if err != nil {
		return p, false
	}
	builtWith := func(flag string) bool {
		return slices.Contains(info.Settings, debug.BuildSetting{Key: flag, Value: "true"})
	}
	p = instrumentedProcess{pid: pid, hasCoverage: builtWith("-cover")}

	environ, _ := os.ReadFile(dir + "environ") // empty if the process has exited
	env := strings.Split(string(environ), "\x00")
	if isOwnBinary(dir + "exe") {
		p.stopSignal = gocover.ExitSignal
		_, isInstrumented = sandbox.LookupEnv(env, gocover.ExitVariable)
	} else {
		isInstrumented = p.hasCoverage || builtWith("-race")
	}

	if isInstrumented && p.hasCoverage {
		p.openCoverDir(env)
	}
	return p, isInstrumented
}

func isOwnBinary(path string) bool {
	own, ownErr := os.Stat("/proc/self/exe")
	other, otherErr := os.Stat(path)
	return ownErr == nil && otherErr == nil && os.SameFile(own, other)
}

// openCoverDir opens the process's GOCOVERDIR, whose path can be resolved only while the process runs.
func (p *instrumentedProcess) openCoverDir(env []string) {
	path, _ := sandbox.LookupEnv(env, gocover.DirVariable)
	base := "cwd"
	if filepath.IsAbs(path) {
		base = "root"
	}
	root, err := os.OpenRoot(fmt.Sprintf("/proc/%d/%s", p.pid, base))
	if err != nil {
		return
	}
	defer root.Close()

	if p.coverDir, err = root.OpenRoot(filepath.Join(".", path)); err == nil {
		p.exitsBefore = gocover.CountExits(p.coverDir.FS())
	}
}

func (p *instrumentedProcess) awaitExit(ctx context.Context) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		if state, err := proc.State(p.pid); err != nil || state == 'Z' {
			return
		}
		<-tick.C
	}
}

func (p *instrumentedProcess) lacksCounters() bool {
	return p.hasCoverage && (p.coverDir == nil || gocover.CountExits(p.coverDir.FS()) == p.exitsBefore)
}
