package zookeeper

import (
	"cmp"
	"context"
	_ "embed" // for jvm/Garbage.class
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
)

// The ports that ZooKeeper listens on.
const (
	clientPort   = 2181
	quorumPort   = 2888 // followers connect to the leader on this port
	electionPort = 3888
)

// A Target starts ZooKeeper on a cluster's nodes.
type Target struct {
	config             map[string]string
	program            installation
	otherInstallations map[string]installation // other installations that restarts switch to, keyed by the "home" setting
	nodeSettings       kind.NodeSettings

	reconfigurable bool // reconfigurable is true if AllowMemberChanges has enabled dynamic reconfiguration.

	mu          sync.Mutex
	nodeMetrics map[string]*nodeMetrics // the state that Metrics keeps between calls, keyed by node name
	terms       map[string]termHistory  // the terms that Status has observed, keyed by node name
}

// A termHistory records the terms (ZooKeeper's epochs) in which a node has been observed.
type termHistory struct {
	processNumber int    // the node's start count at the last observation
	lastTerm      uint64 // the term at the last observation
	// staleTerm is the latest term in which the node is known not to have been elected: the last term that it reported
	// as a non-leader or before a restart.
	staleTerm   uint64
	leaderSince time.Time // when the node first reported being the leader, or zero if it is not the leader
}

// garbageClass is the compiled class file of jvm/Garbage.java.
//
//go:generate javac --release 17 -g:none jvm/Garbage.java
//go:embed jvm/Garbage.class
var garbageClass []byte

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	if err := Kind.Validate(p.Config); err != nil {
		return nil, err
	}
	found, err := findInstallation(p.Config["home"])
	return &Target{
		config: p.Config, program: found, otherInstallations: map[string]installation{},
		nodeMetrics: map[string]*nodeMetrics{}, terms: map[string]termHistory{},
	}, err
}

// ClientPort implements [cluster.Server].
func (t *Target) ClientPort() int { return clientPort }

// Protocol implements [cluster.Speaker].
func (t *Target) Protocol() (name string, options map[string]string) {
	options = map[string]string{
		optionReads:    settingValue(t.config, "reads"),
		optionTickTime: settingValue(t.config, optionTickTime),
	}
	if t.config["zoo_cfg"]+t.config["jvm"] != "" {
		options[optionCustomConfig] = "true"
	}
	return Kind.Name, options
}

// Program implements [cluster.Installed].
func (t *Target) Program() (path, version string) { return t.program.jar, t.program.version }

// Ping implements [cluster.Pinger]. The node closes the connection after its reply.
func (t *Target) Ping() cluster.Ping {
	return cluster.Ping{Request: "ruok", Answers: []string{"imok"}}
}

// AdminPaths implements [cluster.Administered].
func (t *Target) AdminPaths() []string { return adminPaths }

// Settings implements [cluster.Configured].
func (t *Target) Settings() (config, downstream map[string]string, err error) {
	return Kind.WithDefaults(t.config), nil, nil
}

// Files in a node's sandbox.
const (
	configFile = "run/zoo.cfg"
	classFile  = "run/java/Garbage.class"
	// logConfigFile applies only to ZooKeeper from Apache's release archive. Debian's package uses another logger.
	logConfigFile = "run/java/logback.xml"
	adminSocket   = "/run/admin.sock"
)

// logConfig is the logback configuration. It logs warnings, and the snapshots and elections that the diagnosis reads.
// Other classes stay at WARN, because at INFO they would log every status request.
const logConfig = `<configuration>
<appender name="OUT" class="ch.qos.logback.core.ConsoleAppender">
<encoder><pattern>%d{HH:mm:ss.SSS} [%thread] %level %logger - %msg%n</pattern></encoder>
</appender>
<logger name="org.apache.zookeeper.server.ZooKeeperServer" level="INFO"/>
<logger name="org.apache.zookeeper.server.ZKDatabase" level="INFO"/>
<logger name="org.apache.zookeeper.server.persistence.FileTxnSnapLog" level="INFO"/>
<logger name="org.apache.zookeeper.server.quorum.Leader" level="INFO"/>
<root level="WARN"><appender-ref ref="OUT"/></root>
</configuration>
`

// gcLogName returns the file name of the GC log of a node's process. processNumber counts the node's starts.
func gcLogName(processNumber int) string { return fmt.Sprintf("gc-%d.log", processNumber) }

// startScript is the shell script that starts a node. ZooKeeper needs the node's number in /data/myid, and a command's
// files cannot be placed in /data. The script syncs the file, so that it survives a power loss.
const startScript = `[ -s /data/myid ] || { echo "$0" >/data/myid; sync /data/myid /data; }; rm -f ` +
	adminSocket + `; exec "$@"`

// Command implements [cluster.Target].
func (t *Target) Command(n *cluster.Node) cluster.Command {
	config := t.nodeSettings.Start(n.Name(), t.config)
	script := startScript
	file := "/" + configFile
	if t.reconfigurable {
		script = persistConfigScript + startScript
		file = "/data/zoo.cfg"
	}
	argv := []string{"/bin/sh", "-c", script, strconv.Itoa(n.Index() + 1), t.program.java}
	argv = append(argv, t.jvmOptions(config, n.Lives()+1)...)
	kept := "0"
	if garbageRate(config) != 0 {
		kept = settingValue(config, "garbage_kept")
	}
	argv = append(argv, "Garbage", adminSocket, fmt.Sprint(garbageRate(config)), kept,
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", file)
	return cluster.Command{Argv: argv, Files: withKeyStore(n, map[string][]byte{
		configFile: t.zooConfig(config, n.Peers()), classFile: garbageClass, logConfigFile: []byte(logConfig),
	})}
}

// jvmOptions returns the command-line options of the JVM.
func (t *Target) jvmOptions(config map[string]string, processNumber int) []string {
	heap := settingInt(config, "heap")
	out := []string{
		// With a small minimum size, the heap shrinks after a GC storm, which is visible from outside the JVM.
		fmt.Sprint("-Xms", heap/4), fmt.Sprint("-Xmx", heap),
		"-Xlog:gc*,safepoint:file=/notes/" + gcLogName(processNumber) + ":uptime,tags:filecount=0",
		"-XX:+ExitOnOutOfMemoryError", "-XX:ErrorFile=/notes/crash.log",
		"-XX:-UsePerfData", // Otherwise the JVM writes to a file at each collection.
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
		// Runs are short, so fast compilation matters more than highly optimized code.
		"-XX:TieredStopAtLevel=1",
		"-Dsun.net.inetaddr.ttl=1", // By default, a peer's old address would be cached for 30 s.
		"-cp", "/run/java:" + cmp.Or(t.otherInstallations[config["home"]], t.program).classPath,
	}
	for _, class := range []string{"ZooKeeperServer", "ZKDatabase", "persistence.FileTxnSnapLog", "quorum.Leader"} {
		// Log the same classes at INFO level as logConfig does.
		out = append(out, "-Dorg.slf4j.simpleLogger.log.org.apache.zookeeper.server."+class+"=info")
	}
	switch settingValue(config, "gc") {
	case "serial":
		out = append(out, "-XX:+UseSerialGC", "-XX:-ShrinkHeapInSteps")
	case "g1":
		// Make an explicit GC concurrent, like G1's own collections.
		out = append(out, "-XX:+UseG1GC", "-XX:+ExplicitGCInvokesConcurrent")
	case "zgc":
		out = append(out, "-XX:+UseZGC", "-XX:ZUncommitDelay=1")
	}
	return append(out, strings.Fields(config["jvm"])...)
}

// zooConfig returns the contents of zoo.cfg. If a field appears more than once, ZooKeeper uses the last line.
func (t *Target) zooConfig(config map[string]string, peers []*cluster.Node) []byte {
	tick, _ := quantity.ParseDuration(settingValue(config, "tick_time")) // The canonical form always parses.
	var b strings.Builder
	for _, l := range []struct {
		name  string
		value any
	}{
		{"tickTime", tick.Milliseconds()},
		{"syncLimit", settingValue(config, "sync_limit")},
		{"snapCount", settingValue(config, "snap_count")},
		{"dataDir", "/data"},
		{"clientPort", clientPort},
	} {
		fmt.Fprintf(&b, "%s=%v\n", l.name, l.value)
	}
	for _, field := range fixedFields(config) {
		fmt.Fprintf(&b, "%s=%s\n", field.Name, field.Value)
	}
	for _, n := range peers {
		b.WriteString(serverLine(n))
		if t.reconfigurable {
			fmt.Fprintf(&b, ";%d", clientPort)
		}
		b.WriteByte('\n')
	}
	if t.reconfigurable {
		b.WriteString("reconfigEnabled=true\nstandaloneEnabled=false\nskipACL=yes\n")
	}
	b.WriteString(accessConfigLines(peers[0].Access()) + config["zoo_cfg"] + "\n")
	return []byte(b.String())
}

// queryNode sends a four-letter command to n from inside its network namespace, and returns the reply.
func queryNode(ctx context.Context, n *cluster.Node, word string) (string, error) {
	return sendFourLetterCommand(ctx, inside.Dialer(n), net.JoinHostPort("127.0.0.1", strconv.Itoa(clientPort)), word,
		inside.QueryTimeout)
}

// Status implements [cluster.Target].
func (t *Target) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st := cluster.Status{Node: n.Name()}
	text, err := queryNode(ctx, n, "srvr")
	if err != nil {
		return st, err
	}
	s, err := parseSrvr(text)
	if errors.Is(err, errNotServing) {
		st.Role = cluster.RoleCandidate
		st.Replication.Problem = err.Error()
		return st, nil
	}
	if err != nil {
		return st, err
	}
	st.Term = s.zxid >> 32
	st.Applied = s.zxid
	st.Replication = cluster.Replication{Known: true, Unit: "transactions"}
	if !t.roleMatchesTerm(n, s) {
		st.Role = cluster.RoleCandidate
		return st, nil
	}
	if s.isLeader() {
		st.Role = cluster.RoleLeader
		st.Leader = n.Name()
		st.Ready = true
		return st, nil
	}
	st.Role = cluster.RoleFollower
	if st.Leader, err = followedLeader(n); err != nil {
		return st, err
	}
	st.Ready = st.Leader != ""
	st.Applied = t.followerPosition(s.zxid, st.Leader)
	st.Term = st.Applied >> 32
	return st, nil
}

// followerPosition returns the position of a serving follower. A new leader reports the start of its term, which is no
// transaction, while its followers keep their last zxid until the next write. A follower serves only once it has
// synchronized with its leader, so it has reached that start too.
func (t *Target) followerPosition(zxid uint64, leader string) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := t.terms[leader]
	if seen.leaderSince.IsZero() {
		return zxid
	}
	return max(zxid, seen.lastTerm<<32)
}

// roleMatchesTerm records the node's term, and reports whether its role and term are consistent. A newly elected leader
// briefly reports the role "leader" together with the previous term.
func (t *Target) roleMatchesTerm(n *cluster.Node, s server) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := t.terms[n.Name()]
	term := s.zxid >> 32
	if processNumber := n.Lives(); processNumber != seen.processNumber {
		seen.processNumber = processNumber
		seen.staleTerm = max(seen.staleTerm, seen.lastTerm)
		seen.leaderSince = time.Time{}
	}
	seen.lastTerm = term
	if s.mode != "leader" {
		seen.staleTerm = term
		seen.leaderSince = time.Time{}
	} else if seen.leaderSince.IsZero() {
		seen.leaderSince = time.Now()
	}
	t.terms[n.Name()] = seen
	// Accept an old term after a second, because an ensemble that lost all its data restarts its terms at 1.
	return s.mode != "leader" || term > seen.staleTerm || time.Since(seen.leaderSince) > time.Second
}

// followedLeader returns the name of the node that n follows, or "". ZooKeeper does not report this, so it looks for
// n's connection to another node's quorum port.
func followedLeader(n *cluster.Node) (string, error) {
	s, err := tcpdiag.Open(n.NetNS())
	if err != nil {
		return "", err
	}
	defer s.Close()
	conns, err := s.Conns()
	if err != nil {
		return "", err
	}
	for _, c := range conns {
		for _, p := range n.Replicas() {
			if p != n && c.Remote.Port() == quorumPort && c.Remote.Addr() == p.IP4() {
				return p.Name(), nil
			}
		}
	}
	return "", nil
}

// ReadsOwnCopy implements [cluster.LocalReader].
func (*Target) ReadsOwnCopy() bool { return true }
