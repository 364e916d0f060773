package cluster

import (
	"context"
	"slices"
	"syscall"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tracer"
)

// detachGracePeriod is how long after the detach any exit may still be due to the tracer. The detach interrupts system
// calls, which a program may take for an error.
const detachGracePeriod = time.Second

// A tracedPeriod is the latest period in which a node was traced for a delay.
type tracedPeriod struct {
	isActive bool
	end      time.Time
}

// mayExplain reports whether the tracer may have ended a process. Damage can show long after the detach, as a crash.
func (p tracedPeriod) mayExplain(started, exited time.Time, isCrash func() bool) bool {
	if p.isActive {
		return true
	}
	wasTraced := started.Before(p.end)
	return wasTraced && (exited.Sub(p.end) <= detachGracePeriod || isCrash())
}

// setTraced records that the tracer is about to attach for a delay, or that the last delay has ended.
func (b *sandbox) setTraced(isActive bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.traced.isActive {
		b.traced.end = time.Now()
	}
	b.traced.isActive = isActive
}

// tracerMayExplain reports whether the tracer may have caused e, an exit of t that has just happened.
func (n *Node) tracerMayExplain(t *targetProcess, e exitInfo) bool {
	b := &n.sandbox
	b.mu.Lock()
	period, started, logOffsets := b.traced, t.startedAt, t.logOffsets
	b.mu.Unlock()

	isCrash := func() bool { return e.isByCrashSignal() || n.log().ShowsGoCrash(logOffsets) }
	return period.mayExplain(started, time.Now(), isCrash)
}

// isByCrashSignal reports whether a crash signal ended the process or, if that is a shell, its command.
func (e exitInfo) isByCrashSignal() bool {
	return slices.Contains(tracer.CrashSignals, syscall.Signal(e.shellExitCode()-128))
}

// recordWorkerCrash records that a traced process other than the node's first one has crashed.
func (n *Node) recordWorkerCrash(sig syscall.Signal) {
	text := "a process of " + n.name + " was killed by " + signalName(sig)
	n.emit(run.Event{Type: run.Note, Kind: run.TracedCrashNote, Text: text})
}

// watchTracedWorkers records it if one of the node's present child processes ends in a crash of the Go runtime. The
// tracer cannot report that: Go exits with an ordinary code, and perhaps long after the detach. In other languages, the
// tracer changes neither registers nor memory, so nothing outlasts it.
func (n *Node) watchTracedWorkers() {
	pids, _ := n.ProgramPids() // there are none while the node is down
	logEnd := n.logSizes()
	for _, pid := range pids {
		status, err := proc.ReadStatus(pid)
		if err != nil || status.PPID == n.InitPid() {
			continue
		}

		_, isWatched := n.sandbox.tracedWorkers.LoadOrStore(pid, nil)
		if !isWatched {
			go n.awaitWorkerExit(pid, logEnd) // it ends with the worker, and so at the latest with the sandbox
		}
	}
}

func (n *Node) awaitWorkerExit(pid int, logSince nodelog.Position) {
	defer n.sandbox.tracedWorkers.Delete(pid)
	worker, err := proc.OpenPidfd(pid)
	if err == nil { // otherwise it has exited already
		_ = worker.Wait(context.Background())
		worker.Close()
	}

	if n.sandbox.cluster.isGoingDown() {
		return
	}
	n.sandbox.cluster.flushLogs(context.Background())
	if n.log().ShowsGoCrash(logSince) {
		n.emit(run.Event{Type: run.Note, Kind: run.TracedCrashNote, Text: "a Go process of " + n.name + " crashed"})
	}
}
