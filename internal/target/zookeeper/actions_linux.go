package zookeeper

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/quantity"
	"brownout/internal/target/inside"
	"brownout/internal/workload"
)

const (
	typeReconfig    = 16
	typeClose       = -11
	configZnodePath = "/zookeeper/config"
	reconfigTimeout = time.Minute // long, since a slow server still executes a request that has timed out
)

// Error codes of a reconfiguration.
const (
	codeBadArguments replyCode = -8
	codeNoQuorum     replyCode = -13
	codeDisabled     replyCode = -123
)

// persistConfigScript runs before [startScript] in a cluster whose membership changes. ZooKeeper rewrites its
// configuration file to point to the dynamic file that lists the members. The script therefore copies the configuration
// to the data disk, and preserves that pointer across restarts.
const persistConfigScript = `members=$(grep -s ^dynamicConfigFile /data/zoo.cfg); ` +
	`{ if [ -n "$members" ]; then grep -v '^server\.' /` + configFile + `; echo "$members"; else cat /` + configFile +
	`; fi; } >/data/zoo.new && sync /data/zoo.new && mv /data/zoo.new /data/zoo.cfg; `

// AllowMemberChanges enables dynamic reconfiguration.
func (t *Target) AllowMemberChanges() { t.reconfigurable = true }

// serverLine returns a node's "server.N=" entry, for zoo.cfg or for a reconfiguration.
func serverLine(n *cluster.Node) string {
	return fmt.Sprintf("server.%d=%s:%d:%d", n.Index()+1, n.Host(), quorumPort, electionPort)
}

// adminRequest sends one request to n in a new session. It returns the first buffer of the reply, and the reply's code.
func adminRequest(ctx context.Context, n *cluster.Node, kind int32, body func(*frame)) (string, replyCode, error) {
	ctx, cancel := context.WithTimeout(ctx, reconfigTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	c := newSessionCaller(workload.Cluster{Access: n.Access(), Connect: inside.Dialer(n)}, 0)
	defer c.Close()
	f := c.beginRequest(kind)
	body(&f)
	c.sendBuf = f.finish()
	f = c.beginRequest(typeClose)
	var m message
	var answer replyCode
	_, err := c.conns.RoundTrip(ctx, n.Addr(clientPort), deadline, f.finish(), func(in *bufio.Reader) (err error) {
		m, answer, err = c.readReply(in, c.xid-1)
		return err
	})
	if data := m.readBuffer(); err == nil && data != nil {
		return *data, answer, nil
	}
	return "", answer, err
}

// reconfigure adds the joining servers and removes the leaving ones. Either argument may be nil.
func reconfigure(ctx context.Context, via *cluster.Node, joining, leaving *string) error {
	_, answer, err := adminRequest(ctx, via, typeReconfig, func(f *frame) {
		f.writeBuffer(joining)
		f.writeBuffer(leaving)
		f.writeBuffer(nil)
		f.writeLong(-1) // Accept any current configuration version.
	})
	switch {
	case err != nil:
		return err
	case answer == codeNoQuorum && joining == nil:
		return &cluster.Rejection{Message: "no quorum of the new configuration is connected (-13)"}
	case answer == codeDisabled:
		return &cluster.Rejection{Message: "reconfiguration is disabled (-123)"}
	case answer == codeBadArguments, answer == codeNoAuth:
		return &cluster.Rejection{Message: codeError(answer).Error()}
	}
	return codeToError(answer)
}

// AddMember implements [cluster.Reconfigurable]. The node first joins as a non-voting follower.
func (t *Target) AddMember(ctx context.Context, via, n *cluster.Node, start func(context.Context) error) error {
	if err := start(ctx); err != nil {
		return err
	}
	if st := n.Status(ctx); !st.Ready {
		return errors.Join(errors.New("the new node does not follow the leader yet"), st.Err)
	}
	return reconfigure(ctx, via, new(fmt.Sprintf("%s;%d", serverLine(n), clientPort)), nil)
}

// RemoveMember implements [cluster.Reconfigurable]. The node keeps running as a non-voting follower.
func (t *Target) RemoveMember(ctx context.Context, via, n *cluster.Node) error {
	return reconfigure(ctx, via, nil, new(strconv.Itoa(n.Index()+1)))
}

// MemberNames implements [cluster.Reconfigurable].
func (t *Target) MemberNames(ctx context.Context, n *cluster.Node) (names []string, err error) {
	config, answer, err := adminRequest(ctx, n, typeGetData, func(f *frame) {
		f.writeString(configZnodePath)
		f.writeBool(false) // Do not set a watch.
	})
	for _, p := range n.Replicas() {
		if strings.Contains(config, serverLine(p)+":participant") {
			names = append(names, p.Name())
		}
	}
	return names, errors.Join(err, codeToError(answer))
}

// Prepare implements [cluster.Upgradable]. The "home" setting selects another installation, and so another version.
func (t *Target) Prepare(settings map[string]string) (err error) {
	if home, ok := settings["home"]; ok {
		t.otherInstallations[home], err = findInstallation(home)
	}
	return err
}

// Reset implements [cluster.Resettable].
func (t *Target) Reset(n *cluster.Node, settings map[string]string) (map[string]string, error) {
	t.nodeSettings.Set(n.Name(), settings)
	return settings, nil
}

// InForce implements [cluster.Resettable]. It returns the node's active settings. ZooKeeper reports tickTime and
// syncLimit, and the JVM options are checked against the command line of the process.
func (t *Target) InForce(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	config := t.nodeSettings.Started(n.Name(), t.config)
	text, err := queryNode(ctx, n, "conf")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(text) {
		switch name, v, _ := strings.Cut(strings.TrimSpace(line), "="); name {
		case "tickTime":
			ms, _ := strconv.Atoi(v) // A parse error yields 0, which matches no valid setting.
			config["tick_time"] = quantity.Duration(time.Duration(ms) * time.Millisecond)
		case "syncLimit":
			config["sync_limit"] = v
		}
	}
	return Kind.WithDefaults(config), n.RunsWith(t.jvmOptions(config, n.Lives())...)
}
