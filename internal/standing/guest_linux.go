package standing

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

// runPrefix begins the abstract socket names of runs in progress. It differs from [socketPrefix], so that
// commands that change a cluster never select a run, and a run never makes their choice ambiguous.
const runPrefix = "@bo-run-"

// Admit lets "brownout enter" find the cluster of a run in progress, until stop is called. It serves no
// other request, and sends none to the nodes. entered is called with each node that a user enters.
func (h *Server) Admit(ctx context.Context, entered func(node string)) (stop func(), err error) {
	l, err := net.Listen("unix", runPrefix+h.ID)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	do := func(_ context.Context, req request) (reply, error) {
		if req.Verb != "enter" {
			return reply{}, fmt.Errorf("a run in progress does not accept the request %q", req.Verb)
		}
		info := h.describe(nil)
		if _, err := info.node(req.ID); err == nil || req.ID == cluster.ClientName {
			entered(req.ID)
		}
		return reply{Info: &info}, h.writeHosts()
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() { _ = accept(ctx, l, do); l.Close() }) // a failure only turns users away
	return func() { cancel(); l.Close(); serving.Wait() }, nil
}

// Find returns the cluster in which a user wants to enter node: a long-running cluster if one matches id,
// else a run in progress, which records the visit.
func Find(ctx context.Context, id, node string) (info Info, inRun bool, err error) {
	clusters, err := Running()
	if err != nil {
		return Info{}, false, err
	}
	runs, err := listening(runPrefix)
	if err != nil {
		return Info{}, false, err
	}
	r, inRun, err := choose(clusters, runs, id)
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
	return *rep.Info, inRun, nil
}

// choose selects the one long-running cluster, or failing that the one run, that id names.
func choose(clusters, runs []string, id string) (r *Remote, inRun bool, err error) {
	prefix := socketPrefix
	hits := matching(clusters, id)
	inRun = len(hits) == 0
	if inRun {
		prefix = runPrefix
		hits = matching(runs, id)
	}
	switch all := slices.Concat(clusters, runs); {
	case len(hits) == 1:
		return &Remote{hits[0], prefix + hits[0]}, inRun, nil
	case len(all) == 0:
		err = errors.New("no cluster is up on this host (sudo brownout up starts one), and no run is in progress")
	case len(hits) == 0:
		err = fmt.Errorf("no cluster %q is up; running clusters: %s", id, strings.Join(all, ", "))
	default:
		err = fmt.Errorf("several clusters are up (%s): name one with --cluster", strings.Join(hits, ", "))
	}
	return nil, false, err
}
