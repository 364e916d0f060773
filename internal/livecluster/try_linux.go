package livecluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/httpload"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/tool"
)

const (
	// probeReplyPollInterval is how often the nodes' latest replies to readiness and leader probes are read.
	probeReplyPollInterval = 20 * time.Millisecond
	// maxRepeatsShown is the number of different raw replies of a node that are shown while their interpretation stays
	// the same.
	maxRepeatsShown = 3
	// operationTimeout is how long each operation is retried, because a store may report ready before it serves
	// requests.
	operationTimeout = 10 * time.Second
	retryInterval    = 200 * time.Millisecond
	loadToolDuration = 2 * time.Second
	logTailLines     = 10
)

// A Rehearsal takes the steps of a run up to its load; see package session.
type Rehearsal interface {
	// Config returns the configuration with which a run would start the cluster.
	Config() (cluster.Config, error)
	// Prepare prepares the faults and connects the load's clients. profile is nil without a key-value API over HTTP.
	Prepare(ctx context.Context, c *cluster.Cluster, profile *kvapi.Profile) error
	// Shortfall returns the capacity that Prepare has measured if it is too low for the load, or else 0.
	Shortfall() float64
}

// A trySession holds the state of one call of [TryScenario].
type trySession struct {
	StartOptions
	startedAt time.Time
	show      func(Step)
	warnings  []string

	readableReplicas []string
	apiProfile       *kvapi.Profile
	canSelectLeader  bool
	suggestedRate    float64

	mu           sync.Mutex
	steps        []Step
	crashes      []crash
	repeatCounts map[[2]string]int // number of consecutive steps with the same interpretation, keyed by step kind and node
}

// TryScenario implements "brownout try". It starts a plan's cluster, sends each operation of the workload or briefly
// runs the load tool, rehearses the start of a run, and stops the cluster. It passes each step to show as it happens.
// The result is complete even if TryScenario returns an error.
func TryScenario(ctx context.Context, o StartOptions, rehearsal Rehearsal, show func(Step)) (TryResult, error) {
	t := &trySession{StartOptions: o, startedAt: time.Now(), show: show, repeatCounts: map[[2]string]int{}}
	cfg, err := rehearsal.Config()
	if err == nil {
		err = testbed.MakeRunDir(o.Dir, o.Plan)
	}
	if err != nil {
		return TryResult{Steps: []Step{}, Error: err.Error()}, err
	}
	nodes := cluster.NewNodes(o.Dir, cfg.Groups)
	t.showCommands(nodes)
	watching, stop := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() {
		for tick := time.Tick(probeReplyPollInterval); watching.Err() == nil; <-tick {
			t.showProbeReplies(nodes)
		}
	})
	stopPolling := sync.OnceFunc(func() { stop(); watch.Wait(); t.showProbeReplies(nodes) })
	cfg.Emit = t.showEvent
	err = withCluster(ctx, o, cfg, func(c *cluster.Cluster) error {
		stopPolling()
		t.showStatuses(ctx, c)
		sendLoad := t.sendOperations
		if !o.Plan.Load.Source().Adjustable {
			sendLoad = t.runLoadTool
		}
		if err := t.watchTraffic(ctx, c, func() error { return sendLoad(ctx, c) }); err != nil {
			return t.blameLeaderProbe(ctx, c, err)
		}
		if err := t.showLeader(ctx, c); err != nil {
			return err
		}
		t.showPositions(ctx, c)
		if err := t.showChecks(ctx, c); err != nil {
			return err
		}
		return cmp.Or(t.rehearse(ctx, c, rehearsal), t.reportCrashes())
	})
	stopPolling()
	if err == nil {
		return TryResult{
			OK:              true,
			Steps:           t.steps,
			Warnings:        t.warnings,
			CanSelectLeader: t.canSelectLeader,
			SuggestedRate:   t.suggestedRate,
		}, nil
	}
	tried := TryResult{
		Steps:  t.steps,
		Error:  testbed.ExplainDisagreement(o.Plan.Target, err).Error(),
		Remedy: suggestRemedy(err, t.steps),
		Logs:   map[string]string{},
	}
	for _, n := range nodes {
		if tail := n.LogTail(logTailLines); tail != "" {
			tried.Logs[n.Name()] = tail
		}
	}
	if failed, isNotReady := errors.AsType[*cluster.NotReadyError](err); isNotReady && o.Plan.Target.Program != nil {
		program := o.Plan.Target.Program
		shown := slices.Concat(program.Command, program.Show)
		scenarioDir := os.DirFS(filepath.Dir(o.Plan.File))
		tried.Remedy = cmp.Or(suggestShow(tried.Logs[failed.Node], scenarioDir, shown), tried.Remedy)
	}
	return tried, err
}

// addStep records and shows a step, unless it repeats the previous step of the same kind and node.
func (t *trySession) addStep(s Step, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.At = time.Since(t.startedAt)
	if err != nil {
		s.Error = err.Error()
		s.ErrorSummary = run.FirstLine(run.ErrorSummary(err))
	}
	key := [2]string{s.Kind, s.Node}
	for _, last := range slices.Backward(t.steps) {
		if last.Kind != s.Kind || last.Node != s.Node {
			continue
		}
		if last.Request != s.Request || s.Argv != nil || last.Interpretation != s.Interpretation ||
			(last.Error == "") != (s.Error == "") {
			t.repeatCounts[key] = 0
		} else if (last.RawOutput == s.RawOutput && last.Error == s.Error) || t.repeatCounts[key] >= maxRepeatsShown {
			return
		}
		break
	}
	t.repeatCounts[key]++
	t.steps = append(t.steps, s)
	t.show(s)
}

func (t *trySession) showCommands(nodes []*cluster.Node) {
	for _, n := range nodes {
		c := n.Target().Command(n)
		if len(c.Init) > 0 {
			t.addStep(Step{Kind: StepInit, Node: n.Name(), Argv: c.Init}, nil)
		}
		t.addStep(Step{Kind: StepCommand, Node: n.Name(), Argv: c.Argv}, nil)
	}
	for _, s := range t.Plan.Target.Setup {
		t.addStep(Step{Kind: StepSetup, Node: s.On, Argv: s.Command}, nil)
	}
}

func (t *trySession) showEvent(e run.Event) {
	switch e.Type {
	case run.NodeStarted:
		t.addStep(Step{Kind: StepNode, Node: e.Node, Interpretation: "started"}, nil)
	case run.NodeExited:
		cause := e.Text
		if d, err := run.Unpack[run.ExitData](e); err == nil && d.Expected {
			t.addStep(Step{Kind: StepNode, Node: e.Node, Interpretation: "exited: " + cause}, nil)
		} else {
			t.addStep(Step{Kind: StepNode, Node: e.Node}, errors.New("exited: "+cause))
			t.noteCrash(e, d.Restarted)
		}
	case run.StepDone:
		t.addStep(Step{Kind: StepSetup, Node: e.Node, Interpretation: e.Text}, nil)
	}
}

// showProbeReplies shows each node's latest replies to the scenario's readiness and leader probes.
func (t *trySession) showProbeReplies(nodes []*cluster.Node) {
	for _, n := range nodes {
		if answerer, ok := n.Target().(program.ProbeReporter); ok {
			for _, a := range answerer.Answers(n.Name()) {
				t.addStep(Step{
					Kind: a.Probe, Node: n.Name(), Request: a.Request, RawOutput: a.Response,
					Interpretation: a.Interpretation,
				}, a.Err)
			}
		}
	}
}

// showStatuses shows the readiness and role of each node that runs a built-in target. For other targets,
// showProbeReplies shows the replies to the scenario's probes instead.
func (t *trySession) showStatuses(ctx context.Context, c *cluster.Cluster) {
	for _, st := range c.AllStatuses(ctx) {
		n, _ := c.Node(st.Node)
		if _, ok := n.Target().(program.ProbeReporter); ok {
			continue
		}
		t.addStep(Step{Kind: StepReady, Node: st.Node, Interpretation: "ready"}, st.Err)
		if st.Leader != "" && st.Leader != st.Node {
			st.Role += " of " + st.Leader
		}
		if st.Role != "" {
			t.addStep(Step{Kind: StepLeader, Node: st.Node, Interpretation: st.Role}, nil)
		}
	}
}

func (t *trySession) sendOperations(ctx context.Context, c *cluster.Cluster) error {
	clients, err := newClientFactory(t.Plan, c, t.Dir)
	if errors.Is(err, errNoClient) {
		t.addStep(Step{Kind: StepClient, Interpretation: "no write and no read: " + err.Error()}, nil)
		return nil
	} else if err != nil {
		return err
	}

	showProof := func(node, claim string) {
		t.addStep(Step{Kind: StepClient, Node: node, Interpretation: claim}, nil)
	}
	if err := clients.prepare(ctx, t.Plan, c, kvapi.PrepareOptions{OnProof: showProof}); err != nil {
		t.addStep(Step{Kind: StepClient}, err)
		return err
	}

	t.apiProfile = clients.apiProfile

	client, err := clients.dial(ctx)
	if err != nil {
		t.addStep(Step{Kind: StepClient}, err)
		return err
	}
	clients.workload.Try(clients.load, func(req history.Request, want string) (rep history.Reply) {
		if err == nil {
			rep, err = t.sendWithRetries(ctx, client, req, want)
		}
		return rep
	})
	_ = client.Close() // The server may serve one connection at a time.
	if err != nil {
		return err
	}

	if t.Plan.Load.HTTP.ReadsBack() {
		return t.runPreflight(ctx, c, clients)
	}
	if route := testbed.ReplicaRoute(t.Plan, c, clients.apiProfile); route != nil {
		t.readableReplicas = workload.FindReadableReplicas(ctx, clients.dialer, clients.cluster, *route, t.Plan.Load.Timeout)
	}
	return nil
}

// stepOf returns the step that describes a request.
func (t *trySession) stepOf(req history.Request) Step {
	if h := t.Plan.Load.HTTP; h != nil {
		r := h.Requests[slices.IndexFunc(h.Requests, func(r plan.HTTPRequest) bool { return r.Name == string(req.Kind) })]
		return Step{
			Kind:    StepRequest,
			Request: fmt.Sprintf("%s: %s %s", r.Name, r.Method, httpload.Expand(r.Path, req)),
		}
	}
	words := strings.Fields(fmt.Sprintln(req.Kind, req.Key, req.Value, req.Data))
	s := Step{Kind: StepWrite, Request: strings.Join(words, " ")}
	if req.Kind.IsRead() {
		s.Kind = StepRead
	}
	return s
}

// sendWithRetries repeats a request until it succeeds with a reply that contains want.
func (t *trySession) sendWithRetries(
	ctx context.Context, c workload.Client, req history.Request, want string,
) (history.Reply, error) {
	for end := time.Now().Add(operationTimeout); ; {
		once, cancel := context.WithTimeout(ctx, max(t.Plan.Load.Timeout, probeRequestTimeout))
		began := time.Now()
		rep := c.Do(once, req)
		cancel()
		s := t.stepOf(req)
		s.Node = rep.Node
		s.RawOutput = string(rep.Data)
		err := error(nil)
		if rep.Found != nil {
			s.RawOutput = *rep.Found
		}
		switch {
		case rep.Outcome != history.OK:
			err = fmt.Errorf("%s: %v", rep.Outcome, rep.Err)
		case want != "" && req.Kind == history.Get && rep.Found == nil:
			err = fmt.Errorf("the key is absent, although the write of %q succeeded", want)
		case want != "" && req.Kind == history.Get && s.RawOutput != want &&
			!endsWithAppendedElement(s.RawOutput, want):
			err = fmt.Errorf("the value is not the written %q", want)
		case !strings.Contains(s.RawOutput, want):
			err = fmt.Errorf("the reply lacks %s", want)
		default:
			s.Interpretation = fmt.Sprint("ok in ", time.Since(began).Round(10*time.Microsecond))
		}
		t.addStep(s, err)
		if err == nil {
			return rep, nil
		} else if time.Now().After(end) {
			return rep, fmt.Errorf("the %s failed for %v: %w", s.Kind, operationTimeout, err)
		}
		select {
		case <-ctx.Done():
			return rep, context.Cause(ctx)
		case <-time.After(retryInterval):
		}
	}
}

// endsWithAppendedElement reports whether element has the form that an append operation adds (it begins with "+"), and
// value ends with it.
func endsWithAppendedElement(value, element string) bool {
	return strings.HasPrefix(element, "+") && strings.HasSuffix(value, element)
}

// runLoadTool runs workload.command in the same way as a real run, and shows the measured request counts.
func (t *trySession) runLoadTool(ctx context.Context, c *cluster.Cluster) (err error) {
	o, err := (&testbed.UserCommands{Plan: t.Plan, Cluster: c, Exe: t.Exe, Run: t.Short, Dir: t.Dir}).ToolOptions()
	if err != nil {
		return err
	}
	s := Step{Kind: StepLoad, Argv: o.Command(loadToolDuration).Argv}
	if t.Plan.Load.IsSteered() {
		s.Interpretation = "not started, because it injects faults; brownout run starts it"
		t.addStep(s, nil)
		return nil
	}

	var report run.Tool
	o.TimelineLength = loadToolDuration
	o.Emit = func(e run.Event) {
		if e.Type == run.ToolReport {
			report, _ = run.Unpack[run.Tool](e)
		}
	}
	load, err := tool.Start(ctx, o)
	var counts workload.Report
	if err == nil {
		counts, err = load.Run(ctx, clock.StartNow())
	}
	if load != nil {
		err = errors.Join(err, load.Finish(ctx))
	}
	if err != nil {
		t.addStep(s, errors.New(run.FirstLine(run.ErrorSummary(err))))
		return err
	}
	var output tool.TailWriter
	if b, err := os.ReadFile(filepath.Join(t.Dir, run.LoadLogFile)); err == nil {
		_, _ = output.Write(b)
	}
	s.RawOutput = output.String()
	s.Interpretation = fmt.Sprintf("%d requests ok, %d failed, %d unknown in %v; source: %s",
		counts.OK, counts.Fail, counts.Unknown, loadToolDuration, run.Load{Tool: &report}.Origin())
	t.addStep(s, nil)
	return nil
}
