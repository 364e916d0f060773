package livecluster

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/escape/secret"
	"brownout/internal/observe"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/program"
	"brownout/internal/telemetry"
	"brownout/internal/testbed"
	"brownout/internal/undo"
	"brownout/internal/undo/outputdir"
)

// StartOptions are the options of a long-running cluster.
type StartOptions struct {
	Plan *plan.Plan // the plan of the cluster; only its target, network and seed are used
	// Dir is the directory for the cluster's logs and data.
	Dir string
	// Short is the short id that names the cluster and its host resources.
	Short string
	// Exe is the binary from which helper processes are started.
	Exe   string
	Wait  time.Duration // timeout for the nodes to become ready; 0 means the target's start_timeout
	Blind bool          // turns off telemetry and latency measurements, which [Remote.Diagnose] needs

	Progress io.Writer // receives a line for each long wait during startup; may be nil

	parser EntryParser // set only in the server's process
}

// StartServer starts a long-running cluster in the background and returns when it is ready or has failed.
func StartServer(ctx context.Context, o StartOptions) error {
	cmd, err := startServer(ctx, o)
	if err != nil {
		return err
	}
	return cmd.Process.Release()
}

// ServeForeground runs a long-running cluster until ctx ends or the cluster is stopped. It calls ready once the cluster
// has started.
func ServeForeground(ctx context.Context, o StartOptions, ready func()) error {
	cmd, err := startServer(ctx, o)
	if err != nil {
		return err
	}
	ready()
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	return cmd.Wait()
}

// startServer starts the server process of a cluster, and waits until the cluster is ready or has failed.
func startServer(ctx context.Context, o StartOptions) (*exec.Cmd, error) {
	cmd, report, err := serverCommand(o)
	if err != nil {
		return nil, err
	}
	defer report.Close()
	// Start a new session, so that closing the terminal cannot leave the cluster half stopped, and Ctrl-C reaches only
	// the command that started the server.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start cluster: %w", err)
	}
	for _, f := range cmd.ExtraFiles {
		f.Close()
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	rep, err := o.awaitStart(report)
	if err != nil {
		_ = cmd.Wait()
		log := filepath.Join(o.Dir, "up.log")
		err := fmt.Errorf("start cluster: the server exited before the cluster was ready; see %s", log)
		return nil, errors.Join(err, context.Cause(ctx))
	}
	if rep.Error == "" {
		return cmd, nil
	}
	_ = cmd.Wait() // wait, so that the server has exited before its failure is reported
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return nil, rep.err()
}

// awaitStart returns the server's final startup reply. It prints the progress messages that precede that reply.
func (o StartOptions) awaitStart(report io.Reader) (reply, error) {
	replies := json.NewDecoder(bufio.NewReader(report))
	for {
		var rep reply
		if err := replies.Decode(&rep); err != nil || rep.Note == "" {
			return rep, err
		}
		if o.Progress != nil {
			fmt.Fprintln(o.Progress, rep.Note)
		}
	}
}

// serverCommand prepares the server process of a long-running cluster. The process reads its plan from stdin, because
// plan.json lacks the secrets, and reports its startup on the returned pipe.
func serverCommand(o StartOptions) (*exec.Cmd, *os.File, error) {
	if err := testbed.MakeRunDir(o.Dir, o.Plan); err != nil {
		return nil, nil, err
	}
	if err := run.WriteFileDurably(filepath.Join(o.Dir, run.PlanFile), plan.Encode(o.Plan)); err != nil {
		return nil, nil, &testbed.DirError{Dir: o.Dir, Err: err}
	}
	log, err := os.OpenFile(filepath.Join(o.Dir, "up.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, nil, &testbed.DirError{Dir: o.Dir, Err: err}
	}
	defer log.Close()
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.Command(o.Exe, "_up", "-dir", o.Dir, "-id", o.Short, "-wait", o.Wait.String(),
		fmt.Sprintf("-blind=%t", o.Blind))
	cmd.Stdin = bytes.NewReader(plan.Encode(o.Plan))
	cmd.Env = append(os.Environ(), secret.Environ()...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.ExtraFiles = []*os.File{w}
	return cmd, r, nil
}

// ServeMain is the main function of the server process of a long-running cluster.
func ServeMain(args []string, parser EntryParser) int {
	fl := flag.NewFlagSet("_up", flag.ContinueOnError)
	dir := fl.String("dir", "", "run directory")
	id := fl.String("id", "", "short id")
	wait := fl.Duration("wait", 0, "readiness timeout")
	noTelemetry := fl.Bool("blind", false, "do not measure the cluster")
	if err := fl.Parse(args); err != nil {
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ready := os.NewFile(3, "ready")
	unix.CloseOnExec(3)
	o := StartOptions{Dir: *dir, Short: *id, Exe: "/proc/self/exe", Wait: *wait, Blind: *noTelemetry, parser: parser}
	if err := serve(ctx, o, ready); err != nil {
		// If the cluster had already become ready, the pipe is closed, and the error reaches only the log.
		_ = json.NewEncoder(ready).Encode(reply{}.withError(err))
		fmt.Fprintln(os.Stderr, "brownout:", secret.Mask(err.Error()))
		return 1
	}
	return 0
}

// serve reads a plan from stdin and runs its cluster until the cluster is stopped. It reports the startup on ready.
func serve(ctx context.Context, o StartOptions, ready *os.File) (err error) {
	dir := o.Dir
	if err := outputdir.RegisterOutputDir(dir, outputdir.Private); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, outputdir.ChownOutputDir(dir)) }()
	p := new(plan.Plan)
	if err := json.NewDecoder(os.Stdin).Decode(p); err != nil {
		return fmt.Errorf("read the plan: %w", err)
	}
	events, err := testbed.NewEventLog(filepath.Join(dir, run.EventsFile), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, events.Close()) }()
	cfg, err := testbed.ClusterConfig(p)
	if err != nil {
		return err
	}
	_ = testbed.AllowAnyStep(&cfg, p) // an action whose program is missing fails when it is requested
	events.GroupsByNode = testbed.GroupsByNode(cluster.NewNodes(dir, cfg.Groups))
	c := clock.StartNow()
	events.Start(c)
	cfg.Emit = func(e run.Event) {
		events.Emit(e)
		if e.Type == run.Note {
			// Ignore the error: the write fails once the cluster is up and the pipe is closed.
			_ = json.NewEncoder(ready).Encode(reply{Note: e.Text})
		}
	}
	o.Plan = p
	return withCluster(ctx, o, cfg, func(cl *cluster.Cluster) error {
		withoutTimeline := &plan.Plan{Target: p.Target}
		if err := testbed.WatchFormation(withoutTimeline, cl).ConfirmLeaders(ctx); err != nil {
			return err
		}
		return serveCluster(ctx, o, cl, c, events.Emit, ready)
	})
}

// withCluster starts a cluster and stops it after use. Unless cfg chooses a disk, the disks support every fault.
func withCluster(
	ctx context.Context, o StartOptions, cfg cluster.Config, use func(*cluster.Cluster) error,
) (err error) {
	if emit := cfg.Emit; emit != nil && o.Progress != nil {
		cfg.Emit = func(e run.Event) {
			emit(e)
			if e.Type == run.Note {
				fmt.Fprintln(o.Progress, e.Text)
			}
		}
	}
	journal, err := undo.CreateJournal(filepath.Join(o.Dir, run.CleanupFile), undo.Revert)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, journal.Unwind()) }()
	cfg.ID = o.Short
	cfg.Dir = o.Dir
	cfg.Exe = o.Exe
	cfg.Journal = journal
	cfg.Ready = cmp.Or(o.Wait, cfg.Ready)
	if cfg.Disk == "" {
		disk := testbed.DiskForAnyFault(o.Plan)
		cfg.Disk = disk.Disk
		cfg.Keep = disk.Keep
	}
	cl, err := cluster.Up(ctx, cfg)
	if err != nil {
		return fmt.Errorf("start cluster: %w", err)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), testbed.StopTimeout)
		defer cancel()
		err = errors.Join(err, cl.Down(ctx))
	}()
	testbed.ArmDisks(ctx, cl)
	return use(cl)
}

// serveCluster writes to the pipe ready that the cluster is up, and then serves requests until the cluster is stopped.
func serveCluster(
	ctx context.Context, o StartOptions, cl *cluster.Cluster, c clock.Clock, emit func(run.Event), ready *os.File,
) error {
	p := o.Plan
	nemesis, err := faults.NewNemesis(ctx, faults.Bed{
		Cluster: cl, Clock: c, Seed: p.Seed, Emit: emit, Network: p.Network, Exe: o.Exe, Expand: program.ActionArgv,
	})
	if err != nil {
		return err
	}
	h := &Server{ID: o.Short, Kind: p.Target.Kind, Dir: o.Dir, Cluster: cl, Nemesis: nemesis}
	h.Steps = &Steps{Parser: o.parser, Plan: p}
	nemesis.PrepareForRequests(ctx)
	if !o.Blind {
		h.prober = &latencyProber{plan: p, cluster: cl, dir: o.Dir, clock: c, passive: !hasClient(p, cl)}
		h.watcher = &observe.Watcher{
			Nodes: testbed.MonitoredSubjects(cl), Clock: c, Clients: h.prober.run,
			OwnCPU: func() time.Duration { return telemetry.CPUTime(0) + testbed.ClusterCPUTime(cl) },
			Leader: func() string { return cl.Leaders()[0] },
		}
	}
	l, err := h.Listen()
	if err != nil {
		return err
	}
	if err := json.NewEncoder(ready).Encode(reply{ID: o.Short}); err != nil {
		l.Close()
		return err
	}
	ready.Close()
	return h.Serve(ctx, l)
}
