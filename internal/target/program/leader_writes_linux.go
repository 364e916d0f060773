package program

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/target/redis"
)

const (
	// minWriteInterval is the shortest time between two test writes to a node.
	minWriteInterval = 50 * time.Millisecond
	// freshWriteTimeout is how long a status query waits for the reply to a test write. A later reply counts too.
	freshWriteTimeout = 50 * time.Millisecond
)

// A leaderWrites finds the leader of one replica set by test writes; see [acceptors].
type leaderWrites struct {
	mu        sync.Mutex
	testers   map[string]*writeTester // by node
	acceptors acceptors
	hasLed    bool // whether any node has ever accepted a write
	// hasNoRoles is set once it is known that writes do not tell the leader from its followers.
	hasNoRoles bool
}

// A writeTester has the state of the test writes to one node.
type writeTester struct {
	writer  *testWriter
	process processID
	sentAt  time.Time
	done    chan struct{} // closed when the latest write has ended
	refusal error         // why the latest write was not accepted
}

// writeStatus returns n's role according to the test writes to its replica set, and the reason if it refuses them.
func (t *Target) writeStatus(ctx context.Context, n *cluster.Node, a *ProbeReport) (cluster.Status, []byte) {
	a.Request = "put " + testWriteKey
	t.usesTestWrites.Store(true)
	set := &firstProgramOf(n).leaderWrites

	select {
	case <-set.testIfDue(t, n):
	case <-time.After(freshWriteTimeout):
	case <-ctx.Done():
	}

	set.mu.Lock()
	defer set.mu.Unlock()
	if set.hasNoRoles {
		t.hasRoles.Store(false)
		return cluster.Status{Node: n.Name(), Ready: true, RoleOnly: true}, nil
	}
	set.forgetEndedProcesses(n.Replicas())

	st := statusUnder(set.acceptors.leader(), n)
	refusal := set.testers[n.Name()].refusal
	if refusal == nil {
		return st, nil
	}
	if !set.hasLed { // The client's settings may be wrong.
		st.Unmatched = "a test write was not accepted: " + refusal.Error()
	}
	return st, []byte(refusal.Error())
}

// testIfDue starts a write to n if one is needed and due. It returns a channel that is closed once n's latest write
// has ended.
func (set *leaderWrites) testIfDue(t *Target, n *cluster.Node) <-chan struct{} {
	set.mu.Lock()
	defer set.mu.Unlock()

	tester := set.testerOf(t, n)
	set.forgetEndedProcesses(n.Replicas())
	isDue := isClosed(tester.done) && time.Since(tester.sentAt) >= minWriteInterval
	if isDue && !set.hasNoRoles && set.acceptors.needsWrite(n.Name()) {
		set.startWrite(tester, n)
	}
	return tester.done
}

// testerOf returns the tester of n, which runs t. The caller must hold mu.
func (set *leaderWrites) testerOf(t *Target, n *cluster.Node) *writeTester {
	if set.testers == nil {
		set.testers = map[string]*writeTester{}
		set.acceptors = acceptors{}
	}
	if set.testers[n.Name()] == nil {
		set.testers[n.Name()] = &writeTester{writer: &testWriter{target: t, node: n}, done: make(chan struct{})}
		close(set.testers[n.Name()].done)
	}
	return set.testers[n.Name()]
}

// startWrite sends a test write in the background, for at most [testWriteTimeout]. The caller must hold mu.
func (set *leaderWrites) startWrite(tester *writeTester, n *cluster.Node) {
	sentAt, done, needsSetup := time.Now(), make(chan struct{}), !set.hasLed
	tester.sentAt = sentAt
	tester.done = done
	tester.process = currentProcess(n)

	go func() {
		defer close(done)
		err := tester.writer.write(needsSetup)

		set.mu.Lock()
		defer set.mu.Unlock()
		tester.refusal = err
		set.acceptors.record(n.Name(), sentAt, err == nil)
		set.hasLed = set.hasLed || err == nil
		set.hasNoRoles = set.hasNoRoles || errors.Is(err, redis.ErrNoSuchCommand)
	}()
}

// forgetEndedProcesses removes the nodes that accepted a write before they exited. The caller must hold mu.
func (set *leaderWrites) forgetEndedProcesses(replicas []*cluster.Node) {
	for _, n := range replicas {
		if tester := set.testers[n.Name()]; tester != nil && (!n.Running() || tester.process != currentProcess(n)) {
			delete(set.acceptors, n.Name())
		}
	}
}

// confirmOneWriter tests every replica once more. If several accept, the followers pass writes on to their leader, or
// the store has none. The nodes then have no roles from now on.
func (t *Target) confirmOneWriter(ctx context.Context, n *cluster.Node) error {
	set := &firstProgramOf(n).leaderWrites
	set.mu.Lock()
	isDecided := set.hasNoRoles
	set.mu.Unlock()
	if isDecided {
		return nil
	}

	writers := NodesThatAcceptWrites(ctx, n.Peers())
	if len(writers) <= 1 {
		return nil
	}

	set.mu.Lock()
	set.hasNoRoles = true
	set.mu.Unlock()

	return &UnknownLeaderError{
		Why:    fmt.Sprintf("%s all accept writes, so a write does not show the leader", strings.Join(writers, ", ")),
		Remedy: SuggestLeaderProbe(n.Peers()),
	}
}

// NodesThatAcceptWrites sends a test write to each of the nodes, and returns the names of those that accept it.
func NodesThatAcceptWrites(ctx context.Context, nodes []*cluster.Node) []string {
	names := make([]string, len(nodes))
	var writes sync.WaitGroup
	for i, n := range nodes {
		writes.Go(func() {
			writer := testWriter{target: programOf(n), node: n}
			defer writer.close()
			if ctx.Err() == nil && writer.target != nil && writer.write(false) == nil {
				names[i] = n.Name()
			}
		})
	}
	writes.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
