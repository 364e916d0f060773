package livecluster

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/proc"
	"brownout/internal/undo"
)

// clusterSocketPrefix is the prefix of the abstract Unix socket names of long-running clusters.
const clusterSocketPrefix = "@bo-up-"

// RunningClusterIDs returns the ids of the long-running clusters on this host.
func RunningClusterIDs() ([]string, error) { return listeningIDs(clusterSocketPrefix) }

// listeningIDs finds the listening Unix sockets whose names begin with prefix, and returns the rest of each name.
func listeningIDs(prefix string) ([]string, error) {
	b, err := os.ReadFile("/proc/net/unix")
	if err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	var ids []string
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) < 8 {
			continue
		}
		// Accepted connections have the same name as the listener, but only the listener has the flag __SO_ACCEPTCON.
		const acceptCon = "00010000"
		if id, ok := strings.CutPrefix(f[len(f)-1], prefix); ok && f[3] == acceptCon && !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// A Remote is a client for a cluster that runs in another process.
type Remote struct {
	id, socket string
	controlURL string // if it is set, it replaces the socket
}

// ConnectForFaults is like [Connect], but prefers the control URL in the environment. Only that reaches a cluster from
// the clients' network namespace.
func ConnectForFaults(ctx context.Context, id string) (*Remote, error) {
	controlURL := os.Getenv(ControlVariable)
	if controlURL == "" {
		r, err := Connect(id)
		if err != nil && (os.Getenv(nodeVariable) != "" || os.Getenv(undo.RunEnvVar) != "") {
			err = errors.New("faults cannot be controlled from here: use enter client on a cluster from brownout up, " +
				"or the load tool of a scenario with timeline: {steered: true}")
		}
		return r, err
	}

	r := &Remote{controlURL: controlURL}
	if id == "" {
		return r, nil
	}
	info, err := r.Info(ctx)
	if err == nil && len(matchingIDs([]string{info.ID}, id)) == 0 {
		err = fmt.Errorf("only cluster %s can be controlled from here, not %q; omit --cluster", info.ID, id)
	}
	return r, err
}

// Connect finds the running cluster called id, or the only one if id is "".
func Connect(id string) (*Remote, error) {
	ids, err := RunningClusterIDs()
	if err != nil {
		return nil, err
	}
	hits := matchingIDs(ids, id)
	switch {
	case len(hits) == 1:
		return &Remote{id: hits[0], socket: clusterSocketPrefix + hits[0]}, nil
	case len(ids) == 0:
		return nil, errors.New("no cluster is up on this host (sudo brownout up starts one)")
	case len(hits) == 0:
		return nil, fmt.Errorf("no cluster %q is up; running clusters: %s", id, strings.Join(ids, ", "))
	}
	return nil, fmt.Errorf("several clusters are up (%s): name one with --cluster", strings.Join(hits, ", "))
}

// matchingIDs returns the ids that begin with name. If name is a full run id, as "brownout ls" prints it, only its
// suffix is compared.
func matchingIDs(ids []string, name string) []string {
	name = name[strings.LastIndex(name, "_")+1:]
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !strings.HasPrefix(id, name) })
}

// callTimeout limits the duration of one request. It is long because adding a fault first measures a baseline.
const callTimeout = 60 * time.Second

func (r *Remote) call(ctx context.Context, req request) (reply, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf("no answer within %v", callTimeout))
	defer cancel()
	if r.controlURL != "" {
		return post(ctx, r.controlURL, req)
	}

	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", r.socket)
	if err != nil {
		return reply{}, fmt.Errorf("cluster %s: %w", r.id, err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := json.NewEncoder(conn).Encode(req); err != nil {
		return reply{}, fmt.Errorf("cluster %s: %w", r.id, err)
	}
	var rep reply
	if err := json.NewDecoder(bufio.NewReader(conn)).Decode(&rep); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return reply{}, fmt.Errorf("cluster %s: %w", r.id, err)
	}
	return rep, rep.err()
}

// Info returns the cluster's nodes and their roles.
func (r *Remote) Info(ctx context.Context) (Info, error) {
	rep, err := r.call(ctx, request{Verb: "info"})
	if err != nil || rep.Info == nil {
		return Info{}, err
	}
	return *rep.Info, nil
}

// Add injects a fault and returns its id.
func (r *Remote) Add(ctx context.Context, f plan.Fault) (string, error) {
	return r.add(ctx, f)
}

// AddEntry is like [Remote.Add], but also works at a control URL. entry is f as an entry of a timeline.
func (r *Remote) AddEntry(ctx context.Context, f plan.Fault, entry string) (string, error) {
	if r.controlURL != "" {
		return r.add(ctx, entry)
	}
	return r.add(ctx, f)
}

// ReportRefusal tells the steered run of this process, if there is one, that a request for a fault was invalid.
func ReportRefusal(ctx context.Context, reason error) {
	if url := os.Getenv(ControlVariable); url != "" {
		_, _ = (&Remote{controlURL: url}).call(ctx, request{Verb: "add", Refusal: reason.Error()}) // it returns reason
	}
}

func (r *Remote) add(ctx context.Context, fault any) (string, error) {
	encoded, err := json.Marshal(fault)
	if err != nil {
		return "", err
	}
	rep, err := r.call(ctx, request{Verb: "add", Fault: encoded})
	return rep.ID, err
}

// Wait waits until the fault called id is verified. If it is not, the error is an [UnverifiedError].
func (r *Remote) Wait(ctx context.Context, id string) error {
	_, err := r.call(ctx, request{Verb: "wait", ID: id})
	return err
}

// Faults lists the active faults.
func (r *Remote) Faults(ctx context.Context) ([]FaultState, error) {
	rep, err := r.call(ctx, request{Verb: "list"})
	return rep.Faults, err
}

// Remove heals the fault called id.
func (r *Remote) Remove(ctx context.Context, id string) error {
	_, err := r.call(ctx, request{Verb: "remove", ID: id})
	return err
}

// Diagnose returns a diagnosis of the cluster's current slowdowns. If blackbox is true, the diagnosis ignores the
// target's own metrics and traces.
func (r *Remote) Diagnose(ctx context.Context, blackbox bool) (Now, error) {
	rep, err := r.call(ctx, request{Verb: "diagnose", BlackBox: blackbox})
	if err != nil || rep.Now == nil {
		return Now{}, err
	}
	return *rep.Now, nil
}

// Gone reports whether the cluster has stopped.
func (r *Remote) Gone() bool {
	ids, err := RunningClusterIDs()
	return err == nil && !slices.Contains(ids, r.id)
}

// Down stops the cluster and waits until its server process has exited.
func (r *Remote) Down(ctx context.Context) error {
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	// Open a handle to the server process before the request, while its pid cannot have been reused.
	server, err := proc.OpenPidfd(info.PID)
	if err != nil {
		return fmt.Errorf("cluster %s: %w", r.id, err)
	}
	defer server.Close()
	if _, err := r.call(ctx, request{Verb: "down"}); err != nil {
		return err
	}
	const timeoutFormat = "cluster %s: process %d is still running after %v; run kill -9 %[2]d, then brownout clean"
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf(timeoutFormat, r.id, info.PID, callTimeout))
	defer cancel()
	if err := server.Wait(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
