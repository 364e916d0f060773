package faults_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An okTarget is all that a target needs for faults which any program can be given: it
// answers "ok". It has no roles, no settings and no admin socket.
type okTarget struct{}

const okPort = 7007

func (okTarget) Command(*cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/brownout", "_ok"}}
}

func (okTarget) Status(context.Context, *cluster.Node) (cluster.Status, error) {
	return cluster.Status{}, errors.ErrUnsupported
}

func (okTarget) ClientPort() int { return okPort }

func (okTarget) Ping() cluster.Ping {
	return cluster.Ping{Request: "how are you?\n", Answers: []string{"ok"}}
}

// okMain is the program on its nodes.
func okMain() int {
	l, err := net.Listen("tcp", fmt.Sprint(":", okPort))
	for err == nil {
		var c net.Conn
		if c, err = l.Accept(); err == nil {
			go func() {
				defer c.Close()
				for in := bufio.NewScanner(c); in.Scan(); {
					fmt.Fprintln(c, "ok")
				}
			}()
		}
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

// TestAnyTargetCanBeHurt: what needs more than the target has is refused, and says so.
func TestAnyTargetCanBeHurt(t *testing.T) {
	t.Parallel()
	c := upWith(t, 3, nil, func(cfg *cluster.Config) { cfg.Target = okTarget{} })
	n, err := faults.NewNemesis(t.Context(), faults.Bed{Cluster: c, Clock: clock.At(clock.Raw()), Emit: func(run.Event) {}})
	if err != nil {
		t.Fatal(err)
	}
	for kind, missing := range map[string]string{
		"gc.pause":  "the target has no admin socket",
		"lock.hold": "the target has no admin socket",
	} {
		_, err := n.Prepare(t.Context(), []plan.Fault{{ID: kind, Kind: kind, On: "n1", Params: plan.Params{"add_ns": ms, "length_ns": ms}}})
		if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), missing) {
			t.Errorf("%s: %v, want %q", kind, err, missing)
		}
	}
	if err := n.Close(t.Context()); err != nil {
		t.Error(err)
	}
	const at, end = time.Second, 2 * time.Second
	for _, doubt := range play(t, c, []plan.Fault{
		{ID: "f1", Kind: "process.pause", On: "n1", Start: at, End: end, Params: plan.Params{"length_ns": 200 * ms, "every_ns": 500 * ms}},
		{ID: "f2", Kind: "process.kill", On: "n2", Start: at, End: end, Params: plan.Params{"restart_ns": 300 * ms}},
		{ID: "f3", Kind: "net.delay", From: "client", To: "n3", Start: at, End: end, Params: plan.Params{"add_ns": 20 * ms}},
	}) {
		t.Error(doubt)
	}
	t.Run("clock.offset", func(t *testing.T) {
		supported(t, faults.NewBench(faults.Bed{Cluster: c}), "clock.offset", "timens")
		for _, doubt := range play(t, c, []plan.Fault{
			{ID: "f1", Kind: "clock.offset", On: "n1", Start: at, End: end, Params: plan.Params{"add_ns": 5000 * ms}},
		}) {
			t.Error(doubt)
		}
	})
}
