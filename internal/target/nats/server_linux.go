package nats

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"runtime"
	"strconv"
	"strings"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/inside"
)

// Ports on the nodes' addresses.
const (
	clientPort  = 4222
	clusterPort = 6222
	monitorPort = 8222
)

// mostReplicas of a stream.
const mostReplicas = 5

// Server runs a NATS server with JetStream on each node of a cluster.
type Server struct {
	path, version string
	config        map[string]string // defaults included
	monitor       inside.HTTP
	maker         maker
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	if err := Kind.Validate(p.Config); err != nil {
		return nil, err
	}
	t := &Server{config: Kind.WithDefaults(p.Config)}
	if p.Nodes > mostReplicas {
		return nil, fmt.Errorf("target.nodes: %d nodes; a bucket of NATS has at most %d replicas", p.Nodes, mostReplicas)
	}
	var err error
	t.path, t.version, err = Recipe.Find(t.config[setVersion])
	return t, err
}

// Program implements [cluster.Installed].
func (t *Server) Program() (path, version string) { return t.path, t.version }

// Furniture implements [cluster.Furnished]: a program that was built lies in a folder of its own.
func (t *Server) Furniture() cluster.Furniture { return cluster.Furniture{Show: []string{t.path}} }

// Settings implements [cluster.Configured].
func (t *Server) Settings() (config, downstream map[string]string, err error) {
	return maps.Clone(t.config), nil, nil
}

// ClientPort implements [cluster.Server].
func (t *Server) ClientPort() int { return clientPort }

// Protocol implements [cluster.Speaker].
func (t *Server) Protocol() (name string, options map[string]string) {
	return Kind.Name, map[string]string{setReads: t.config[setReads]}
}

// Ping implements [cluster.Pinger].
func (t *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "PING\r\n", Answers: []string{"PONG"}}
}

const configFile = "run/nats.conf"

// Command implements [cluster.Target].
func (t *Server) Command(n *cluster.Node) cluster.Command {
	return cluster.Command{
		Argv:  []string{t.path, "--config", "/" + configFile},
		Env:   []string{"GOMAXPROCS=" + strconv.Itoa(t.procs(len(n.Peers())))},
		Files: map[string][]byte{configFile: t.configuration(n)},
	}
}

// procs is how many threads of a server run Go code at once: by default its share of the host's CPUs.
func (t *Server) procs(nodes int) int {
	if procs, err := strconv.Atoi(t.config[setProcs]); err == nil && procs > 0 {
		return procs
	}
	return (runtime.NumCPU() + nodes - 1) / nodes
}

// configuration is what a node's server reads at each start.
func (t *Server) configuration(n *cluster.Node) []byte {
	everywhere := "0.0.0.0"
	if cluster.HasIP6() {
		everywhere = "::" // which takes connections of IPv4, too
	}
	at := func(port int) string { return strconv.Quote(net.JoinHostPort(everywhere, strconv.Itoa(port))) }
	var b bytes.Buffer
	line := func(format string, a ...any) { fmt.Fprintf(&b, format+"\n", a...) }
	line("server_name: %s", n.Name())
	line("listen: %s", at(clientPort))
	line("http: %s", at(monitorPort))
	line("jetstream {\n  store_dir: /data\n  sync_interval: %q\n}", t.config[setSync])
	if len(n.Peers()) > 1 {
		var routes []string
		for _, p := range n.Peers() {
			if p != n {
				routes = append(routes, strconv.Quote("nats://"+hostPort(p, clusterPort)))
			}
		}
		line("cluster {\n  name: brownout\n  listen: %s\n  routes: [%s]\n}", at(clusterPort), strings.Join(routes, ", "))
	}
	line("%s", t.config[setConf])
	return b.Bytes()
}

func hostPort(n *cluster.Node, port int) string {
	return net.JoinHostPort(n.IP4().String(), strconv.Itoa(port))
}
