package testbed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/program"
	"brownout/internal/workload/tool"
)

// hostsFileName is the name of the hosts file that resolves node names for commands in the clients' namespace.
const hostsFileName = "hosts"

// UserCommands prepares the user's own commands in a plan: the external load tool and the check commands. They run in
// the clients' network namespace of a cluster.
type UserCommands struct {
	Plan    *plan.Plan
	Cluster *cluster.Cluster
	Exe     string   // path of the brownout binary
	Run     string   // the run's short id
	Dir     string   // run directory
	ToolEnv []string // further environment variables of the load tool, which the checks do not get

	lastLeader *cluster.Node
}

// CheckCommandsExist returns an error if the program or the directory of the load tool or of a check is missing.
func CheckCommandsExist(p *plan.Plan) error {
	if info, err := os.Stat(p.CommandDir()); p.WorkDir != "" && (err != nil || !info.IsDir()) {
		err = fmt.Errorf("%s is not a directory; give its path from the scenario's directory", p.CommandDir())
		return &tool.MissingProgramError{Path: "workdir", Err: err}
	}

	find := func(field string, argv []string, env map[string]string) error {
		name := argv[0]
		isProvided := name == "brownout" && field == "workload" && p.Load.IsSteered()
		if _, ownPath := env["PATH"]; ownPath || isProvided || strings.Contains(name, "{") {
			return nil
		}
		if strings.Contains(name, "/") && !filepath.IsAbs(name) {
			name = filepath.Join(p.CommandDir(), name)
			name, _ = filepath.Abs(name) // if Abs fails, LookPath reports the program as missing
		}
		_, err := exec.LookPath(name)
		if e, ok := errors.AsType[*exec.Error](err); ok {
			err = fmt.Errorf("cannot run %s: %w; install it, or give its path from the scenario's directory",
				argv[0], e.Err)
			return &tool.MissingProgramError{Path: field, Err: err}
		}
		return nil
	}
	if t := p.Load.Tool; t != nil {
		if err := find("workload", t.Command, t.Env); err != nil {
			return err
		}
	}
	for i, c := range p.Checks {
		if c.On != "" {
			continue
		}
		if err := find(fmt.Sprintf("checks[%d]", i), c.Command, checkCommandEnv(p, c)); err != nil {
			return err
		}
	}
	return nil
}

// newShell writes the hosts file and returns the environment in which the commands run.
func (u *UserCommands) newShell() (tool.Shell, error) {
	sh := tool.Shell{
		Exe: u.Exe, Run: u.Run, Dir: u.Plan.CommandDir(), HostsFile: filepath.Join(u.Dir, hostsFileName),
		NetNS: u.Cluster.ClientNetNS(),
	}
	return sh, WriteHosts(sh.HostsFile, u.Cluster)
}

// Values returns the values of the command placeholders. {leader} is the latest known leader, or else the first serving
// node. remaining is the time until the load ends.
func (u *UserCommands) Values(remaining time.Duration) tool.PlaceholderValues {
	if leaders := u.Cluster.Leaders(); len(leaders) > 0 {
		if n, ok := u.Cluster.Node(leaders[0]); ok {
			u.lastLeader = n
		}
	}
	if u.lastLeader == nil {
		u.lastLeader = u.Cluster.Nodes()[0]
	}
	n := u.lastLeader
	v := tool.PlaceholderValues{Leader: n.Name(), LeaderIP: n.IP4().String(), Left: remaining}
	if server, ok := n.Target().(cluster.Server); ok {
		v.Port = server.ClientPort()
	}
	return v
}

// command returns a command for the clients' namespace, with its placeholders replaced.
func (u *UserCommands) command(argv []string, env map[string]string, remaining time.Duration) tool.Command {
	v := u.Values(remaining)
	places := program.NodeInfos(u.Cluster.Nodes()[0])
	expand := func(text string) string {
		text, _ = program.Expand(v.Expand(text), -1, places) // cannot fail: the text was validated with the scenario
		return text
	}
	c := tool.Command{Env: v.Env()}
	for _, arg := range argv {
		c.Argv = append(c.Argv, expand(arg))
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		c.Env = append(c.Env, name+"="+expand(env[name]))
	}
	return c
}

// checkCommandEnv returns the environment variables of a check command that runs in the clients' namespace. They
// include the variables of the load tool.
func checkCommandEnv(p *plan.Plan, c plan.Check) map[string]string {
	env := map[string]string{}
	if t := p.Load.Tool; t != nil {
		maps.Copy(env, t.Env)
	}
	maps.Copy(env, c.Env)
	return env
}

// Check runs one of the scenario's check commands in the clients' namespace; see [tool.Shell.Exec].
func (u *UserCommands) Check(ctx context.Context, c plan.Check) (code int, tail string, err error) {
	sh, err := u.newShell()
	if err != nil {
		return 0, "", err
	}
	return sh.Exec(ctx, u.command(c.Command, checkCommandEnv(u.Plan, c), 0))
}

// ToolOptions returns the options of the plan's load tool. The caller must set Emit.
func (u *UserCommands) ToolOptions() (tool.Options, error) {
	sh, err := u.newShell()
	t := u.Plan.Load.Tool
	o := tool.Options{
		Load: u.Plan.Load, Dir: u.Dir, Shell: sh, Nodes: NodesByAddr(u.Cluster),
		Command: func(left time.Duration) tool.Command {
			c := u.command(t.Command, t.Env, left)
			c.Env = append(c.Env, u.ToolEnv...)
			return c
		},
	}
	if n := len(u.Plan.Phases); n > 0 {
		o.TimelineLength = u.Plan.Phases[n-1].End
	}
	return o, err
}
