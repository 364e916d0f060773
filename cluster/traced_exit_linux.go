package cluster

import (
	"context"
	"syscall"
	"time"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/run"
	"brownout/internal/run/nodelog"
	"brownout/internal/sys/proc"
)

// detachGracePeriod is how long after the detach an exit still belongs to the delay. Held calls return only then.
const detachGracePeriod = time.Second

// A tracedPeriod is the latest period in which a node was traced for a delay.
type tracedPeriod struct {
	isActive bool
	end      time.Time
}

// covers reports whether a process that was alive at or after t has been traced.
func (p tracedPeriod) covers(t time.Time) bool { return p.isActive || t.Before(p.end) }

// isDelayed reports whether a function of the node is delayed, or was until a moment ago.
func (b *sandboxState) isDelayed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.traced.covers(time.Now().Add(-detachGracePeriod))
}

// setTraced records that the tracer is about to attach for a delay, or that the last delay has ended.
func (b *sandboxState) setTraced(isActive bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.traced.isActive {
		b.traced.end = time.Now()
	}
	b.traced.isActive = isActive
}

// tracerMayExplain reports whether there is evidence that the tracer has caused e, an exit of t that has just happened.
// Damage can show long after the detach.
func (n *Node) tracerMayExplain(t *targetProcess, e sandbox.ExitInfo) bool {
	b := &n.sandbox
	b.mu.Lock()
	period, started, logOffsets := b.traced, t.startedAt, t.logOffsets
	b.mu.Unlock()

	if !period.covers(started) {
		return false
	}
	hitStrayTrap := e.ShellExitCode() == 128+int(syscall.SIGTRAP)
	wasInterrupted := b.isDelayed() && nodelog.MentionsEINTR(n.LogTail(3))
	return hitStrayTrap || wasInterrupted || n.log().ShowsTracerDamage(logOffsets)
}

// recordWorkerCrash records that a traced process other than the node's first one has crashed.
func (n *Node) recordWorkerCrash(sig syscall.Signal) {
	kind := run.WorkerCrashNote
	if sig == syscall.SIGTRAP {
		kind = run.TracedCrashNote
	}
	n.emit(run.Event{Type: run.Note, Kind: kind, Text: "a process of " + n.name + " was killed by " +
		sandbox.SignalName(sig)})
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

	text := "a Go process of " + n.name + " crashed"
	if n.log().ShowsTracerDamage(logSince) {
		n.emit(run.Event{Type: run.Note, Kind: run.TracedCrashNote, Text: text})
	} else if n.sandbox.isDelayed() && n.log().ShowsGoCrash(logSince) {
		n.emit(run.Event{Type: run.Note, Kind: run.WorkerCrashNote, Text: text})
	}
}
