package pidtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/livecluster"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// A scorer holds the state of one call of [Run].
type scorer struct {
	Options
	Score
	rand  *rand.Rand
	suite string
	dir   string
}

// Run scores the diagnosis on each of the servers in opt.Suites. It needs root.
func Run(ctx context.Context, opt Options) (Score, error) {
	t := &scorer{Options: opt}
	for _, t.suite = range opt.Suites {
		number := slices.Index(Suites, t.suite)
		if number < 0 {
			return t.Score, fmt.Errorf("unknown suite %q: want %s", t.suite, strings.Join(Suites, ", "))
		}
		t.rand = rand.New(rand.NewPCG(opt.Seed, uint64(number)))
		var err error
		if t.dir, err = os.MkdirTemp("/var/tmp", "bo-pidtest-"); err != nil { // not /tmp, which may be in memory
			return t.Score, err
		}
		if server, ok := standaloneServers[t.suite]; ok {
			err = t.scoreStandaloneServer(ctx, server)
		} else {
			err = t.scoreCluster(ctx)
		}
		if err = errors.Join(err, os.RemoveAll(t.dir)); err != nil {
			return t.Score, fmt.Errorf("%s: %w", t.suite, err)
		}
	}
	return t.Score, nil
}

// randomBetween returns a random integer from low to high, inclusive.
func (t *scorer) randomBetween(low, high int) int { return low + t.rand.IntN(high-low+1) }

// runBrownout runs a brownout command, and decodes its JSON output into result unless result is nil.
func (t *scorer) runBrownout(ctx context.Context, result any, args ...string) error {
	if result != nil {
		args = append(args, "-o", "json")
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, t.BinaryPath, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("brownout %s: %w: %s", strings.Join(args, " "), err, stderr.Bytes())
	}
	if result == nil {
		return nil
	}
	return json.Unmarshal(out, result)
}

func (t *scorer) diagnose(ctx context.Context, args ...string) (d run.Diagnosis, err error) {
	err = t.runBrownout(ctx, &d, append([]string{"diagnose", "--for", t.ObserveFor.String()}, args...)...)
	if err == nil && d.Bottleneck == nil {
		err = errors.New("the diagnosis has no bottleneck")
	}
	return d, err
}

// scoreCase counts and prints the outcome of one case. culprit is the true cause of slowness, or "" for a healthy
// server. node is a substring of the name of the node that the diagnosis should blame.
func (t *scorer) scoreCase(name, culprit, node string, d run.Diagnosis) error {
	b := d.Bottleneck
	verdict := "right"
	switch {
	case culprit == "":
		t.Healthy++
		if d.Answer != run.AnswerNoSlowdown {
			t.FalsePositives++
			verdict = "WRONG"
		}
	case b.Culprit == culprit && strings.Contains(b.Node, node):
		t.Faulty++
		t.Correct++
	default:
		t.Faulty++
		verdict = "WRONG"
	}
	fmt.Fprintf(t.Out, "%s  %s: %s\n       %s\n", verdict, t.suite, name, b.Text)
	if t.SaveDir == "" {
		return nil
	}
	text, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(t.SaveDir, fmt.Sprintf("%s-%d.json", t.suite, t.Faulty+t.Healthy)), text, 0o644)
}

// scoreCluster injects faults into the nodes of "brownout up", and scores a diagnosis that is given only their pids.
func (t *scorer) scoreCluster(ctx context.Context) (err error) {
	var info livecluster.Info
	if err := t.runBrownout(ctx, &info, "up", "--target", t.suite, "--out", filepath.Join(t.dir, "up")); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.runBrownout(context.WithoutCancel(ctx), nil, "down", "-c", info.ID)) }()
	args := []string{"--pid"}
	names := map[string]string{}
	leader := ""
	for _, n := range info.Nodes {
		children, err := proc.Children(n.Init)
		if err != nil || len(children) == 0 {
			return errors.Join(fmt.Errorf("%s has no process", n.Name), err)
		}
		args, names[n.Name] = append(args, strconv.Itoa(children[0])), fmt.Sprintf("[%d]", children[0])
		if n.Role == "leader" {
			leader = n.Name
		}
	}
	anyNode := func() string { return info.Nodes[t.rand.IntN(len(info.Nodes))].Name }
	for _, c := range []struct {
		culprit, node, fault string
		intensity            int
	}{
		{},
		{run.CulpritDisk, anyNode(), "disk.delay on=%s op=fsync add=%dms", t.randomBetween(8, 60)},
		{run.CulpritNetwork, anyNode(), "net.delay from=%s to=all add=%dms", t.randomBetween(3, 30)},
		{run.CulpritNetwork, leader, "net.delay from=%s plane=client add=%dms", t.randomBetween(3, 30)},
		{run.CulpritNetwork, leader, "net.loss from=%s to=all percent=%d%%", t.randomBetween(5, 20)},
		{run.CulpritCPU, leader, "cpu.contend on=%s burners=%d weight=20480", t.randomBetween(4, 16)},
		{run.CulpritNetwork, leader, "net.rate from=%s to=all limit=%dkbit/s", t.randomBetween(8, 24)},
		{run.CulpritMemory, leader, "memory.pressure on=%s limit=%dMiB", t.randomBetween(4, 16)},
		{run.CulpritThrottling, anyNode(), "cpu.quota on=%s percent=%d%% period=1s", 1},
		// This case comes last, because it can kill the node.
		{run.CulpritMemory, leader, "memory.stall on=%s length=%ds every=3s", 2},
	} {
		var fault string
		if c.culprit != "" {
			fault = fmt.Sprintf(c.fault, c.node, c.intensity)
			if err := t.runBrownout(ctx, nil, strings.Fields("fault add -c "+info.ID+" "+fault)...); err != nil {
				return err
			}
		}
		d, err := t.diagnose(ctx, args...)
		if err != nil {
			return err
		}
		verified, err := t.removeFaults(ctx, info.ID)
		switch {
		case err != nil:
		case !verified:
			t.Unverified++
			fmt.Fprintf(t.Out, "-      %s: %s\n       not verified; %s\n", t.suite, fault, d.Text)
		case fault == "":
			err = t.scoreCase("no fault", "", "", d)
		default:
			err = t.scoreCase(fault+" "+names[c.node], c.culprit, names[c.node], d)
		}
		if err != nil {
			return err
		}
		if slices.ContainsFunc(args[1:], hasExited) {
			fmt.Fprintf(t.Out, "-      %s: a node exited, so the remaining cases are skipped\n", t.suite)
			break
		}
	}
	return nil
}

func hasExited(pid string) bool {
	_, err := os.Stat("/proc/" + pid)
	return err != nil
}

// removeFaults removes all faults of a cluster. It reports false if any fault was measured to have no effect.
func (t *scorer) removeFaults(ctx context.Context, cluster string) (verified bool, err error) {
	var faults []livecluster.FaultState
	err = t.runBrownout(ctx, &faults, "fault", "ls", "-c", cluster)
	verified = true
	for _, f := range faults {
		verified = verified && f.Bit != string(run.EffectAbsent)
		err = errors.Join(err, t.runBrownout(ctx, nil, "fault", "rm", "-c", cluster, f.ID))
	}
	return verified, err
}
