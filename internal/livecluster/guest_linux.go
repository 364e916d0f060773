package livecluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"brownout/cluster"
)

// runSocketPrefix is the prefix of the abstract Unix socket names of runs in progress. It differs from
// [clusterSocketPrefix] so that commands that change a cluster never select a run, and a run never makes their choice
// of cluster ambiguous.
const runSocketPrefix = "@bo-run-"

// Admit starts serving "brownout enter" requests for the cluster of a run in progress, until stop is called. It serves
// no other kind of request, and sends no requests to the nodes. entered is called with each node that a user enters.
func (s *Server) Admit(ctx context.Context, entered func(node string)) (stop func(), err error) {
	l, err := net.Listen("unix", runSocketPrefix+s.ID)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	do := func(_ context.Context, req request) (reply, error) {
		if req.Verb != "enter" {
			return reply{}, fmt.Errorf("a run in progress does not accept the request %q", req.Verb)
		}
		info := s.describe(nil)
		if _, err := info.findNode(req.ID); err == nil || req.ID == cluster.ClientName {
			entered(req.ID)
		}
		return reply{Info: &info, Control: s.controlURL}, s.writeHosts()
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	// Ignore the error: a failure only keeps users from entering the run's nodes.
	serving.Go(func() { _ = acceptRequests(ctx, l, do); l.Close() })
	return func() { cancel(); l.Close(); serving.Wait() }, nil
}

// FindClusterToEnter returns the cluster in which "brownout enter" is to enter node. It prefers a long-running cluster
// that matches id. Otherwise it selects a run in progress, and that run records that the node was entered.
func FindClusterToEnter(ctx context.Context, id, node string) (info Info, inRun bool, err error) {
	clusters, err := RunningClusterIDs()
	if err != nil {
		return Info{}, false, err
	}
	runs, err := listeningIDs(runSocketPrefix)
	if err != nil {
		return Info{}, false, err
	}
	r, inRun, err := selectCluster(clusters, runs, id)
	if err != nil {
		return Info{}, false, err
	}
	req := request{Verb: "info"}
	if inRun {
		req = request{Verb: "enter", ID: node}
	}
	rep, err := r.call(ctx, req)
	if err != nil || rep.Info == nil {
		return Info{}, false, err
	}
	rep.Info.ControlURL = rep.Control
	return *rep.Info, inRun, nil
}

// selectCluster returns the long-running cluster that matches id. If none matches, it returns the matching run in
// progress, and inRun is true. It fails unless there is exactly one match.
func selectCluster(clusters, runs []string, id string) (r *Remote, inRun bool, err error) {
	prefix := clusterSocketPrefix
	hits := matchingIDs(clusters, id)
	inRun = len(hits) == 0
	if inRun {
		prefix = runSocketPrefix
		hits = matchingIDs(runs, id)
	}
	switch all := slices.Concat(clusters, runs); {
	case len(hits) == 1:
		return &Remote{id: hits[0], socket: prefix + hits[0]}, inRun, nil
	case len(all) == 0:
		err = errors.New("no cluster is up on this host (sudo brownout up starts one), and no run is in progress")
	case len(hits) == 0:
		err = fmt.Errorf("no cluster %q is up; running clusters: %s", id, strings.Join(all, ", "))
	default:
		err = fmt.Errorf("several clusters are up (%s): name one with --cluster", strings.Join(hits, ", "))
	}
	return nil, false, err
}
