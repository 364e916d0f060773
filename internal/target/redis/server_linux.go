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
	"brownout/internal/sys/access"
	"brownout/internal/target/kind"
)

// The ports that each node listens on.
const (
	serverPort   = 6379
	sentinelPort = 26379
)

// Server runs a server and a Sentinel on each node. The first node is the initial primary.
// With shards, the servers form a Redis Cluster, and there are no Sentinels.
type Server struct {
	kind.Installed
	probe       Probe
	joinPrimary atomic.Pointer[cluster.Node] // the primary that a new member replicates
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	f := serverVariants[p.Kind]
	if err := f.kind.Validate(p.Config); err != nil {
		return nil, err
	}
	path, version, err := f.findBinary()
	t := &Server{Installed: kind.Installed{Path: path, Version: version, Config: f.kind.WithDefaults(p.Config)}}
	t.probe.hasSentinels = true
	if p.Shards() > 1 {
		t.probe.slotRanges = p.ShardSlots()
	}
	return t, err
}

// ClientPort implements [cluster.Server].
func (s *Server) ClientPort() int { return serverPort }

// Protocol implements [cluster.Speaker].
func (s *Server) Protocol() (name string, options map[string]string) {
	options = map[string]string{
		optWait: s.Config[settingWait], optWaitTimeout: s.Config[settingWaitTimeout], optReads: s.Config[settingReads],
	}
	if s.Shards() > 1 {
		options[OptionSlots] = s.probe.Slots().String()
	} else {
		options[optSentinel] = strconv.Itoa(sentinelPort)
	}
	return Protocol, options
}

// Ping implements [cluster.Pinger]. An error reply, such as LOADING, counts as alive.
func (s *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "*1\r\n$4\r\nPING\r\n", Answers: []string{"+", "-"}}
}

// startScript is the shell script that starts the server and the Sentinel on a node.
//
//go:embed start.sh
var startScript []byte

// Command implements [cluster.Target].
func (s *Server) Command(n *cluster.Node) cluster.Command {
	path, config := s.Start(n)
	primary := n.Peers()[0]
	if !n.Founder() {
		primary = cmp.Or(s.joinPrimary.Load(), primary)
	}
	files := map[string][]byte{"run/start.sh": startScript, "run/settings.conf": s.settingsFile(n.Access(), config)}
	if s.Shards() > 1 {
		primary = n
		files["run/first/nodes.conf"] = initialNodesConf(n, s.probe.Slots())
	} else {
		files["run/first/sentinel.conf"] = s.initialSentinelConf(n, primary)
	}
	files["run/first/server.conf"] = s.initialServerConf(n, primary)
	return cluster.Command{Argv: []string{"/bin/sh", "/run/start.sh", path}, Files: kind.WithTLSFiles(n, files)}
}

// settingsFile returns the configuration generated from the scenario's settings. The server reads it at each start,
// after the configuration file that it rewrites itself.
func (s *Server) settingsFile(a *access.Access, config map[string]string) []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	line(listenDirectives(a, serverPort))
	line("bind * -::*")
	line("dir /data")
	for _, directive := range fixedDirectives {
		line(directive.Name, directive.Value)
	}
	line("appendfsync", config[settingFsync])
	line("min-replicas-to-write", config[settingMinReplicas])
	line("min-replicas-max-lag", int(kind.DurationSetting(config, settingReplicaLag)/time.Second))
	if s.Shards() > 1 {
		line("cluster-enabled yes")
		line("cluster-node-timeout", kind.DurationSetting(config, settingDownAfter).Milliseconds())
	}
	if a.HasLogin() {
		line(loginDirectives(a.Auth, config[settingConf]))
	}
	line(config[settingConf])
	return b.Bytes()
}

func (s *Server) durationSetting(name string) time.Duration {
	return kind.DurationSetting(s.Config, name)
}

// initialServerConf returns the configuration file for a server's first start. Later the server rewrites the file with
// the role that the Sentinels assign.
func (s *Server) initialServerConf(n, primary *cluster.Node) []byte {
	text := "# Rewritten by the server when Sentinel changes its role.\n"
	if n != primary {
		text += fmt.Sprintf("replicaof %s %d\n", s.announcedHost(primary), serverPort)
	}
	if s.Config[settingAnnounce] == announceHostname {
		text += "replica-announce-ip " + n.Name() + "\n"
	}
	return []byte(text)
}

// initialSentinelConf returns the configuration file for a Sentinel's first start. It lists the other Sentinels and the
// replicas. Otherwise discovering them would take ten seconds, during which no failover is possible.
// down-after-milliseconds is set later; see [Server.setDownAfterOnce].
func (s *Server) initialSentinelConf(n, primary *cluster.Node) []byte {
	var b bytes.Buffer
	line := func(words ...any) { fmt.Fprintln(&b, words...) }
	peers := n.Peers()
	line(listenDirectives(n.Access(), sentinelPort))
	line("bind * -::*")
	line("protected-mode no")
	line("dir /tmp")
	line("sentinel myid", sentinelID(n))
	if s.Config[settingAnnounce] == announceHostname {
		line("sentinel resolve-hostnames yes")
		line("sentinel announce-hostnames yes")
		line("sentinel announce-ip", n.Name())
	}
	line("sentinel monitor", groupName, s.announcedHost(primary), serverPort, len(peers)/2+1)
	line("sentinel failover-timeout", groupName, s.durationSetting(settingFailoverTimeout).Milliseconds())
	line("sentinel parallel-syncs", groupName, len(peers))
	if l := n.Access().Login(); n.Access().HasLogin() {
		line("sentinel auth-user", groupName, quoteConfigArg(cmp.Or(l.User, "default")))
		line("sentinel auth-pass", groupName, quoteConfigArg(cmp.Or(l.Password, l.Token)))
	}
	for _, p := range peers {
		if p != primary {
			line("sentinel known-replica", groupName, s.announcedHost(p), serverPort)
		}
		if p != n {
			line("sentinel known-sentinel", groupName, s.announcedHost(p), sentinelPort, sentinelID(p))
		}
	}
	return b.Bytes()
}

// announcedHost returns the host name or IP address by which other servers and Sentinels refer to n.
func (s *Server) announcedHost(n *cluster.Node) string {
	if s.Config[settingAnnounce] == announceHostname {
		return n.Name()
	}
	return n.IP4().String()
}

// sentinelID returns a stable ID of 40 hexadecimal digits for n. It serves as the Sentinel's ID, and as the node ID in
// a Redis Cluster.
func sentinelID(n *cluster.Node) string {
	sum := sha256.Sum256([]byte(n.Name()))
	return hex.EncodeToString(sum[:20])
}

// nodeNameForHost returns the name of the node whose IP address or name is host, or "" if there is none.
func nodeNameForHost(peers []*cluster.Node, host string) string {
	i := slices.IndexFunc(peers, func(p *cluster.Node) bool { return p.IP4().String() == host || p.Name() == host })
	if i < 0 {
		return ""
	}
	return peers[i].Name()
}

// ReadsOwnCopy implements [cluster.LocalReader].
func (*Server) ReadsOwnCopy() bool { return true }
