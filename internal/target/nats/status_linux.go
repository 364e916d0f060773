package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/target/inside"
	"brownout/internal/workload/catalog"
)

// A raftGroup is the state of a Raft group as a server's /raftz endpoint reports it.
type raftGroup struct {
	ID      string `json:"id"`
	State   string `json:"state"`
	Leader  string `json:"leader"` // the leader's ID; "" if no leader is known
	Term    uint64 `json:"term"`
	Applied uint64 `json:"applied"`
	Peers   map[string]struct {
		Name string `json:"name"`
	} `json:"peers"`
}

// defaultAccount is the NATS account of clients that are not assigned to another.
const defaultAccount = "$G"

// Status implements [cluster.Target]. It returns the state of the bucket's Raft group, and creates the bucket if it is
// missing.
func (s *Server) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	if len(n.Peers()) == 1 { // A single server does not run Raft.
		err := s.bucketCreator.create(ctx, n)
		return cluster.Status{Node: n.Name(), Ready: true, Role: cluster.RoleLeader, Leader: n.Name()}, err
	}
	g, err := s.queryRaftGroup(ctx, n)
	if errors.Is(err, errNoBucket) && n.Membership() == cluster.Member {
		err = errors.Join(err, s.bucketCreator.create(ctx, n))
	}
	if err != nil {
		return cluster.Status{}, err
	}
	return g.status(n.Name()), nil
}

// queryRaftGroup returns a server's view of the bucket's Raft group.
func (s *Server) queryRaftGroup(ctx context.Context, n *cluster.Node) (raftGroup, error) {
	owner, err := s.accountOf(ctx, n)
	if err != nil {
		return raftGroup{}, err
	}
	body, err := s.monitor.Get(ctx, n, "http://"+n.Addr(monitorPort)+"/raftz?acc="+owner)
	if e, ok := errors.AsType[*inside.StatusError](err); ok && strings.Contains(e.Error(), "No Raft nodes") {
		return raftGroup{}, errNoBucket // NATS 2.10 reports a missing group with this error.
	} else if err != nil {
		return raftGroup{}, err
	}
	return parseBucketGroup(body)
}

var errNoBucket = errors.New("the server runs no Raft group for the bucket")

// parseBucketGroup returns the bucket's Raft group from a /raftz response. The bucket is the only stream, so its group
// is the only one whose name starts with "S-".
func parseBucketGroup(body []byte) (raftGroup, error) {
	var accounts map[string]map[string]raftGroup
	if err := json.Unmarshal(body, &accounts); err != nil {
		return raftGroup{}, fmt.Errorf("query Raft state: %w", err)
	}
	for _, groups := range accounts {
		for name, g := range groups {
			if strings.HasPrefix(name, "S-") {
				return g, nil
			}
		}
	}
	return raftGroup{}, errNoBucket
}

func (g raftGroup) status(node string) cluster.Status {
	st := cluster.Status{
		Node: node, Role: cluster.RoleFollower, Leader: g.Peers[g.Leader].Name, Term: g.Term,
		Applied: g.Applied, Replication: cluster.Replication{Known: true},
	}
	switch g.State {
	case "LEADER":
		st.Role = cluster.RoleLeader
		st.Leader = node
	case "CANDIDATE":
		st.Role = cluster.RoleCandidate
	}
	st.Ready = st.Leader != ""
	return st
}

// A bucketCreator creates the bucket whenever it is missing, as an application would. A cluster that lost its bucket
// therefore gets an empty one.
type bucketCreator struct {
	mu          sync.Mutex
	nextAttempt time.Time // the earliest time of the next attempt
	workload    string    // the workload's name, which determines the stream's retention
	created     bool      // whether the bucket was created; set only in a single-node cluster
}

// bucketCreateInterval is the minimum time between attempts to create the bucket. Servers reject the request until they
// have found each other.
const bucketCreateInterval = 100 * time.Millisecond

func (bc *bucketCreator) create(ctx context.Context, n *cluster.Node) error {
	if !bc.mu.TryLock() {
		return errors.New("the bucket is being created")
	}
	defer bc.mu.Unlock()
	if bc.created {
		return nil
	}
	if time.Now().Before(bc.nextAttempt) {
		return errors.New("the bucket could not be created yet")
	}
	defer func() { bc.nextAttempt = time.Now().Add(bucketCreateInterval) }()
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	c := newConn("make", n.Access(), inside.Dialer(n))
	defer c.Close()
	answer, _, err := c.request(ctx, n.Addr(clientPort), deadline, apiCreateStream, "", bc.streamConfig(len(n.Peers())))
	if err != nil {
		return fmt.Errorf("create the bucket: %w", err)
	}
	if answer.status == statusNoResponders {
		return errors.New("create the bucket: no responders")
	}
	var response struct {
		Error *apiError `json:"error"`
	}
	if err := json.Unmarshal(answer.data, &response); err != nil {
		return fmt.Errorf("create the bucket: %w", err)
	}
	if response.Error != nil {
		return fmt.Errorf("create the bucket: %w", response.Error)
	}
	bc.created = len(n.Peers()) == 1
	return nil
}

// streamConfig returns the JSON configuration of the bucket's stream, modeled on that of the NATS client libraries.
func (bc *bucketCreator) streamConfig(replicas int) []byte {
	perSubject := 1
	retention := "limits"
	switch bc.workload {
	case catalog.Queue:
		retention = "workqueue"
		perSubject = -1
	case catalog.Stream:
		perSubject = -1
	}
	b, _ := json.Marshal(map[string]any{
		"name": streamName, "subjects": []string{keyPrefix + ">"}, "num_replicas": replicas, "storage": "file",
		"retention": retention, "discard": "new",
		"max_msgs_per_subject": perSubject, "max_msgs": -1, "max_bytes": -1, "max_consumers": -1, "max_msg_size": -1,
		"duplicate_window": 2 * time.Minute, "allow_rollup_hdrs": true, "deny_delete": true, "allow_direct": true,
	}) // Strings and numbers cannot fail to encode.
	return b
}
