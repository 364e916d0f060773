package livecluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/analysis/diagnose"
	"brownout/internal/observe"
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/selector"
	"brownout/internal/testbed"
)

// hostsFileName is the name of the hosts(5) file that resolves node names for users who enter the clients' namespace.
const hostsFileName = "hosts"

// A Server serves the requests that other brownout commands send to a cluster.
type Server struct {
	ID, Dir string
	Kind    string // kind of the target, such as kvserver
	Cluster *cluster.Cluster
	// Nemesis injects and heals the cluster's faults.
	Nemesis *faults.Nemesis
	// Steps validates and records the requested faults and actions.
	Steps *Steps

	controlURL string
	lifetime   context.Context  // the context of [Server.ServeControl], which outlasts a request
	watcher    *observe.Watcher // diagnoses the cluster; nil if the cluster is not monitored
	prober     *latencyProber   // prober measures the request latency that watcher needs for its diagnosis.
	stop       context.CancelFunc
}

// Listen opens the socket through which other commands find the cluster. Their requests wait until [Server.Serve] is
// called.
func (s *Server) Listen() (net.Listener, error) {
	if err := s.writeHosts(); err != nil {
		return nil, err
	}
	l, err := net.Listen("unix", clusterSocketPrefix+s.ID)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	return l, nil
}

func (s *Server) writeHosts() error {
	return testbed.WriteHosts(filepath.Join(s.Dir, hostsFileName), s.Cluster)
}

// Serve serves requests until ctx ends or the cluster is stopped.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	ctx, s.stop = context.WithCancel(ctx)
	defer s.stop()
	_, stopControl, err := s.ServeControl(ctx)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	defer stopControl()

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return testbed.WrapStepError("watch roles", s.Cluster.Watch(ctx)) })
	if s.watcher != nil {
		g.Go(func() error { s.watcher.Run(ctx); return nil })
	}
	g.Go(func() error {
		<-ctx.Done()
		s.Nemesis.Close(context.WithoutCancel(ctx))
		return l.Close()
	})
	g.Go(func() error { return acceptRequests(ctx, l, s.handle) })
	return g.Wait()
}

// A requestHandler answers one request to a cluster's server.
type requestHandler func(context.Context, request) (reply, error)

// acceptRequests serves requests until ctx has ended and l is closed, and then waits for the requests in progress.
func acceptRequests(ctx context.Context, l net.Listener, do requestHandler) error {
	var answers sync.WaitGroup
	defer answers.Wait()
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil && err != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("accept: %w", err)
		}
		answers.Go(func() { serveConn(ctx, conn, do) })
	}
}

// serveConn serves one connection. Abstract sockets have no file permissions, so it checks that the peer is root or the
// user who runs the cluster.
func serveConn(ctx context.Context, conn net.Conn, do requestHandler) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(callTimeout))
	// End the read when ctx ends, so that an idle peer does not delay the shutdown.
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	rep := reply{}
	if uid, err := peerUID(conn); err != nil || (uid != 0 && int(uid) != os.Geteuid()) {
		rep.Error = "not permitted: the cluster belongs to another user"
		_ = json.NewEncoder(conn).Encode(rep)
		return
	}
	var req request
	if err := json.NewDecoder(conn).Decode(&req); err != nil {
		return
	}
	rep, err := do(ctx, req)
	_ = json.NewEncoder(conn).Encode(rep.withError(err)) // fails only if the caller has disconnected
}

// handle answers a request on the Unix socket, whose sender has brownout's own privileges.
func (s *Server) handle(ctx context.Context, req request) (reply, error) {
	switch req.Verb {
	case "info":
		return reply{Info: new(s.Info(ctx)), Control: s.controlURL}, nil
	case "add":
		var f plan.Fault
		if err := json.Unmarshal(req.Fault, &f); err != nil {
			return reply{}, fmt.Errorf("add: read the fault: %w", err)
		}
		id, err := s.Nemesis.Add(ctx, f)
		return reply{ID: id}, err
	case "diagnose":
		if s.watcher == nil {
			return reply{}, errors.New("this cluster is not monitored: it was started with --measure=false, " +
				"or kept after a run (use brownout diagnose RUN)")
		}
		d, known, err := s.watcher.Diagnose(diagnose.Options{BlackBox: req.BlackBox})
		now := &Now{Up: s.watcher.Clock.Now(), Known: known && !s.prober.isIdle(), Diagnosis: d}
		now.Passive = s.prober.passive
		return reply{Now: now}, err
	case "down":
		s.stop()
		return reply{}, nil
	}
	return s.handleControl(ctx, req)
}

// Info describes the cluster and the current roles of its nodes.
func (s *Server) Info(ctx context.Context) Info { return s.describe(s.Nemesis.LiveStatuses(ctx)) }

// describe returns the cluster's Info, with the nodes' roles taken from statuses, which may be empty.
func (s *Server) describe(statuses []cluster.Status) Info {
	info := Info{
		ID: s.ID, PID: os.Getpid(), Dir: s.Dir, Target: s.Kind, Hosts: filepath.Join(s.Dir, hostsFileName),
		Client: clientNetNS(s.Cluster),
	}
	status := map[string]cluster.Status{}
	groups := testbed.GroupsByNode(s.Cluster.Boxes())
	info.Shards = cluster.Shards(statuses)
	leader, _ := cluster.Select(selector.Leader, statuses, seed.Stream(0, "info")) // there may be none
	if len(leader) > 0 {
		info.Leader = leader[0]
	}
	for _, st := range statuses {
		status[st.Node] = st
	}
	for _, n := range s.Cluster.Boxes() {
		st := status[n.Name()]
		node := NodeInfo{
			Name: n.Name(), IP4: n.IP4().String(), IP6: n.IP6().String(), Client: cluster.ClientAddr(n.Target(), n),
			SwitchPort: n.Index(),
			Position:   totalPosition(st),
			Group:      groups[n.Name()], Init: n.InitPid(), Role: st.Role, Term: st.Term,
		}
		if n == s.Cluster.Nodes()[0].Cache() {
			info.Cache = &node // the cache has its own field and is not listed in Nodes
			continue
		}
		for shard, one := range st.Shards {
			if one.Role == cluster.RoleLeader {
				node.Leads = append(node.Leads, shard)
			}
		}
		info.Nodes = append(info.Nodes, node)
	}
	return info
}

// clientNetNS returns a path by which other processes can open the clients' network namespace.
func clientNetNS(c *cluster.Cluster) string {
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), c.ClientNetNS().Fd())
}

func peerUID(conn net.Conn) (uint32, error) {
	uc, ok := conn.(*net.UnixConn)
	if !ok {
		return 0, errors.New("not a Unix socket")
	}
	raw, err := uc.SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	var credErr error
	if err := raw.Control(func(fd uintptr) {
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	}); err != nil {
		return 0, err
	}
	if credErr != nil {
		return 0, credErr
	}
	return cred.Uid, nil
}

func totalPosition(status cluster.Status) (total *uint64) {
	for shard := range max(len(status.Shards), 1) {
		if position, isKnown := status.Shard(shard).Position(); isKnown {
			total = cmp.Or(total, new(uint64))
			*total += position
		}
	}
	return total
}
