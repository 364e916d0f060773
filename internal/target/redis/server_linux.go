package redis

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// Ports on the nodes' addresses.
const (
	serverPort   = 6379
	sentinelPort = 26379
)

// Server runs a server and a Sentinel on each node. The first node is the initial primary.
type Server struct {
	kind.Installed
	asked  asker
	joinAt atomic.Pointer[cluster.Node] // the primary that a new member replicates
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	f := flavours[p.Kind]
	if err := f.kind.Validate(p.Config); err != nil {
		return nil, err
	}
	path, version, err := f.find()
	return &Server{Installed: kind.Installed{Path: path, Version: version, Config: f.kind.WithDefaults(p.Config)}}, err
}

// ClientPort implements [cluster.Server].
func (t *Server) ClientPort() int { return serverPort }

// Protocol implements [cluster.Speaker].
func (t *Server) Protocol() (name string, options map[string]string) {
	return Protocol, map[string]string{
		optSentinel: strconv.Itoa(sentinelPort), optWait: t.Config[setWait], optWaitTime: t.Config[setWaitTime],
		optReads: t.Config[setReads],
	}
}

// Ping implements [cluster.Pinger]. An error reply, such as LOADING, counts as alive.
func (t *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "*1\r\n$4\r\nPING\r\n", Answers: []string{"+", "-"}}
}

// start is the nodes' program.
//
//go:embed start.sh
var start []byte

// Command implements [cluster.Target].
func (t *Server) Command(n *cluster.Node) cluster.Command {
	path, config := t.Start(n)
	primary := n.Peers()[0]
	if !n.Founder() {
		primary = cmp.Or(t.joinAt.Load(), primary)
	}
	return cluster.Command{
		Argv: []string{"/bin/sh", "/run/start.sh", path},
		Files: map[string][]byte{
			"run/start.sh":            start,
			"run/settings.conf":       settingsFile(config),
			"run/first/server.conf":   firstServer(n, primary),
			"run/first/sentinel.conf": t.firstSentinel(n, primary),
		},
	}
}

// settingsFile are the server's settings, which it reads at each start after the file that it
// writes itself.
func settingsFile(config map[string]string) []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	line("port", serverPort)
	line("bind * -::*")
	line("protected-mode no")
	line("dir /data")
	line("appendonly yes")
	line("appendfsync", config[setFsync])
	line(`save ""`)                    // the append-only file has it all
	line("repl-diskless-sync-delay 0") // a replica need not wait for others to come
	line("min-replicas-to-write", config[setReplicas])
	line("min-replicas-max-lag", int(kind.Duration(config, setReplicaLag)/time.Second))
	line(config[setConf])
	return b.Bytes()
}

func (t *Server) duration(name string) time.Duration { return kind.Duration(t.Config, name) }

// firstServer is the configuration file that a server finds at its very first start. Later
// it says what the sentinels made of the server.
func firstServer(n, primary *cluster.Node) []byte {
	text := "# Rewritten by the server when Sentinel changes its role.\n"
	if n != primary {
		text += fmt.Sprintf("replicaof %s %d\n", primary.IP4(), serverPort)
	}
	return []byte(text)
}

// firstSentinel is the configuration file that a sentinel finds at its very first start. It
// has what sentinels else learn of each other and of replicas in the first ten seconds: until
// then there would be no failover. They get their limit for servers that are down later, see
// [Server.setDownAfterOnce].
func (t *Server) firstSentinel(n, primary *cluster.Node) []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	peers := n.Peers()
	line("port", sentinelPort)
	line("bind * -::*")
	line("protected-mode no")
	line("dir /tmp")
	line("sentinel myid", sentinelID(n))
	line("sentinel monitor", groupName, primary.IP4(), serverPort, len(peers)/2+1)
	line("sentinel failover-timeout", groupName, t.duration(setFailover).Milliseconds())
	line("sentinel parallel-syncs", groupName, len(peers))
	for _, p := range peers {
		if p != primary {
			line("sentinel known-replica", groupName, p.IP4(), serverPort)
		}
		if p != n {
			line("sentinel known-sentinel", groupName, p.IP4(), sentinelPort, sentinelID(p))
		}
	}
	return b.Bytes()
}

// sentinelID is the name of a node's sentinel among the others: 40 hexadecimal digits.
func sentinelID(n *cluster.Node) string {
	sum := sha256.Sum256([]byte(n.Name()))
	return hex.EncodeToString(sum[:20])
}

// nodeAt returns the name of the node whose server has an address, "" if there is none.
func nodeAt(peers []*cluster.Node, host string) string {
	i := slices.IndexFunc(peers, func(p *cluster.Node) bool { return p.IP4().String() == host })
	if i < 0 {
		return ""
	}
	return peers[i].Name()
}
