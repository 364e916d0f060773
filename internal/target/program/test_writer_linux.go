package program

import (
	"cmp"
	"context"
	"errors"
	"os/exec"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/netns"
	"brownout/internal/target/client"
	"brownout/internal/target/inside"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/redis"
	"brownout/internal/workload"
)

const (
	// testWriteKey has a number between those of a calibration's keys and the preflight's. No check reads it.
	testWriteKey     = "k1999999999"
	testWriteTimeout = time.Second
	// idleProgramTimeout is how long the client program of a testWriter keeps running without a request.
	idleProgramTimeout = 2 * time.Second
)

// A testWriter sends writes to one node with the scenario's client, and follows no redirect. It connects from inside
// the node's network namespace, so that network faults neither stop nor count its requests.
type testWriter struct {
	target *Target
	node   *cluster.Node

	mu        sync.Mutex
	client    workload.Client // nil while there is none
	idleTimer *time.Timer
}

// write returns nil if the node acknowledges a write. needsSetup also sends the setup request of a key-value API.
func (w *testWriter) write(needsSetup bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.connect(); err != nil {
		return err
	}
	defer w.release()

	ctx, cancel := context.WithTimeout(context.Background(), testWriteTimeout)
	defer cancel()
	if api := w.target.spec.API; needsSetup && api != nil && api.HTTP.Setup != nil {
		// A follower may refuse the request. The write then fails too, and reports that.
		_, _ = kvapi.Prepare(ctx, w.destination(), &plan.Plan{}, kvapi.PrepareOptions{SkipPreflight: true})
	}

	reply := w.client.Do(ctx, history.Request{Kind: history.Put, Key: testWriteKey, Value: "v1"})
	if reply.Outcome == history.OK {
		return nil
	}
	return cmp.Or(reply.Err, errors.New("the write failed"))
}

// connect creates the client if there is none. The caller must hold mu.
func (w *testWriter) connect() error {
	if w.client != nil {
		return nil
	}

	var dialer *client.Dialer
	switch w.target.clientProtocol {
	case kvapi.Protocol:
		dialer = kvapi.NewDialer()
	case redis.Protocol:
		dialer = redis.NewDialer()
	default:
		dialer = NewDialer()
	}
	created, err := dialer.Dial(context.Background(), w.destination())
	if err != nil {
		return err
	}

	if warmer, ok := created.(workload.Warmer); ok {
		if err := warmer.Warm(context.Background()); err != nil {
			return errors.Join(err, created.Close())
		}
	}
	w.client = created
	return nil
}

// destination describes the node to a client.
func (w *testWriter) destination() workload.Cluster {
	n := w.node
	_, options := w.target.Protocol()
	options[quietOption] = "true"

	var replicas []workload.Node
	for _, peer := range n.Peers() {
		addr := cluster.ClientAddr(peer.Target(), peer)
		replicas = append(replicas, workload.Node{Name: peer.Name(), Group: peer.GroupName(), Addr: addr, Replica: true})
	}

	return workload.Cluster{
		Endpoints:       []workload.Endpoint{{Node: n.Name(), Addr: n.Addr(w.target.spec.Port)}},
		Routing:         n.Name(),
		ReadsOneReplica: true,
		OutsideLoad:     true,
		Options:         options,
		Access:          n.Access(),
		Connect:         inside.Dialer(n),
		Nodes:           func() []workload.Node { return replicas },
		Start:           func(cmd *exec.Cmd) error { return netns.Do(n.NetNS(), cmd.Start) },
	}
}

// release closes the connection, because a server may serve only one at a time. A client program is slow to start, so
// it keeps running until it is idle. The caller must hold mu.
func (w *testWriter) release() {
	switch {
	case w.target.clientProtocol != LinesProtocol:
		w.closeClient()
	case w.idleTimer == nil:
		w.idleTimer = time.AfterFunc(idleProgramTimeout, w.close)
	default:
		w.idleTimer.Reset(idleProgramTimeout)
	}
}

func (w *testWriter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closeClient()
}

func (w *testWriter) closeClient() {
	if w.client != nil {
		_ = w.client.Close() // The outcome of the write is already known.
		w.client = nil
	}
}
