package fix

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/clock"
	"brownout/internal/plan"
)

// defaultStopGracePeriod is how long a node may take to exit before it is killed, unless the action sets "grace".
const defaultStopGracePeriod = 10 * time.Second

// restartNodes restarts nodes one at a time, and verifies each before the next.
func restartNodes(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	grace := cmp.Or(f.Params.Duration("grace"), defaultStopGracePeriod)
	f.For = max(f.For, nodeTimeout+grace)
	var killed []*cluster.Node
	err := forEachNode(ctx, b, nodes, f, func(ctx context.Context, n *cluster.Node) error {
		forced, err := restartNode(ctx, b, n, f, grace)
		if forced {
			killed = append(killed, n)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		values := map[string]any{"restarted": len(nodes)}
		why := joinNames(nodes) + " restarted" + caughtUpSuffix(ctx, nodes...)
		if f.Params.Has("gogc") || f.Params.Has("memory_bytes") {
			r, answer, err := verifyGCSettings(ctx, nodes, f)
			if err != nil || !answer.Yes {
				return r, answer, err
			}
			maps.Copy(values, r.Values)
			why += "; " + answer.Why
		}
		if len(f.Config) > 0 {
			r, answer, err := verifySettings(ctx, nodes, f.Config)
			if err != nil || !answer.Yes {
				return r, answer, err
			}
			maps.Copy(values, r.Values)
			why += "; " + answer.Why
		}
		if killed != nil {
			values["killed"] = joinNames(killed)
			why += fmt.Sprintf("; %s needed SIGKILL after %v", joinNames(killed), grace)
		}
		return fault.AnswerYes(values, "%s", why)
	}, nil
}

// restartNode restarts one node, and reports whether the node ignored its stop signal. If the node does not start with
// its new settings, it gets the old ones back. That counts as a rejection of the settings, not as a crash.
func restartNode(ctx context.Context, b *fault.Bench, n *cluster.Node, f plan.Fix, grace time.Duration) (bool, error) {
	if n.Membership() != cluster.Member {
		return false, errors.New("the node is not a member")
	}
	if err := retry(ctx, "wait for it to run", func() error { return checkRunning(n) }); err != nil {
		return false, err
	}
	undo, err := configureNextStart(ctx, b, n, f)
	if err != nil {
		return false, err
	}
	stepDown(ctx, b, n)
	n.AllowExit(undo != nil)
	defer n.AllowExit(false)
	// Complete a restart that has begun even if ctx ends, because a node that stays down would be a fault of its own.
	restartCtx, cancel := withNodeTimeout(context.WithoutCancel(ctx), f)
	defer cancel()
	forced, err := stopAndStart(restartCtx, b, n, grace)
	if err != nil && undo != nil {
		if !n.Running() {
			err = &cluster.Rejection{Message: exitReason(n, err)}
		}
		undo()
		rollbackCtx, cancel := withNodeTimeout(context.WithoutCancel(ctx), f)
		defer cancel()
		if _, rollbackErr := stopAndStart(rollbackCtx, b, n, grace); rollbackErr != nil {
			return forced, fmt.Errorf("%w; it does not start with its earlier settings either: %s", err,
				oneLineMessage(rollbackErr))
		}
		return forced, fmt.Errorf("%w; it runs with its earlier settings again", err)
	}
	if err == nil {
		n.AllowExit(false)
		err = waitCaughtUp(ctx, b, n)
	}
	if err == nil {
		err = runVerifyCommand(ctx, b, f, n, n)
	}
	return forced, err
}

// exitReason returns why n exited with its new settings. If the last line of its log only introduces a usage text, the
// reason is taken from the first line.
func exitReason(n *cluster.Node, exit error) string {
	why := strings.TrimPrefix(oneLineMessage(exit), n.Name()+" ")
	log, err := os.Open(filepath.Join(n.Dir(), "stderr.log"))
	if err != nil {
		return why
	}
	defer log.Close()
	from, _ := n.LogStart()
	// Ignore the error, because a line without its newline is still useful.
	first, _ := bufio.NewReader(io.NewSectionReader(log, from, 400)).ReadString('\n')
	if i := strings.LastIndex(strings.TrimSuffix(why, ":"), ": "); i >= 0 && strings.HasSuffix(why, ":") {
		why = why[:i] + ": " + strings.TrimSpace(first)
	}
	return why
}

func checkRunning(n *cluster.Node) error {
	if !n.Running() {
		return cluster.ErrNotRunning
	}
	return nil
}

// configureNextStart changes the settings, command line and environment that n's next start uses. undo is nil if
// nothing changes.
func configureNextStart(ctx context.Context, b *fault.Bench, n *cluster.Node, f plan.Fix) (undo func(), err error) {
	saveGCSettings(b, n, f)
	if len(f.Config) == 0 {
		return overrideCommand(n, f.Commands), nil
	}
	t, ok := n.Target().(cluster.Resettable)
	if !ok {
		return nil, errors.New("its target has no per-node settings")
	}
	var have map[string]string
	err = retry(ctx, "read its settings", func() (err error) { have, err = t.InForce(ctx, n); return err })
	if err != nil {
		return nil, err
	}
	before := map[string]string{}
	for name := range f.Config {
		before[name] = have[name]
	}
	_, err = t.Reset(n, f.Config)
	return func() { _, _ = t.Reset(n, before) }, err // cannot fail: the old settings were valid
}

// overrideCommand gives n the command line and environment of c, which may be nil. undo is nil if nothing changes.
func overrideCommand(n *cluster.Node, c *plan.Commands) (undo func()) {
	t, ok := n.Target().(cluster.Overridable)
	if !ok || c == nil || (c.Node == nil && c.Env == nil) {
		return nil
	}
	return t.Override(n, c.Node, c.Env)
}

// stopAndStart stops n, starts it and waits until it is ready. If a fault kills n meanwhile, the heal of that fault
// starts n.
func stopAndStart(ctx context.Context, b *fault.Bench, n *cluster.Node, grace time.Duration) (forced bool, err error) {
	faults := process.BenchOf(b)
	down, err := faults.Downs.Inject(ctx, []string{n.Name()}, nil,
		func(fault.Dose) (syscall.Signal, error) { return process.NoSignal, nil })
	if err != nil {
		return false, err
	}
	startCount := n.Lives()
	began := time.Now()
	err = n.Terminate(ctx, grace)
	forced = time.Since(began) >= grace
	if err = errors.Join(err, down.Heal(ctx)); err != nil {
		return forced, err
	}
	for {
		if err := faults.WaitReadyAfterRestart(ctx, n); err != nil {
			return forced, err
		}
		if n.Lives() > startCount && !faults.Downs.IsKeptDown(n.Name()) {
			return forced, nil
		}
		if !clock.Sleep(ctx, pollInterval) {
			return forced, &fault.InconclusiveError{Why: "a fault keeps the node down"}
		}
	}
}
