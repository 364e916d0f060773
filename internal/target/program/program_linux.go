package program

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/etcd"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
	"brownout/internal/target/resp"
)

// A Target runs the program that a scenario describes.
type Target struct {
	p      plan.Program // with the host's absolute paths
	file   string       // of the program, on this host
	show   []string
	client string       // protocol
	etcd   *etcd.Server // answers where clients speak etcd's
	http   inside.HTTP
	ports  ports

	hasRoles atomic.Bool
	asking   sync.Map // by node: a channel that holds a value while its leader command runs

	mu    sync.Mutex
	roles map[string]roleAnswer // by node
}

// Open is the target's [kind.Constructor].
func Open(spec plan.Target, dir string) (cluster.Target, error) {
	t, err := New(spec, dir)
	if err != nil {
		return nil, err
	}
	if ping, ok := t.ping(); ok {
		return &pingable{t, ping}, nil
	}
	return t, nil
}

// New is [Open] for a target that embeds the result, which has no liveness request.
func New(spec plan.Target, dir string) (*Target, error) {
	p := spec.Program
	if p == nil {
		return nil, errors.New("target exec: no program")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	t := &Target{p: *p, roles: map[string]roleAnswer{}}
	if t.p.Image != "" {
		t.p.Image = within(dir, t.p.Image)
		if st, err := os.Stat(t.p.Image); err != nil || !st.IsDir() {
			return nil, &kind.FieldError{
				Field: "image",
				Err: fmt.Errorf("%s is not a directory; create one with docker export CONTAINER | tar -x -C DIR",
					t.p.Image),
			}
		}
	}
	for _, path := range p.Show {
		path = within(dir, path)
		if _, err := os.Stat(path); err != nil {
			return nil, &kind.FieldError{Field: "show", Err: err}
		}
		t.show = append(t.show, path)
	}
	if t.p.Command, err = t.bring(dir, p.Command); err != nil {
		return nil, &kind.FieldError{Field: "command", Err: err}
	}
	if err := t.clients(dir); err != nil {
		return nil, &kind.FieldError{Field: "client", Err: err}
	}
	return t, nil
}

func within(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// self is the command for this binary, which every sandbox has.
const self = "brownout"

// bring finds the files of the host that a command names, so that nodes see them, and returns
// the command with their absolute paths.
func (t *Target) bring(dir string, command []string) ([]string, error) {
	argv := slices.Clone(command)
	for i, a := range argv {
		relative := strings.HasPrefix(a, "./") || strings.HasPrefix(a, "../")
		switch {
		case i == 0 && a == self:
			t.file, _ = os.Executable() // only for the manifest
		case i == 0 && t.p.Image != "" && (filepath.IsAbs(a) || !strings.Contains(a, "/")):
			var err error
			if argv[0], t.file, err = inImage(t.p.Image, a, t.p.Env["PATH"]); err != nil {
				return nil, err
			}
		case i == 0 && strings.Contains(a, "/"), relative:
			argv[i] = within(dir, a)
			if _, err := os.Stat(argv[i]); err != nil {
				if i > 0 {
					argv[i] = a // not ours to judge: a path in the sandbox, or no path at all
					continue
				}
				return nil, fmt.Errorf("%s: no such file; paths are relative to the scenario's directory, %s", a, dir)
			}
			t.show = append(t.show, argv[i])
		case i == 0:
			path, err := exec.LookPath(a)
			if err != nil {
				return nil, fmt.Errorf("%w; write ./%s for a file next to the scenario", err, a)
			}
			if argv[0], err = filepath.Abs(path); err != nil {
				return nil, err
			}
			t.show = append(t.show, argv[0])
		}
	}
	t.file = cmp.Or(t.file, argv[0])
	if t.p.Image != "" || argv[0] == self {
		return argv, nil
	}
	needs, err := Inspect(argv[0])
	t.show = append(t.show, needs...)
	return argv, err
}

// clients finds out how clients speak to it.
func (t *Target) clients(dir string) error {
	if len(t.p.Client) == 1 && slices.Contains(Protocols, t.p.Client[0]) {
		t.client = t.p.Client[0]
		if t.client == "etcd" {
			t.etcd = etcd.Speaking(t.p.Port)
		}
		return nil
	}
	t.client = Lines
	argv := slices.Clone(t.p.Client)
	for i, a := range argv {
		if p := within(dir, a); (i == 0 && strings.Contains(a, "/")) || strings.HasPrefix(a, "./") || strings.HasPrefix(a, "../") {
			if _, err := os.Stat(p); err != nil {
				return fmt.Errorf("%s: no such file; paths are relative to the scenario's directory, %s", a, dir)
			}
			argv[i] = p
		}
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return fmt.Errorf("%w; want %s, or a client program", err, strings.Join(Protocols, ", "))
	}
	if argv[0], err = filepath.Abs(path); err != nil {
		return err
	}
	t.p.Client = argv
	return nil
}

// Protocol implements [cluster.Speaker].
func (t *Target) Protocol() (string, map[string]string) {
	if t.client != Lines {
		return t.client, map[string]string{client.OptionForeign: "true"}
	}
	argv, _ := json.Marshal(t.p.Client) // strings always encode
	return Lines, map[string]string{argvOption: string(argv)}
}

// Furniture implements [cluster.Furnished].
func (t *Target) Furniture() cluster.Furniture {
	return cluster.Furniture{Show: t.show, Image: t.p.Image}
}

// Program implements [cluster.Installed].
func (t *Target) Program() (path, version string) { return t.file, "" }

// ClientPort implements [cluster.Server].
func (t *Target) ClientPort() int { return t.p.Port }

// Command implements [cluster.Target]. Scripts find the placeholders in their environment, too.
func (t *Target) Command(n *cluster.Node) cluster.Command {
	var peers []string
	for _, p := range places(n) {
		peers = append(peers, p.Name+"="+p.IP.String())
	}
	c := cluster.Command{
		Argv: ExpandAll(t.p.Command, n), Files: map[string][]byte{},
		Env: []string{
			"BROWNOUT_NAME=" + n.Name(), "BROWNOUT_NUMBER=" + strconv.Itoa(n.Index()+1), "BROWNOUT_IP=" + n.IP4().String(),
			"BROWNOUT_DATA=/data", "BROWNOUT_PEERS=" + strings.Join(peers, " "),
		},
	}
	for _, name := range slices.Sorted(maps.Keys(t.p.Env)) {
		c.Env = append(c.Env, name+"="+expand(t.p.Env[name], n))
	}
	for _, name := range slices.Sorted(maps.Keys(t.p.Files)) {
		c.Files[name] = []byte(expand(t.p.Files[name], n))
	}
	return c
}

// Status implements [cluster.Target].
func (t *Target) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st, err := t.status(ctx, n)
	if st.Role != "" {
		t.hasRoles.Store(true)
	}
	return st, err
}

func (t *Target) status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st := cluster.Status{Node: n.Name()}
	if err := t.ready(ctx, n); err != nil {
		t.remember(n.Name(), roleAnswer{}) // it may come back in another role
		return st, err
	}
	st.Ready = true
	switch {
	case t.p.Leader.HTTP != "":
		text, err := t.askHTTP(ctx, n, t.p.Leader)
		if err != nil {
			return cluster.Status{}, err
		}
		st.Role, st.Leader = roleOf(text, n.Rank(), places(n))
	case t.p.Leader.Command != nil:
		said := t.askCommand(ctx, n)
		if said.err != nil {
			return cluster.Status{}, said.err
		}
		st.Role, st.Leader = said.role, said.leader
	case t.etcd != nil:
		return t.etcd.Status(ctx, n)
	case t.client == "redis":
		st.Role, st.Leader = t.redisRole(ctx, n)
	}
	return st, nil
}

// ready says why a node does not serve yet.
func (t *Target) ready(ctx context.Context, n *cluster.Node) error {
	conn, err := inside.Dial(ctx, n, n.Addr(t.p.Port))
	if err != nil {
		return fmt.Errorf("client port %d: %w%s", t.p.Port, err, t.ports.instead(n, t.p.Port))
	}
	conn.Close()
	switch {
	case t.p.Ready.HTTP != "":
		_, err := t.askHTTP(ctx, n, t.p.Ready)
		if status, ok := errors.AsType[*inside.StatusError](err); ok && status.Code < 500 {
			return nil // it serves, if not this
		}
		return err
	case t.p.Ready.Command != nil:
		_, err := n.Run(ctx, ExpandAll(t.p.Ready.Command, n)...)
		return err
	}
	return nil
}

func (t *Target) askHTTP(ctx context.Context, n *cluster.Node, q plan.Question) (string, error) {
	port, path, err := address(q.HTTP)
	if err != nil {
		return "", err
	}
	body, err := t.http.Get(ctx, n, "http://"+n.Addr(port)+path)
	if err != nil {
		return "", err
	}
	return fieldOf(body, q.Field)
}

// redisRole asks a server of the Redis protocol for its role; "" if it has none.
func (t *Target) redisRole(ctx context.Context, n *cluster.Node) (role, leader string) {
	conn, err := inside.Dial(ctx, n, n.Addr(t.p.Port))
	if err != nil {
		return "", ""
	}
	defer conn.Close()
	if end, ok := ctx.Deadline(); ok {
		_ = conn.SetDeadline(end) // a closed connection fails below
	}
	if _, err := conn.Write(resp.AppendCommand(nil, "ROLE")); err != nil {
		return "", ""
	}
	r, err := resp.Read(bufio.NewReader(conn))
	if err != nil || r.Kind != '*' || len(r.List) < 2 {
		return "", ""
	}
	if r.List[0].Text == "master" {
		return cluster.RoleLeader, n.Name()
	}
	_, leader = roleOf(r.List[1].Text, n.Rank(), places(n))
	return cluster.RoleFollower, leader
}

// A pingable target is one whose nodes can be asked whether they answer.
type pingable struct {
	*Target
	ask cluster.Ping
}

// Ping implements [cluster.Pinger].
func (p *pingable) Ping() cluster.Ping { return p.ask }

// ping is a question that a node answers at once: one of its protocol, or that for readiness.
func (t *Target) ping() (cluster.Ping, bool) {
	if t.etcd != nil {
		return t.etcd.Ping(), true
	}
	if t.client == "redis" {
		return cluster.Ping{Request: string(resp.AppendCommand(nil, "PING")), Answers: []string{"+", "-"}}, true
	}
	for _, q := range []plan.Question{t.p.Ready, t.p.Leader} {
		if port, path, err := address(q.HTTP); err == nil {
			return cluster.Ping{Port: port, Request: "GET " + path + " HTTP/1.1\r\nHost: node\r\n\r\n"}, true
		}
	}
	return cluster.Ping{}, false
}
