package telemetry

import (
	"maps"
	"slices"
	"time"

	"brownout/internal/sys/proc"
)

// A serverTracker notices that a node's server has exited while a supervisor keeps the node alive.
//
// The servers are chosen among the processes that run at the first poll, so commands that start later never count. A
// listening process counts as exited if no other server listens on its addresses, which excludes the workers of a
// preforking server. Any other process counts only if a signal killed it and no process of its name remains, which
// excludes finished jobs and the backends of single connections. A server is back when a new process of its name runs,
// and listens if the server did, or when any process listens on its address.
type serverTracker struct {
	// listeningAddresses returns the addresses on which each of the processes listens.
	listeningAddresses func(pids []int) map[int][]string
	// watchExit begins to watch how a process exits. It returns nil if that is impossible.
	watchExit func(pid int) exitWatch

	servers  []*server
	previous map[int]string // the names of the processes at the previous poll, by PID; nil before the first process
}

// An exitWatch reports how a process exited. [proc.Pidfd] implements it.
type exitWatch interface {
	WasKilled() bool
	Close() error
}

// A server is a program of a node, and the process that runs it now or ran it last.
type server struct {
	name      string
	pid       int       // 0 after the process has exited
	addresses []string  // the addresses on which the process listens
	exit      exitWatch // nil for a process that listens
	firstSeen time.Time
	isMissing bool // whether the exit counts
}

// minServerLifetime is how long a process that does not listen must have run for its exit to count. It excludes a
// health check that happens to run at the first poll.
const minServerLifetime = time.Second

func newServerTracker() *serverTracker {
	return &serverTracker{listeningAddresses: listeningAddresses, watchExit: func(pid int) exitWatch {
		if fd, err := proc.OpenPidfd(pid); err == nil {
			return fd
		}
		return nil
	}}
}

// update takes the names of the running processes by PID, and returns the number of servers that are missing. It
// retains running.
func (t *serverTracker) update(running map[int]string, now time.Time) (missing int) {
	if t.previous == nil {
		t.chooseServers(running, now)
		return 0
	}
	hasSurvivor := false
	for pid := range running {
		hasSurvivor = hasSurvivor || t.previous[pid] != ""
	}
	t.previous = running
	untracked := maps.Clone(running)
	for _, s := range t.servers {
		delete(untracked, s.pid)
	}
	for _, s := range t.servers {
		if name, ok := running[s.pid]; ok {
			s.name = name
			continue
		}
		if s.pid != 0 {
			s.isMissing = t.exitCounts(s, running, now)
			s.release()
		}
		// If no process survived, the whole node went down, which WatchStalls reports.
		s.isMissing = s.isMissing && hasSurvivor
		t.findSuccessor(s, untracked, now)
		delete(untracked, s.pid)
		if s.isMissing {
			missing++
		}
	}
	return missing
}

// chooseServers tracks every listening process, and one process of each other name.
func (t *serverTracker) chooseServers(running map[int]string, now time.Time) {
	if len(running) == 0 {
		return
	}
	t.previous = running
	pids := slices.Sorted(maps.Keys(running))
	addresses := t.listeningAddresses(pids)
	isTracked := map[string]bool{}
	for pid := range addresses {
		isTracked[running[pid]] = true
	}
	for _, pid := range pids {
		if name := running[pid]; addresses[pid] != nil || !isTracked[name] {
			isTracked[name] = true
			t.servers = append(t.servers, t.newServer(pid, name, addresses[pid], now))
		}
	}
}

func (t *serverTracker) newServer(pid int, name string, addresses []string, now time.Time) *server {
	s := &server{name: name, pid: pid, addresses: addresses, firstSeen: now}
	if addresses == nil {
		s.exit = t.watchExit(pid)
	}
	return s
}

// exitCounts reports whether the exit of the server's process took a service away.
func (t *serverTracker) exitCounts(s *server, running map[int]string, now time.Time) bool {
	if s.addresses == nil {
		return s.exit != nil && now.Sub(s.firstSeen) >= minServerLifetime && s.exit.WasKilled()
	}
	return !slices.ContainsFunc(t.servers, func(other *server) bool {
		return running[other.pid] != "" && s.listensOnAny(other.addresses)
	})
}

func (s *server) listensOnAny(addresses []string) bool {
	return slices.ContainsFunc(addresses, func(address string) bool { return slices.Contains(s.addresses, address) })
}

// findSuccessor replaces a server that has exited with the process that has taken its place, if there is one. untracked
// holds the names of the running processes that are not servers, by PID.
func (t *serverTracker) findSuccessor(s *server, untracked map[int]string, now time.Time) {
	listens := s.addresses != nil
	var candidates []int
	for pid, name := range untracked {
		// Reading the sockets of every process is costly, so other names are tried only while the server is missing.
		if name == s.name || (listens && s.isMissing) {
			candidates = append(candidates, pid)
		}
	}
	slices.Sort(candidates)
	var addresses map[int][]string
	if listens {
		addresses = t.listeningAddresses(candidates)
	}
	for _, pid := range candidates {
		if !listens || s.listensOnAny(addresses[pid]) || (untracked[pid] == s.name && addresses[pid] != nil) {
			*s = *t.newServer(pid, untracked[pid], addresses[pid], now)
			return
		}
	}
}

// release forgets the server's process.
func (s *server) release() {
	if s.exit != nil {
		_ = s.exit.Close() // nothing was written
	}
	s.exit = nil
	s.pid = 0
}

// close releases the descriptors that t holds.
func (t *serverTracker) close() {
	for _, s := range t.servers {
		s.release()
	}
}

// listeningAddresses returns the addresses on which each process listens. The processes must share a network namespace.
// A process that has exited, or that brownout may not inspect, has no entry.
func listeningAddresses(pids []int) map[int][]string {
	out := map[int][]string{}
	var listeners map[uint32]string
	for _, pid := range pids {
		sockets, _ := proc.SocketInodes([]int{pid})
		if listeners == nil && len(sockets) > 0 {
			listeners, _ = proc.ListeningSockets(pid)
		}
		for inode, address := range listeners {
			if sockets[inode] {
				out[pid] = append(out[pid], address)
			}
		}
	}
	return out
}
