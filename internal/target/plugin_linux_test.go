package target_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/client"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
	"brownout/internal/workload"
	"brownout/scenarios"
	"brownout/scenarios/scenariotest"
)

// This file defines a complete extra target, "memo": an in-memory register store with its own line protocol.

func TestMain(m *testing.M) {
	needs.DefaultTier()
	// Appending this row is all that it takes to register a target.
	target.Defs = append(target.Defs, target.Def{Kind: memoKind, New: openMemo, Dialer: memoDialer})
	if len(os.Args) == 3 && os.Args[1] == "_memo" {
		fmt.Fprintln(os.Stderr, serveMemo(os.Args[2]))
		os.Exit(1)
	}
	scenariotest.Main(m)
}

var memoKind = kind.Kind{
	Name: "memo", Doc: "registers in memory",
	Settings: []kind.Setting{{Name: "port", Min: 1024, Max: 65535, Default: "7000", Doc: "client port"}},
}

type memoTarget struct {
	kind.Installed
	port int
}

func openMemo(p plan.Target, _ string) (cluster.Target, error) {
	t := &memoTarget{Installed: kind.Installed{Path: "/bin/sh", Config: memoKind.WithDefaults(p.Config)}}
	_, err := fmt.Sscan(t.Config["port"], &t.port)
	return t, errors.Join(memoKind.Validate(p.Config), err)
}

func (t *memoTarget) ClientPort() int { return t.port }

func (t *memoTarget) Command(n *cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/brownout", "_memo", n.Addr(t.port)}}
}

func (t *memoTarget) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	conn, err := inside.Dial(ctx, n, n.Addr(t.port))
	if err != nil {
		return cluster.Status{}, err
	}
	return cluster.Status{Ready: true}, conn.Close()
}

// serveMemo runs the memo server. It replies to each line "put KEY VALUE" or "get KEY" with a line of JSON: the value
// that a get found, or null.
func serveMemo(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	var values sync.Map
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				var found any
				if f := strings.SplitN(lines.Text(), " ", 3); f[0] == string(history.Put) {
					values.Store(f[1], f[2])
				} else {
					found, _ = values.Load(f[1])
				}
				if json.NewEncoder(conn).Encode(found) != nil {
					return
				}
			}
		}()
	}
}

var memoDialer = &client.Dialer{New: func(to workload.Cluster) (client.Caller, error) {
	return &memoCaller{client.Conns{Connect: to.Connect}}, nil
}}

type memoCaller struct{ client.Conns }

func (c *memoCaller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	reply := history.Reply{Outcome: history.OK}
	line := fmt.Appendf(nil, "%s %s %s\n", req.Kind, req.Key, req.Value)
	sent, err := c.RoundTrip(ctx, addr, deadline, line, func(in *bufio.Reader) error {
		b, err := in.ReadBytes('\n')
		return errors.Join(err, json.Unmarshal(b, &reply.Found))
	})
	if err != nil {
		return client.NoReplyAttempt(sent, err)
	}
	return client.Attempt{Result: client.Answered, Reply: reply}
}

const memoScenario = `version: 1
name: memo
target: {kind: memo, nodes: 1, config: {port: 7100}}
workload: {keys: {count: 5}, mix: {get: 50%, put: 50%}, load: {rate: 100/s, clients: 2}}
timeline: {warmup: 200ms, baseline: 1s}
expect: [linearizable]
`

func writeMemoScenario(t *testing.T) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "memo.yaml")
	if err := os.WriteFile(file, []byte(memoScenario), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestNewlyRegisteredTargetCanBeLoaded(t *testing.T) {
	file := writeMemoScenario(t)
	if _, _, err := scenarios.Load(file, nil); err != nil {
		t.Fatal(err)
	}
	_, _, err := scenarios.Load(file, []string{"target.config.port=80"})
	if err == nil || !strings.Contains(err.Error(), "1024..65535") {
		t.Errorf("a setting out of range: %v", err)
	}
}

func TestLiveNewlyRegisteredTargetCanBeRun(t *testing.T) {
	needs.Host(t, needs.Root)
	res := scenariotest.Run(t, writeMemoScenario(t))
	// The store is correct, so it must not be accused.
	if res.Verdict != scenariotest.Pass && res.Verdict != scenariotest.Inconclusive {
		t.Errorf("%s: %s", res.Verdict, res.Why)
	}
	if res.Target.Kind != "memo" || res.Consistency.Verdict != "ok" || res.Consistency.Ops == 0 {
		t.Errorf("target %+v, consistency %+v", res.Target, res.Consistency)
	}
}
