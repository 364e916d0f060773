package redis

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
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

// Server runs a server and a sentinel on each node of a cluster. The first node is the primary
// until the sentinels decide otherwise.
type Server struct {
	flavour flavour
	path    string
	version string
	config  map[string]string // defaults included
	asked   asker
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	f := flavours[p.Kind]
	if err := f.kind.Validate(p.Config); err != nil {
		return nil, err
	}
	t := &Server{flavour: f, config: f.kind.WithDefaults(p.Config)}
	var err error
	t.path, t.version, err = t.flavour.find()
	return t, err
}

// Program implements [cluster.Installed].
func (t *Server) Program() (path, version string) { return t.path, t.version }

// Furniture implements [cluster.Furnished]: the program may be in a place of its own.
func (t *Server) Furniture() cluster.Furniture { return cluster.Furniture{Show: []string{t.path}} }

// Settings implements [cluster.Configured].
func (t *Server) Settings() (config, downstream map[string]string, err error) {
	return maps.Clone(t.config), nil, nil
}

// ClientPort implements [cluster.Server].
func (t *Server) ClientPort() int { return serverPort }

// Protocol implements [cluster.Speaker].
func (t *Server) Protocol() (name string, options map[string]string) {
	return Protocol, map[string]string{
		optSentinel: strconv.Itoa(sentinelPort), optWait: t.config[setWait], optWaitTime: t.config[setWaitTime], optReads: t.config[setReads],
	}
}

// Ping implements [cluster.Pinger]. An error is an answer, too: a server that loads its data gives one.
func (t *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "*1\r\n$4\r\nPING\r\n", Answers: []string{"+", "-"}}
}

// start is the nodes' program.
//
//go:embed start.sh
var start []byte

// Command implements [cluster.Target].
func (t *Server) Command(n *cluster.Node) cluster.Command {
	return cluster.Command{
		Argv: []string{"/bin/sh", "/run/start.sh", t.path},
		Files: map[string][]byte{
			"run/start.sh":            start,
			"run/settings.conf":       t.settingsFile(),
			"run/first/server.conf":   firstServer(n),
			"run/first/sentinel.conf": t.firstSentinel(n),
		},
	}
}

// settingsFile are the server's settings, which it reads at each start after the file that it
// writes itself.
func (t *Server) settingsFile() []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	line("port", serverPort)
	line("bind * -::*")
	line("protected-mode no")
	line("dir /data")
	line("appendonly yes")
	line("appendfsync", t.config[setFsync])
	line(`save ""`)                    // the append-only file has it all
	line("repl-diskless-sync-delay 0") // a replica need not wait for others to come
	line("min-replicas-to-write", t.config[setReplicas])
	line("min-replicas-max-lag", int(t.duration(setReplicaLag)/time.Second))
	line(t.config[setConf])
	return b.Bytes()
}

func (t *Server) duration(name string) time.Duration { return kind.Duration(t.config, name) }

// firstServer is the configuration file that a server finds at its very first start. Later
// it says what the sentinels made of the server.
func firstServer(n *cluster.Node) []byte {
	text := "# Written anew by the server when a sentinel changes its role.\n"
	if n.Rank() > 0 {
		text += fmt.Sprintf("replicaof %s %d\n", n.Peers()[0].IP4(), serverPort)
	}
	return []byte(text)
}

// firstSentinel is the configuration file that a sentinel finds at its very first start. It
// has what sentinels else learn of each other and of replicas in the first ten seconds: until
// then there would be no failover. They get their limit for servers that are down later, see
// [Server.impatient].
func (t *Server) firstSentinel(n *cluster.Node) []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	peers := n.Peers()
	line("port", sentinelPort)
	line("bind * -::*")
	line("protected-mode no")
	line("dir /tmp")
	line("sentinel myid", sentinelID(n))
	line("sentinel monitor", groupName, peers[0].IP4(), serverPort, len(peers)/2+1)
	line("sentinel failover-timeout", groupName, t.duration(setFailover).Milliseconds())
	line("sentinel parallel-syncs", groupName, len(peers))
	for i, p := range peers {
		if i > 0 {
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

func hostPort(n *cluster.Node, port int) string {
	return net.JoinHostPort(n.IP4().String(), strconv.Itoa(port))
}
