package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/internal/quantity"
	"brownout/internal/sys/access"
	"brownout/internal/target/inside"
)

// Subjects of the administrative requests, and of the advisory that a snapshot is complete.
const (
	apiAccountInfo          = "$JS.API.INFO"
	apiStepDown             = "$JS.API.STREAM.LEADER.STEPDOWN." + streamName
	apiUpdateStream         = "$JS.API.STREAM.UPDATE." + streamName
	apiSnapshot             = "$JS.API.STREAM.SNAPSHOT." + streamName
	apiRemoveServer         = "$JS.API.SERVER.REMOVE"
	snapshotCompleteSubject = "$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_COMPLETE." + streamName
)

// systemUser is both the name and the password of the system account's user, which may remove servers. The account
// exists only in runs that change the membership.
const systemUser = "operator"

const (
	leaderTimeout = 2 * time.Second // a server without a leader does not respond at all
	adminTimeout  = time.Minute     // long, since a slow server still executes a request that has timed out
)

// adminConnCount counts administrative connections, to give each a unique inbox.
var adminConnCount atomic.Int64

// AllowMemberChanges gives the servers a system account.
func (s *Server) AllowMemberChanges() { s.systemAccount = true }

// adminRequest sends an administrative request to n. If system is true, it logs in as the system account's user.
func adminRequest(ctx context.Context, n *cluster.Node, system bool, subject string, body []byte) error {
	if err := checkLeader(ctx, n); err != nil {
		return err
	}
	return sendAdminRequest(ctx, n, system, subject, body)
}

// checkLeader returns an error if JetStream would ignore a request to n. Unlike that request, it is safe to repeat.
func checkLeader(ctx context.Context, n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	if sendAdminRequest(ctx, n, false, apiAccountInfo, nil) != nil {
		return errNoLeader
	}
	return nil
}

func sendAdminRequest(ctx context.Context, n *cluster.Node, system bool, subject string, body []byte) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	c := newConn(fmt.Sprint(systemUser, adminConnCount.Add(1)), n.Access(), inside.Dialer(n))
	defer c.Close()
	if system {
		c.login = access.Login{User: systemUser, Password: systemUser}
	}
	answer, _, err := c.request(ctx, n.Addr(clientPort), deadline, subject, "", body)
	if err != nil {
		return err
	}
	return responseError(answer)
}

// responseError returns the error in a JetStream response, or nil. The error is a [*cluster.Rejection] unless the
// cluster is only unavailable or busy.
func responseError(answer message) error {
	if answer.status == statusNoResponders {
		return errNoLeader
	}
	var response struct {
		Error *struct {
			Code        int    `json:"code"`
			Description string `json:"description"`
		} `json:"error"`
	}
	switch err := json.Unmarshal(answer.data, &response); {
	case err != nil || response.Error == nil:
		return err
	case response.Error.Code == 503, strings.Contains(response.Error.Description, "in progress"):
		return errors.New(response.Error.Description)
	}
	return &cluster.Rejection{Message: response.Error.Description}
}

// TransferLeader implements [cluster.Transferring] for the bucket's leader. A preferred successor needs NATS 2.11.
func (s *Server) TransferLeader(ctx context.Context, leader, to *cluster.Node, _ int) error {
	var body []byte
	if to != nil {
		body = fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, to.Name())
	}
	return adminRequest(ctx, leader, false, apiStepDown, body)
}

// AddMember implements [cluster.Reconfigurable]: the server starts, and the bucket gets one more replica.
func (s *Server) AddMember(ctx context.Context, via, n *cluster.Node, start func(context.Context) error) error {
	// With too many replicas, NATS rejects the update below, so do not start the server.
	if len(n.Peers()) <= maxReplicas {
		if err := start(ctx); err != nil {
			return err
		}
	}
	err := adminRequest(ctx, via, false, apiUpdateStream, s.bucketCreator.streamConfig(len(n.Peers())))
	// The other servers do not know the new server yet, so the error is temporary and not a rejection.
	if cluster.Rejected(err) && n.Running() {
		return errors.New(err.Error())
	}
	return err
}

// RemoveMember implements [cluster.Reconfigurable]: the server leaves JetStream, and the bucket gets one replica less.
func (s *Server) RemoveMember(ctx context.Context, via, n *cluster.Node) error {
	if via == n {
		via = slices.DeleteFunc(n.Peers(), func(p *cluster.Node) bool { return p == n })[0]
	}
	err := adminRequest(ctx, via, true, apiRemoveServer, fmt.Appendf(nil, `{"peer":%q}`, n.Name()))
	// The error "not a member" means that an earlier request has already succeeded.
	if err != nil && !strings.Contains(err.Error(), "not a member") {
		return err
	}
	if err := adminRequest(ctx, via, false, apiUpdateStream,
		s.bucketCreator.streamConfig(len(n.Peers())-1)); err != nil {
		// Return a plain error and not a rejection, because the server has already been removed.
		return errors.New(err.Error())
	}
	return nil
}

// MemberNames implements [cluster.Reconfigurable]. It returns the members of the bucket's Raft group.
func (s *Server) MemberNames(ctx context.Context, n *cluster.Node) ([]string, error) {
	g, err := s.queryRaftGroup(ctx, n)
	names := []string{n.Name()}
	for _, p := range g.Peers {
		if p.Name != n.Name() {
			names = append(names, p.Name)
		}
	}
	return names, err
}

// Maintain implements [cluster.Maintained] for snapshots. It reads a backup of the bucket through n, as nats stream
// backup does, and discards it.
func (s *Server) Maintain(ctx context.Context, n *cluster.Node, _ cluster.Maintenance) error {
	if err := checkLeader(ctx, n); err != nil {
		return err
	}

	c := newConn(fmt.Sprint(systemUser, adminConnCount.Add(1)), n.Access(), inside.Dialer(n))
	defer c.Close()
	if err := c.Open(ctx, n.Addr(clientPort), time.Now().Add(2*leaderTimeout)); err != nil {
		return err
	}
	conn := c.To(n.Addr(clientPort))
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	inbox := strings.TrimSuffix(c.inbox, ".")
	out := appendMessage([]byte("SUB "+snapshotCompleteSubject+" 2\r\n"), apiSnapshot, inbox+".answer", "",
		fmt.Appendf(nil, `{"deliver_subject":%q}`, inbox+".chunk"))
	for in := conn.In; ctx.Err() == nil; out = nil {
		// If the connection is closed, the write below reports the error.
		_ = conn.SetDeadline(time.Now().Add(adminTimeout))
		if _, err := conn.Write(out); err != nil {
			return err
		}
		line, err := in.ReadString('\n')
		if err != nil {
			return err
		}
		f := strings.Fields(line)
		if len(f) < 4 || (f[0] != "MSG" && f[0] != "HMSG") {
			if strings.HasPrefix(line, "PING") {
				_, _ = io.WriteString(conn, "PONG\r\n") // If this write fails, so does the next read.
			}
			continue
		}
		m, err := readMessage(in, f)
		switch {
		case err != nil:
		case f[1] == snapshotCompleteSubject:
			s.completedSnapshots.Add(1)
			return nil
		case f[1] == inbox+".answer":
			err = responseError(m)
		case m.status >= 400:
			err = fmt.Errorf("the snapshot ended with status %d", m.status)
		case f[0] == "MSG" && len(f) == 5: // This is a flow-control message, which needs an empty reply.
			_, err = fmt.Fprintf(conn, "PUB %s 0\r\n\r\n", f[3])
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// Marker implements [cluster.Maintained]. It returns the number of "snapshot complete" advisories received from the
// bucket's leader.
func (s *Server) Marker(context.Context, *cluster.Node, cluster.Maintenance) (cluster.Marker, error) {
	return cluster.Marker{Name: "snapshot_advisories", Value: s.completedSnapshots.Load()}, nil
}

// InForce implements [cluster.Resettable]. It returns the node's active settings, with the version and sync interval
// that the server reports.
func (s *Server) InForce(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	body, err := s.monitor.Get(ctx, n, "http://"+n.Addr(monitorPort)+"/varz")
	if err != nil {
		return nil, err
	}
	var v struct {
		Version   string `json:"version"`
		JetStream struct {
			Config struct {
				Interval time.Duration `json:"sync_interval"`
				Always   bool          `json:"sync_always"`
			} `json:"config"`
		} `json:"jetstream"`
	}
	err = json.Unmarshal(body, &v)
	config := s.Nodes.Started(n.Name(), s.Config)
	have := v.JetStream.Config
	config[settingVersion] = v.Version
	if wanted, _ := quantity.ParseDuration(config[settingSync]); have.Always {
		config[settingSync] = syncAlways
	} else if wanted != have.Interval {
		config[settingSync] = have.Interval.String()
	}
	return config, err
}
