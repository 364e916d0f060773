package nats

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/internal/plan"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
)

// The ports that each server listens on.
const (
	clientPort  = 4222
	clusterPort = 6222
	monitorPort = 8222
)

// maxReplicas is the maximum number of replicas that NATS allows for a stream.
const maxReplicas = 5

// Server runs a NATS server with JetStream on each node of a cluster.
type Server struct {
	kind.Installed
	monitor            inside.HTTPClient
	bucketCreator      bucketCreator
	systemAccount      bool          // whether the servers get a system account; set by AllowMemberChanges
	completedSnapshots atomic.Uint64 // the number of "snapshot complete" advisories received
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	if err := Kind.Validate(p.Config); err != nil {
		return nil, err
	}
	t := &Server{Installed: kind.Installed{Config: Kind.WithDefaults(p.Config), Find: findBinary}}
	if p.Nodes > maxReplicas {
		return nil, fmt.Errorf("target.nodes: %d nodes; a NATS bucket has at most %d replicas", p.Nodes, maxReplicas)
	}
	var err error
	t.Path, t.Version, err = findBinary(t.Config[settingVersion])
	return t, err
}

// findBinary is like Recipe.Find, but rejects versions older than 2.10, which exit if sync_interval is configured.
func findBinary(version string) (path, found string, err error) {
	path, found, err = Recipe.Find(version)
	if err != nil {
		return "", "", err
	}
	var major, minor int
	if _, err := fmt.Sscanf(found, "%d.%d.", &major, &minor); err == nil && (major < 2 || (major == 2 && minor < 10)) {
		return "", "", kind.NewMissingError("%s is NATS %s, but 2.10 or later is required: brownout target build nats",
			path, found)
	}
	return path, found, nil
}

// ServeWorkload configures the bucket's stream for a workload.
func (s *Server) ServeWorkload(name string) { s.bucketCreator.workload = name }

// ClientPort implements [cluster.Server].
func (s *Server) ClientPort() int { return clientPort }

// Protocol implements [cluster.Speaker].
func (s *Server) Protocol() (name string, options map[string]string) {
	return Kind.Name, map[string]string{settingReads: s.Config[settingReads]}
}

// Ping implements [cluster.Pinger].
func (s *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "PING\r\n", Answers: []string{"PONG"}}
}

const configFile = "run/nats.conf"

// Command implements [cluster.Target].
func (s *Server) Command(n *cluster.Node) cluster.Command {
	path, config := s.Start(n)
	return cluster.Command{
		Argv:  []string{path, "--config", "/" + configFile},
		Env:   s.GoEnv(n),
		Files: kind.WithTLSFiles(n, map[string][]byte{configFile: s.configFileContents(n, config)}),
	}
}

// configFileContents returns the contents of a node's configuration file.
func (s *Server) configFileContents(n *cluster.Node, config map[string]string) []byte {
	anyAddr := "0.0.0.0"
	if network.HasIP6() {
		anyAddr = "::" // This address accepts IPv4 connections too.
	}
	at := func(port int) string { return strconv.Quote(net.JoinHostPort(anyAddr, strconv.Itoa(port))) }
	var b bytes.Buffer
	line := func(format string, a ...any) { fmt.Fprintf(&b, format+"\n", a...) }
	line("server_name: %s", n.Name())
	line("listen: %s", at(clientPort))
	line("http: %s", at(monitorPort))
	conf := withBlock(config[settingConf], "jetstream",
		confEntry{"store_dir|storedir|store", "/data"},
		confEntry{"sync_interval|sync", strconv.Quote(config[settingSync])})
	if len(n.Replicas()) > 1 {
		var routes []string
		for _, p := range n.Replicas() {
			if p != n {
				routes = append(routes, strconv.Quote("nats://"+p.Host()+":"+strconv.Itoa(clusterPort)))
			}
		}
		conf = withBlock(conf, "cluster",
			confEntry{"name", "brownout"},
			confEntry{"listen|port", at(clusterPort)},
			confEntry{"routes", "[" + strings.Join(routes, ", ") + "]"})
	}
	if s.systemAccount {
		line("accounts { $SYS { users: [{user: %s, password: %[1]s}] } }", systemUser)
	}
	line("%s%s", accessConfigLines(n.Access(), config[settingConf]), conf)
	return b.Bytes()
}
