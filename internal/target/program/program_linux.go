package program

import (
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
	"brownout/internal/target/amqp"
	"brownout/internal/target/client"
	"brownout/internal/target/etcd"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/redis"
)

// A Target runs the program that a scenario describes.
type Target struct {
	spec           plan.Program // the scenario's program, with paths resolved on the host
	programPath    string       // the program's path on this host
	mounts         []string
	clientProtocol string       // the name of the client protocol
	etcd           *etcd.Server // queries the nodes' status; nil unless the client protocol is etcd
	redis          redis.Probe
	sql            *sqlProbe // nil unless the client protocol is an SQL protocol
	http           inside.HTTPClient
	ports          portDiagnoser

	resolvedCommands map[string][]string // setup and action commands with host paths, keyed by their text in the plan
	path             string              // the nodes' PATH, or "" for the default
	dir              string              // the scenario's directory
	assumedNumbering numbering
	overrides        nodeOverrides
	hasRoles         atomic.Bool
	followersAnswer  atomic.Bool // see [answersAsFollower]
	hashes           hashHistory // of the replica set, if this is its first target
	upstreams        sync.Map    // for each Redis node, the node that it last replicated; a primary names itself
	prober           prober

	// These find the leader of a whole replica set; see [firstProgramOf].
	leaderNumbers  leaderNumbers
	leaderLogs     leaderLogs
	leaderWrites   leaderWrites
	usesTestWrites atomic.Bool

	wasHealthy sync.Map // the names of the nodes whose scheduled health check has passed
}

// Open is the target's [kind.Constructor].
func Open(spec plan.Target, dir string) (cluster.Target, error) {
	t, err := New(spec, dir)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// New is like [Open], but returns the concrete type so that another target can embed it.
func New(spec plan.Target, dir string) (*Target, error) {
	p := spec.Program
	if p == nil {
		return nil, errors.New("target exec: no program")
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	t := &Target{spec: *p, dir: dir, resolvedCommands: map[string][]string{}}
	t.assumedNumbering, _ = numberingOf(*p)
	if t.spec.Image != "" {
		t.spec.Image = resolvePath(dir, t.spec.Image)
		if st, err := os.Stat(t.spec.Image); err != nil || !st.IsDir() {
			return nil, &kind.FieldError{
				Field: "image",
				Err: fmt.Errorf("%s is not a directory; create one with docker export CONTAINER | tar -x -C DIR",
					t.spec.Image),
			}
		}
	}
	for _, path := range p.Show {
		path = resolvePath(dir, path)
		if _, err := os.Stat(path); err != nil {
			return nil, &kind.FieldError{Field: "show", Err: err}
		}
		t.mounts = append(t.mounts, path)
	}
	if p.Container == nil {
		if err := t.resolveCommands(dir, spec.Setup); err != nil {
			return nil, err
		}
	}
	if err := t.resolveClient(dir); err != nil {
		return nil, &kind.FieldError{Field: "client", Err: err}
	}
	return t, nil
}

func resolvePath(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// apiSettingsHints shows how to write the settings of the built-in clients whose names may also be those of programs.
var apiSettingsHints = map[string]string{
	plan.HTTPClient: `write client: {http: {get: "/kv/{key}", put: "/kv/{key}"}}`,
	plan.S3Client:   "write client: {s3: {bucket: brownout}}",
}

// resolveClient selects the built-in client protocol that the scenario names, or resolves the path of its client
// program.
func (t *Target) resolveClient(dir string) error {
	if len(t.spec.Client) == 0 {
		return nil
	}
	if t.spec.API != nil {
		t.clientProtocol = kvapi.Protocol
		return nil
	}
	if len(t.spec.Client) == 1 && slices.Contains(Protocols, t.spec.Client[0]) {
		t.clientProtocol = t.spec.Client[0]
		t.sql = newSQLProbe(t.spec)
		if t.clientProtocol == "etcd" {
			t.etcd = etcd.NewStatusServer(t.spec.Port)
		}
		return nil
	}
	t.clientProtocol = LinesProtocol
	argv := slices.Clone(t.spec.Client)
	for i, a := range argv {
		if p := resolvePath(dir, a); (i == 0 && strings.Contains(a, "/")) || strings.HasPrefix(a, "./") ||
			strings.HasPrefix(a, "../") {
			if _, err := os.Stat(p); err != nil {
				return fmt.Errorf("%s: no such file; paths are relative to the scenario's directory, %s", a, dir)
			}
			argv[i] = p
		}
	}
	path, err := exec.LookPath(argv[0])
	if hint := apiSettingsHints[argv[0]]; err != nil && hint != "" {
		return fmt.Errorf("%w; for the built-in client, %s", err, hint)
	}
	if err != nil {
		return fmt.Errorf("%w; want %s, or a client program", err, strings.Join(Protocols, ", "))
	}
	if argv[0], err = filepath.Abs(path); err != nil {
		return err
	}
	t.spec.Client = argv
	return nil
}

// Protocol implements [cluster.Speaker].
func (t *Target) Protocol() (string, map[string]string) {
	protocol, options := t.protocolAndOwnOptions()
	return protocol, client.UnknownErrors(t.spec.UnknownErrors).AddTo(options)
}

// protocolAndOwnOptions returns the client protocol, and the options that only this protocol has.
func (t *Target) protocolAndOwnOptions() (string, map[string]string) {
	if t.clientProtocol == "" {
		return "", nil
	}
	if s := t.Slots(); s != nil {
		return t.clientProtocol, map[string]string{redis.OptionSlots: s.String()}
	}
	if t.spec.API != nil {
		return t.clientProtocol, kvapi.Options(*t.spec.API, AllowsStaleReads(&t.spec))
	}
	if t.sql != nil {
		return t.clientProtocol, t.sql.Options()
	}
	if t.clientProtocol == amqp.Protocol {
		return t.clientProtocol, map[string]string{
			client.OptionThirdParty: "true",
			amqp.OptionVirtualHost:  t.spec.Database,
		}
	}
	if t.clientProtocol != LinesProtocol {
		return t.clientProtocol, map[string]string{client.OptionThirdParty: "true"}
	}
	argv, _ := json.Marshal(t.spec.Client) // Strings cannot fail to encode.
	return LinesProtocol, map[string]string{argvOption: string(argv)}
}

// Furniture implements [cluster.Furnished]. It returns what is mounted into each node.
func (t *Target) Furniture() cluster.Furniture {
	return cluster.Furniture{Show: t.mounts, Image: t.spec.Image, TmpBytes: t.spec.TmpBytes, ShmBytes: t.spec.ShmBytes}
}

// Program implements [cluster.Installed].
func (t *Target) Program() (path, version string) { return t.programPath, "" }

// ClientPort implements [cluster.Server].
func (t *Target) ClientPort() int { return t.spec.Port }

// Command implements [cluster.Target]. It also passes the main placeholder values as BROWNOUT_* environment variables,
// for use in scripts.
func (t *Target) Command(n *cluster.Node) cluster.Command {
	c := cluster.Command{Argv: t.spec.Command, Files: map[string][]byte{}}
	if t.spec.Container != nil {
		for _, name := range slices.Sorted(maps.Keys(t.spec.Env)) {
			c.Env = append(c.Env, name+"="+t.spec.Env[name])
		}
		return t.applyOverride(c, n)
	}
	var peers []string
	for _, p := range n.Peers() {
		peers = append(peers, p.Name()+"="+configuredIP(p, n).String())
	}
	c.Argv = expandConfig(t.spec.Command, n)
	c.Init = expandConfig(t.spec.Init, n)
	c.Dir = expandText(t.spec.WorkDir, n)
	c.Env = []string{
		"BROWNOUT_NAME=" + n.Name(), "BROWNOUT_NUMBER=" + strconv.Itoa(n.Index()+1), "BROWNOUT_IP=" + n.IP4().String(),
		"BROWNOUT_DATA=/data", "BROWNOUT_PEERS=" + strings.Join(peers, " "), "BROWNOUT_GROUP=" + n.GroupName(),
	}
	if t.path != "" {
		c.Env = append(c.Env, "PATH="+expandText(t.path, n))
	}
	if _, isSet := t.spec.Env["PYTHONUNBUFFERED"]; t.spec.Leader.Log != "" && !isSet {
		c.Env = append(c.Env, "PYTHONUNBUFFERED=1") // Python would keep the leader's line in a buffer.
	}
	for _, name := range slices.Sorted(maps.Keys(t.spec.Env)) {
		if name != "PATH" {
			c.Env = append(c.Env, name+"="+expandText(t.spec.Env[name], n))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(t.spec.Files)) {
		c.Files[name] = []byte(expandText(t.spec.Files[name], n))
	}
	return t.applyOverride(c, n)
}
