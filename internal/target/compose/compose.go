// Package compose is the target that runs the services of a compose file, without a daemon. [Resolve] turns the file
// and its images' configurations into node groups, on any system; [Open] runs one of them. See docs/targets/compose.md.
package compose

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"brownout/cluster"
	"brownout/internal/escape/secret"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// Kind is the compose target.
var Kind = kind.Kind{Name: "compose", Doc: "the services of a compose file, from saved images, without a daemon"}

// A Spec holds a scenario's fields for a compose file. Paths are relative to the scenario's directory.
type Spec struct {
	Files    []string            // later files override earlier ones
	Images   []string            // archives and layouts, each PATH or NAME=PATH
	Profiles []string            // profiles to enable
	Services map[string]Override // by service name

	// EnvFallback lists env files that may be missing, each FILE or FILE=REPLACEMENT.
	EnvFallback []string `json:",omitempty"`
}

// An Override replaces what the compose file says, or what brownout infers, about one service.
type Override struct {
	Replica *bool // clients address its nodes
	Job     *bool // it runs once and exits
	Nodes   *int  // 0 leaves the service out
	Port    int
	Ready   plan.Question
	Set     string       `json:",omitempty"` // its replica set
	Leader  string       `json:",omitempty"` // its fixed primaries, in place of the target's leader
	Data    []string     // directories that become volumes
	Metrics *plan.Scrape `json:",omitempty"`
}

// Resolved is a compose project as node groups. Groups is nil if there are errors.
type Resolved struct {
	Groups           []plan.Group
	Errors, Warnings []Problem
	Auth             *plan.Auth // the login that the replicas require of the Redis client; nil if none is known
}

// Resolve reads the compose files and the images' configurations; it unpacks nothing. Replicas get port, client and
// probes from shared, whose Env holds variables for interpolation. dir is the scenario's directory.
func Resolve(spec Spec, shared plan.Program, dir string) Resolved {
	p := &project{spec: spec, shared: shared}
	if !p.resolve(dir) {
		return Resolved{Errors: p.errors, Warnings: p.warnings}
	}
	return Resolved{Groups: p.groups(), Warnings: p.warnings, Auth: p.login()}
}

// login returns the login that the replicas are configured with, or nil if none is known.
func (p *project) login() *plan.Auth {
	if p.speaksAMQP() {
		return p.amqpLogin()
	}
	if protocol := plan.ProtocolOf(p.shared.Client...); protocol.SQL {
		login, _ := p.sqlLogin(protocol.Name)
		var s secret.Set
		s.Add("DATABASE_PASSWORD", login.Password)
		s.Register()
		return &login
	}
	first := p.services[slices.IndexFunc(p.services, func(s *service) bool { return s.replica })]
	password := p.redisPassword(first)
	if password == "" || !slices.Equal(p.shared.Client, []string{"redis"}) {
		return nil
	}
	var s secret.Set
	s.Add("REDIS_PASSWORD", password)
	s.Register()
	return &plan.Auth{Password: password}
}

// resolve fills p.services, and reports whether it found no errors.
func (p *project) resolve(dir string) bool {
	if !p.open(dir) || !p.selectServices() {
		return false
	}
	p.findImages(p.services)
	if p.errors != nil {
		return false
	}
	for _, s := range p.services {
		p.merge(s)
	}
	p.share()
	p.shareBinds()
	p.assignInstances()
	p.assignRoles()
	p.warnIgnored(p.services)
	return p.errors == nil
}

// selectServices collects the services that have nodes.
func (p *project) selectServices() bool {
	for _, name := range slices.Sorted(maps.Keys(p.spec.Services)) {
		_, enabled := p.Services[name]
		if _, disabled := p.DisabledServices[name]; !enabled && !disabled {
			hint := cmp.Or(nearest.Hint(name, p.ServiceNames()), "it has "+strings.Join(p.ServiceNames(), ", "))
			p.failField("services."+name, hint, "%s has no service %q", p.files[0].name, name)
		}
	}
	for _, config := range p.ordered() {
		if n := p.spec.Services[config.Name].Nodes; n != nil {
			config.Scale = n
		}
		if config.GetScale() > 0 {
			p.services = append(p.services, p.newService(config))
		}
	}
	if n := nodes(p.services); n < 1 || n > cluster.MaxNodes {
		p.failField("file", "select services with profiles, or with services: {NAME: {nodes: 0}}",
			"%s has %d containers to start; want 1 to %d", p.files[0].name, n, cluster.MaxNodes)
	}
	return p.errors == nil
}

// assignRoles decides which services are jobs and replicas, and the replicas' ports.
func (p *project) assignRoles() {
	findJobs(p.services)
	var open, named []*service
	for _, s := range p.services {
		o := p.spec.Services[s.Name]
		switch {
		case o.Replica == nil:
			open = append(open, s)
		case *o.Replica:
			named = append(named, s)
			s.job = false
		}
		if o.Job != nil {
			s.job = *o.Job
		}
		awaited := slices.ContainsFunc(p.services, func(other *service) bool { return awaitsCompletion(other, s.Name) })
		if s.job && slices.Contains(named, s) || !s.job && awaited {
			p.failField("services."+s.Name, "remove replica and job",
				"service %s runs once, so it is a job and no replica", s.Name)
		}
	}
	usual := plan.ProtocolOf(p.shared.Client...).Port
	replicas := named
	if named == nil {
		replicas = guessReplicas(open, cmp.Or(p.shared.Port, usual))
	}
	if len(replicas) == 0 {
		p.failField("file", "write services: {NAME: {replica: true}}",
			"no service of %s serves clients", p.files[0].name)
	}
	var shown int // a port that any replica declares
	for _, s := range replicas {
		shown = cmp.Or(shown, s.clientPort(usual))
	}
	for _, s := range replicas {
		s.replica = true
		s.port = cmp.Or(p.spec.Services[s.Name].Port, p.shared.Port, p.ownPort(s, usual), shown, usual,
			s.store().port)
		if s.port == 0 && !p.draft {
			p.failField("port", "write services: {"+s.Name+": {port: 7000}}",
				"service %s declares no port, and the target has none", s.Name)
			break
		}
	}
}

// ownPort returns the client port that a service configures or declares; 0 for none.
func (p *project) ownPort(s *service, usual int) int {
	if port := p.configuredPort(s); port != 0 && (len(s.Ports) == 0 || s.exposes(port)) {
		return port
	}
	return s.clientPort(usual)
}

// groups returns one group for each service.
func (p *project) groups() (groups []plan.Group) {
	for _, s := range p.services {
		o := p.spec.Services[s.Name]
		program := &plan.Program{Command: s.argv, Env: s.env, Container: &s.container, Port: cmp.Or(s.port, o.Port)}
		if s.health != nil && !s.job {
			program.Ready = p.healthProbe(s)
		}
		if s.replica {
			program.Client = p.shared.Client
			program.Database = p.database()
			program.Leader = p.shared.Leader
			program.Guarantees = p.shared.Guarantees
			if p.shared.Ready.Asked() {
				program.Ready = p.shared.Ready
			}
			if o.Leader != "" {
				program.Leader = plan.Question{Node: o.Leader}
			}
			program.Leader.Node = p.groupNames(program.Leader.Node)
			program.Leaders = p.shared.Leaders
		}
		if o.Ready.Asked() {
			program.Ready = o.Ready
		}
		g := plan.Group{
			Name: s.group, Hostname: s.group, Count: s.count, Serves: s.replica, Job: s.job, Program: program,
			Metrics: o.Metrics, Set: o.Set,
		}
		for _, other := range p.services {
			if d, ok := s.DependsOn[other.Name]; ok {
				g.After = append(g.After, plan.After{Group: other.group, Until: until[d.Condition]})
			}
		}
		groups = append(groups, g)
	}
	return groups
}

// groupNames replaces the services in a list with commas by their groups.
func (p *project) groupNames(list string) string {
	names := strings.Split(list, ",")
	for i, name := range names {
		name = strings.TrimSpace(name)
		if _, ok := p.Services[name]; ok {
			names[i] = groupName(name)
		}
	}
	return strings.Join(names, ",")
}

// until maps the conditions of depends_on.
var until = map[string]string{
	types.ServiceConditionStarted:               plan.UntilStarted,
	types.ServiceConditionHealthy:               plan.UntilReady,
	types.ServiceConditionCompletedSuccessfully: plan.UntilCompleted,
}

// StartTimeout is the default of target.start_timeout. Entrypoints of databases initialize their data first.
const StartTimeout = 2 * time.Minute

// HasDisk reports whether a container keeps any directory on its node's disk, where disk faults act.
func HasDisk(c *plan.Container) bool {
	return slices.ContainsFunc(c.Mounts, func(m plan.Mount) bool {
		return !m.ReadOnly && !m.IsFile && (m.Kind == plan.MountVolume || m.Kind == plan.MountBind || m.Subpath != "")
	})
}
