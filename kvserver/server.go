package kvserver

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"brownout/kvserver/internal/transport"
	"brownout/kvserver/stages"
	"brownout/kvserver/stages/stagefile"
)

// Main runs the command "kvserver --config FILE". It serves until ctx ends.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	fs := flag.NewFlagSet("kvserver", flag.ContinueOnError)
	fs.SetOutput(stderr)
	path := fs.String("config", "", "JSON configuration `file`")
	check := fs.Bool("check", false, "only check the configuration")
	bug := fs.String("bug", "", "plant a `bug`: one of "+strings.Join(Bugs, ", "))
	allow := fs.Bool("allow-bugs", false, "allow planted bugs")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *path == "" || fs.NArg() > 0 {
		return errors.New("usage: kvserver --config FILE [--check] [--bug NAME --allow-bugs]")
	}
	data, err := os.ReadFile(*path)
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	c, err := ParseConfig(data)
	if err != nil {
		return fmt.Errorf("%s: %w", *path, err)
	}
	c.Bug = cmp.Or(*bug, c.Bug)
	c.AllowBugs = *allow || c.AllowBugs
	if err := c.checkBug(); err != nil {
		return err
	}
	if *check {
		_, err := fmt.Fprintln(stdout, "configuration is valid")
		return err
	}
	runtime.GOMAXPROCS(cmp.Or(c.Procs, cpusPerNode(runtime.NumCPU(), len(c.Peers))))
	startThreads()
	return Run(ctx, c, stderr)
}

// Run serves as one node until ctx ends or a fatal error occurs. It logs to logTo and closes everything it opened.
func Run(ctx context.Context, c Config, logTo io.Writer) error {
	c, err := c.withDefaults()
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	s, err := openServer(c, logTo, testHooks{})
	if err != nil {
		return err
	}
	return s.run(ctx)
}

// A server is one node: a client front end and its Raft groups.
type server struct {
	cfg       Config
	log       hclog.Logger
	startedAt time.Time

	clientListeners []net.Listener
	adminListener   net.Listener
	tracer          *stages.Recorder
	groups          []*group
	front           *frontEnd
	gcStorm         gcStorm
	clock           wallClock
	lockTimings     lockTimings
	codec           *codecState

	lockFaults      lockFaults
	lockWatchdog    lockWatchdog
	downstreamStats downstreamStats

	healthPoller   healthPoller
	healthReporter healthReporter
	leaderMonitor  leaderHealthMonitor
}

// testHooks lets tests wrap a node's network and disk.
type testHooks struct {
	wrapTransport func(peerTransport) peerTransport // wraps the transport; may be nil
	wrapStore     func(raft.LogStore) raft.LogStore // wraps the log store; may be nil
}

func (h testHooks) applyToTransport(l peerTransport) peerTransport {
	if h.wrapTransport == nil {
		return l
	}
	return h.wrapTransport(l)
}

// openServer creates a server: it opens its listeners and storage and starts Raft. The caller then calls run.
func openServer(c Config, logTo io.Writer, hooks testHooks) (_ *server, err error) {
	s := &server{cfg: c, startedAt: time.Now()}
	if s.codec, err = newCodecState(c); err != nil {
		return nil, err
	}
	s.lockWatchdog.maxWait = time.Duration(c.LockDump)
	s.lockWatchdog.dumpDir = c.Dumps
	if c.MutexProfile > 0 || c.BlockProfile > 0 {
		ProfileRequest{c.MutexProfile, int64(c.BlockProfile)}.applyRates()
	}
	s.log = hclog.New(&hclog.LoggerOptions{Name: c.ID, Level: hclog.LevelFromString(c.LogLevel), Output: logTo})
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if c.Stages != "" {
		h := stagefile.Header{Node: c.ID}
		for _, p := range c.Peers {
			h.Members = append(h.Members, p.ID)
		}
		if s.tracer, err = stages.Open(c.Stages, h); err != nil {
			return nil, fmt.Errorf("stages: %w", err)
		}
	}
	// Listen first, so that peers waiting to start the first election find the port open while storage is being opened.
	l, err := transport.Listen(c.transportConfig(), s.log.Named("net"), s.tracer)
	if err != nil {
		return nil, err
	}
	for i := range c.Shards {
		g := newGroup(s, i)
		g.trans = &meteredTransport{peerTransport: hooks.applyToTransport(l.Groups[i])}
		s.groups = append(s.groups, g)
	}
	s.healthPoller.link = s.groups[0].trans
	s.healthPoller.unansweredByAddr = map[string]int{}
	s.healthReporter.srv, s.leaderMonitor.srv, s.leaderMonitor.stalls.sampleRequests = s, s, make(chan struct{}, 1)
	if err := s.listen(); err != nil {
		return nil, err
	}
	if err := c.checkLayout(); err != nil {
		return nil, err
	}
	for _, g := range s.groups {
		if err := g.open(hooks); err != nil {
			return nil, err
		}
	}
	l.ServeHealth(s.healthReporter.report)
	s.front = &frontEnd{
		cfg: c, table: newCommandTable(), groups: s.groups, infoText: s.infoText, clock: &s.clock, tracer: s.tracer,
		conns: map[*client]struct{}{},
		cache: newReadCache(c, !s.groups[0].isFirstStart),
	}
	return s, nil
}

func (s *server) listen() error {
	for _, addr := range s.cfg.clientAddrs() {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("listen for clients: %w", err)
		}
		s.clientListeners = append(s.clientListeners, ln)
	}
	if s.cfg.Admin == "" {
		return nil
	}
	// Remove the socket file that a killed process may have left behind.
	if err := os.Remove(s.cfg.Admin); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove old admin socket: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(s.cfg.Admin), 0o755); err != nil {
		return fmt.Errorf("create directory of admin socket: %w", err)
	}
	ln, err := net.Listen("unix", s.cfg.Admin)
	if err != nil {
		return fmt.Errorf("listen for admin: %w", err)
	}
	s.adminListener = ln
	return nil
}

// run serves until ctx ends, then closes everything in order.
func (s *server) run(ctx context.Context) error {
	s.log.Info("serving", "clients", s.cfg.Client, "raft", s.cfg.Raft, "log", s.cfg.Log, "reads", s.cfg.Reads,
		"lock", s.cfg.Lock,
		"codec", s.cfg.Codec, "shards", s.cfg.Shards,
		"after", time.Since(s.startedAt).Round(time.Microsecond))
	g, ctx := errgroup.WithContext(ctx)
	// The front end keeps running for a short time after ctx ends, so that pending commands still get replies.
	service, endService := context.WithCancel(context.WithoutCancel(ctx))
	defer endService()
	for _, ln := range s.clientListeners {
		g.Go(func() error { return s.front.serve(service, ln) })
	}
	if s.cfg.Dumps != "" {
		g.Go(func() error { return s.lockWatchdog.run(ctx, s.cfg.ID, s.log) })
	}
	if s.adminListener != nil {
		g.Go(func() error { return s.serveAdmin(ctx) })
	}
	for _, one := range s.groups {
		one.run(ctx, g)
	}
	if s.cfg.HandOver {
		g.Go(func() error { return s.leaderMonitor.stalls.run(ctx) })
	}
	if s.cfg.HandOver || s.cfg.StepDownAfter > 0 {
		g.Go(func() error { return s.leaderMonitor.run(ctx) })
	}
	g.Go(func() error { return s.timeoutLoop(ctx) })
	g.Go(func() error { return s.startFirstElections(ctx) })
	g.Go(func() error {
		<-ctx.Done()
		defer endService()
		return s.stop()
	})
	err := g.Wait()
	s.log.Info("stopped")
	return errors.Join(err, s.close())
}

// stop ends client service so that every command gets a reply. Queued commands are refused, the entries in flight get a
// grace period to commit, and commands that remain after Raft has shut down get UNKNOWN.
//
// At shutdown Raft completes every future, with one exception: it may drop an entry that is committed but has not yet
// reached the state machine (runFSM in its fsm.go does not drain its queue). So stop waits for the proposers only for a
// limited time.
func (s *server) stop() error {
	const grace = 500 * time.Millisecond
	for _, g := range s.groups {
		g.writes.shutdown()
		g.reads.shutdown()
	}
	s.awaitProposers(grace)
	var ends []raft.Future
	for _, g := range s.groups {
		g.trans.Close()           // Raft waits for its outstanding RPCs, so make them fail
		g.store.stable.Shutdown() // Raft's main loop may be retrying a failed write of the term
		ends = append(ends, g.raft.Shutdown())
	}
	var errs []error
	for _, f := range ends {
		errs = append(errs, f.Error())
	}
	s.awaitProposers(grace)
	for _, g := range s.groups {
		g.writes.failInflight()
		if t := g.writes.cacheWriter; t != nil {
			t.abort()
		}
	}
	// All commands have their results; wait until the replies are written to the sockets.
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(grace); s.front.pendingBatches.Load() > 0 && time.Now().Before(end); {
		<-tick.C
	}
	return errors.Join(errs...)
}

// awaitProposers waits until all proposers have ended, but no longer than d.
func (s *server) awaitProposers(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	for _, g := range s.groups {
		select {
		case <-g.proposerDone:
		case <-t.C:
			return
		}
	}
}

// close closes whatever openServer has opened. It may be called on a partly opened server.
func (s *server) close() error {
	var errs []error
	s.lockFaults.close()
	for _, ln := range s.clientListeners {
		ln.Close() // after a normal shutdown the listener is already closed
	}
	if s.adminListener != nil {
		s.adminListener.Close()
	}
	for _, g := range s.groups {
		errs = append(errs, g.close()...)
	}
	errs = append(errs, s.tracer.Close())
	return errors.Join(errs...)
}

// timeoutLoop periodically answers the commands that have waited too long, until ctx ends.
func (s *server) timeoutLoop(ctx context.Context) error {
	interval := s.cfg.Timeout / 50
	if s.cfg.MaxQueueWait > 0 {
		interval = min(interval, s.cfg.MaxQueueWait/2)
	}
	tick := time.NewTicker(max(time.Duration(interval), time.Millisecond))
	defer tick.Stop()
	var shed shedLogger
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-tick.C:
			for _, g := range s.groups {
				g.writes.failTimedOut(now)
				if t := g.writes.cacheWriter; t != nil {
					t.failTimedOut(now)
				}
				g.reads.failTimedOut(now)
			}
			shed.report(s, now)
		}
	}
}
