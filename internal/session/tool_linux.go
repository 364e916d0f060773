package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/tool"
)

// A toolLoad is the [loadSource] that runs an external load tool, which the scenario names.
type toolLoad struct {
	*tool.Load // nil until Prepare has started the tool
	s          *session

	healthSince      time.Duration // the value of since in the latest call of Health
	earlierSuccesses int64         // number of successful operations that may have been sent before healthSince
}

// Prepare starts the load tool and waits until the tool works.
func (t *toolLoad) Prepare(ctx context.Context) error {
	s := t.s
	o, err := s.commands.ToolOptions()
	if err != nil {
		return err
	}
	o.Emit = s.events.Emit
	t.Load, err = tool.Start(ctx, o)
	if isLoadToolFailure(err) {
		s.events.Emit(run.Event{Type: run.ToolFailed}.WithError(err))
	}
	return err
}

func (t *toolLoad) Run(ctx context.Context) (workload.Report, error) {
	return t.Load.Run(ctx, t.s.clock)
}

// toolReportDelay is how long an external load tool usually takes to include an operation in its progress reports.
const toolReportDelay = time.Second

// Health reports the store as healthy if the tool's total number of successful operations is growing. The tool reports
// operations late, so Health ignores the successes that are reported before since+toolReportDelay.
func (t *toolLoad) Health(_ context.Context, since, now time.Duration) workload.Health {
	ok := t.Progress().OK
	if since != t.healthSince || now < since+toolReportDelay {
		t.healthSince = since
		t.earlierSuccesses = ok
	}
	return workload.Health{Served: ok > t.earlierSuccesses, Stable: ok > t.earlierSuccesses}
}

func (t *toolLoad) CPUTime() time.Duration {
	if t.Load == nil {
		return 0
	}
	return t.Load.CPUTime()
}

func (t *toolLoad) Finish(ctx context.Context) error {
	if t.Load == nil {
		return nil
	}
	return t.Load.Finish(ctx)
}

func isLoadToolFailure(err error) bool {
	_, ok := errors.AsType[*tool.StartupError](err)
	return ok
}

// runChecks runs the scenario's check commands in order and records each outcome.
func (s *session) runChecks(ctx context.Context) error {
	acknowledged, err := s.writeAcknowledged()
	if err != nil {
		return fmt.Errorf("write %s: %w", run.AcknowledgedFile, err)
	}
	for i, c := range s.Plan.Checks {
		record := func(node string, exec func(context.Context) (int, string, error)) {
			limited, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("timeout after %v", c.Timeout))
			defer cancel()
			defer cluster.StartWait(s.events.Emit, "the check "+c.Name).End()
			began := time.Now()
			code, tail, err := exec(limited)
			d := run.CheckData{Index: i, ExitCode: code, Output: tail, DurationNS: int64(time.Since(began))}
			text := fmt.Sprintf("check %s: exit code %d", c.Name, code)
			if err != nil {
				d.Error = cmp.Or(context.Cause(limited), err).Error()
				text = fmt.Sprintf("check %s: %s", c.Name, d.Error)
			}
			if ctx.Err() == nil {
				s.events.Emit(run.Event{Type: run.CheckRan, Node: node, Text: text, Data: run.Pack(d)})
			}
		}
		if c.On == "" {
			record("", func(ctx context.Context) (int, string, error) {
				return s.commands.Check(ctx, withAcknowledged(c, acknowledged))
			})
			continue
		}
		names, err := cluster.Select(c.On, s.cluster.AllStatuses(ctx), seed.Stream(s.Plan.Seed, "check "+c.Name))
		if err != nil {
			record("", func(context.Context) (int, string, error) { return 0, "", err })
		}
		for _, name := range names {
			record(name, func(ctx context.Context) (int, string, error) {
				return s.runCheckOnNode(ctx, name, c, acknowledged)
			})
		}
	}
	return nil
}

// runCheckOnNode runs a check command on a node, with the node's user and environment. acknowledged is the path of
// [run.AcknowledgedFile], or "".
func (s *session) runCheckOnNode(
	ctx context.Context, name string, c plan.Check, acknowledged string,
) (code int, tail string, err error) {
	n, ok := s.cluster.Node(name)
	if !ok {
		return 0, "", fmt.Errorf("%s is not a node", name)
	}
	onNode, remove := s.copyAcknowledgedTo(n, acknowledged)
	defer remove()
	var argv []string
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		argv = append(argv, name+"="+c.Env[name])
	}
	if argv != nil {
		argv = slices.Insert(argv, 0, "env")
	}
	argv = append(argv, c.Command...)
	v := s.commands.Values(0)
	for i := range argv {
		argv[i] = v.Expand(argv[i])
	}
	var env []string
	if onNode != "" {
		env = []string{acknowledgedVariable + "=" + onNode}
	}
	r, err := n.ExecWithEnv(ctx, env, program.StepArgv(n, argv)...)
	return r.Code, r.Tail, testbed.WrapStepError("run on "+name, err)
}
