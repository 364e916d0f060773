// Package compose is the target that runs the services of a compose file without a container daemon. [Resolve] converts
// the file and the configurations of its images to node groups, and works on any operating system. [Open] runs one of
// those groups. See docs/reference/compose.md.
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

// Kind describes the compose target.
var Kind = kind.Kind{Name: "compose", Doc: "the services of a compose file, from saved images, without a daemon"}

// A Spec holds a scenario's fields for a compose file. Paths are relative to the scenario's directory.
type Spec struct {
	Files    []string            // compose files; later files override earlier ones
	Images   []string            // image archives and OCI layouts, each written as PATH or NAME=PATH
	Profiles []string            // profiles to enable
	Services map[string]Override // overrides, keyed by service name

	// EnvFallback lists env files that may be missing, each FILE or FILE=REPLACEMENT.
	EnvFallback []string `json:",omitempty"`
}

// An Override replaces settings of one service that come from the compose file or that brownout infers.
type Override struct {
	Replica *bool        // whether clients send requests to the service's nodes
	Job     *bool        // whether the service runs once and exits
	Nodes   *int         // number of nodes; 0 omits the service
	After   []plan.After `json:",omitempty"` // the services to wait for, besides those in depends_on
	Port    int
	Ready   plan.Question
	Set     string       `json:",omitempty"` // name of the service's replica set
	Leader  string       `json:",omitempty"` // the service's fixed primaries; overrides the target's leader field
	Data    []string     // directories that become volumes
	Metrics *plan.Scrape `json:",omitempty"`

	Position plan.Position `json:",omitzero"`
}

// positionOr returns the service's own position settings, with the target's probe if it has none.
func (o Override) positionOr(target plan.Position) plan.Position {
	if o.Position.HasProbe() || o.Position.None {
		return o.Position
	}
	target.Delay = cmp.Or(o.Position.Delay, target.Delay)
	target.MaxPause = cmp.Or(o.Position.MaxPause, target.MaxPause)
	return target
}

// ResolvedProject is a compose project that has been converted to node groups. Groups is nil if there are errors.
type ResolvedProject struct {
	Groups           []plan.Group
	Errors, Warnings []Problem
	Auth             *plan.Auth // the credentials that the replicas require from clients; nil if none are known
}

// Resolve converts a compose project to node groups. It reads the compose files and the images' configurations, but
// unpacks nothing. shared holds the settings of the target as a whole: replicas take their port, client and probes from
// it, and its Env holds the variables for interpolation. dir is the scenario's directory.
func Resolve(spec Spec, shared plan.Program, dir string) ResolvedProject {
	p := &project{spec: spec, targetDefaults: shared}
	if !p.resolve(dir) {
		return ResolvedProject{Errors: p.errors, Warnings: p.warnings}
	}
	return ResolvedProject{Groups: p.nodeGroups(), Warnings: p.warnings, Auth: p.replicaLogin()}
}

// replicaLogin returns the credentials that the replicas are configured with, or nil if none are known.
func (p *project) replicaLogin() *plan.Auth {
	if p.speaksAMQP() {
		return p.amqpLogin()
	}
	if p.speaksS3() {
		return p.s3Login()
	}
	if protocol := plan.ProtocolOf(p.targetDefaults.Client...); protocol.SQL {
		login, _ := p.sqlLogin(protocol.Name)
		var s secret.Set
		s.Add("DATABASE_PASSWORD", login.Password)
		s.Register()
		return &login
	}
	first := p.services[slices.IndexFunc(p.services, func(s *service) bool { return s.isReplica })]
	password := p.redisPassword(first)
	if password == "" || !slices.Equal(p.targetDefaults.Client, []string{"redis"}) {
		return nil
	}
	var s secret.Set
	s.Add("REDIS_PASSWORD", password)
	s.Register()
	return &plan.Auth{Password: password}
}

// resolve fills p.services, and reports whether it found no errors.
func (p *project) resolve(dir string) bool {
	if !p.load(dir) || !p.selectServices() {
		return false
	}
	p.findImages(p.services)
	if p.errors != nil {
		return false
	}
	for _, s := range p.services {
		p.mergeWithImage(s)
	}
	p.markSharedVolumes()
	p.markSharedBinds()
	p.assignInstances()
	p.assignRoles()
	p.warnIgnored(p.services)
	return p.errors == nil
}

// selectServices fills p.services with the services that have at least one node. It reports whether there were no
// errors.
func (p *project) selectServices() bool {
	for _, name := range slices.Sorted(maps.Keys(p.spec.Services)) {
		_, enabled := p.Services[name]
		if _, disabled := p.DisabledServices[name]; !enabled && !disabled {
			hint := cmp.Or(nearest.Hint(name, p.ServiceNames()), "it has "+strings.Join(p.ServiceNames(), ", "))
			p.addFieldError("services."+name, hint, "%s has no service %q", p.files[0].name, name)
		}
	}
	for _, config := range p.servicesInStartOrder() {
		if n := p.spec.Services[config.Name].Nodes; n != nil {
			config.Scale = n
		}
		if config.GetScale() > 0 {
			p.services = append(p.services, p.newService(config))
		}
	}
	if n := countNodes(p.services); n < 1 || n > cluster.MaxNodes {
		p.addFieldError("file", "select services with profiles, or with services: {NAME: {nodes: 0}}",
			"%s has %d containers to start; want 1 to %d", p.files[0].name, n, cluster.MaxNodes)
	}
	return p.errors == nil
}

// assignRoles decides which services are jobs and which are replicas, and chooses the replicas' ports.
func (p *project) assignRoles() {
	markJobs(p.services)
	var undecided, explicitReplicas []*service
	for _, s := range p.services {
		o := p.spec.Services[s.Name]
		switch {
		case o.Replica == nil:
			undecided = append(undecided, s)
		case *o.Replica:
			explicitReplicas = append(explicitReplicas, s)
			s.isJob = false
		}
		if o.Job != nil {
			s.isJob = *o.Job
		}
		awaited := slices.ContainsFunc(p.services, func(other *service) bool { return awaitsCompletion(other, s.Name) })
		if (s.isJob && slices.Contains(explicitReplicas, s)) || (!s.isJob && awaited) {
			p.addFieldError("services."+s.Name, "remove replica and job",
				"service %s runs once, so it is a job and no replica", s.Name)
		}
	}
	defaultPort := plan.ProtocolOf(p.targetDefaults.Client...).Port
	if p.speaksS3() && slices.ContainsFunc(p.services, func(s *service) bool { return s.detectStore() == minio }) {
		defaultPort = minio.port
	}
	replicas := explicitReplicas
	if explicitReplicas == nil {
		replicas = guessReplicas(undecided, cmp.Or(p.targetDefaults.Port, defaultPort))
	}
	if len(replicas) == 0 {
		p.addFieldError("file", "write services: {NAME: {replica: true}}",
			"no service of %s serves clients", p.files[0].name)
	}
	var declaredPort int // the first client port that any replica declares
	for _, s := range replicas {
		declaredPort = cmp.Or(declaredPort, s.clientPort(defaultPort))
	}
	for _, s := range replicas {
		s.isReplica = true
		s.port = cmp.Or(p.spec.Services[s.Name].Port, p.targetDefaults.Port, p.s3Port(s),
			p.serviceClientPort(s, defaultPort), declaredPort, defaultPort, s.detectStore().port)
		if s.port == 0 && !p.isDraft {
			p.addFieldError("port", "write services: {"+s.Name+": {port: 7000}}",
				"service %s declares no port, and the target has none", s.Name)
			break
		}
	}
}

// serviceClientPort returns the client port that a service configures or declares, or 0 if there is none. defaultPort
// is the protocol's default port.
func (p *project) serviceClientPort(s *service, defaultPort int) int {
	if port := p.configuredPort(s); port != 0 && (len(s.Ports) == 0 || s.exposesPort(port)) {
		return port
	}
	return s.clientPort(defaultPort)
}

// nodeGroups returns one node group for each service.
func (p *project) nodeGroups() (groups []plan.Group) {
	for _, s := range p.services {
		o := p.spec.Services[s.Name]
		program := &plan.Program{Command: s.argv, Env: s.env, Container: &s.container, Port: cmp.Or(s.port, o.Port)}
		if s.healthCommand != nil && !s.isJob {
			program.Ready = p.healthProbe(s)
		}
		if s.isReplica {
			program.Client = p.targetDefaults.Client
			program.API = p.clientAPI()
			program.UnknownErrors = p.targetDefaults.UnknownErrors
			program.Database = p.database()
			program.Leader = p.targetDefaults.Leader
			program.Position = o.positionOr(p.targetDefaults.Position)
			program.Guarantees = p.targetDefaults.Guarantees
			if p.targetDefaults.Ready.Asked() {
				program.Ready = p.targetDefaults.Ready
			}
			if o.Leader != "" {
				program.Leader = plan.Question{Node: o.Leader}
			}
			program.Leader.Node = p.replaceServiceNamesWithGroups(program.Leader.Node)
			program.Leaders = p.targetDefaults.Leaders
		}
		if o.Ready.Asked() {
			program.Ready = o.Ready
		}
		g := plan.Group{
			Name: s.group, Hostname: s.group, Count: s.nodeCount, Serves: s.isReplica, Job: s.isJob, Program: program,
			Metrics: o.Metrics, Set: o.Set,
		}
		for _, other := range p.services {
			if d, ok := s.DependsOn[other.Name]; ok {
				g.After = append(g.After, plan.After{Group: other.group, Until: untilByCondition[d.Condition]})
			}
		}
		for _, after := range o.After {
			after.Group = p.replaceServiceNamesWithGroups(after.Group)
			g.After = append(g.After, after)
		}
		groups = append(groups, g)
	}
	return groups
}

// replaceServiceNamesWithGroups replaces each service name in a comma-separated list with the name of its node group.
func (p *project) replaceServiceNamesWithGroups(list string) string {
	names := strings.Split(list, ",")
	for i, name := range names {
		name = strings.TrimSpace(name)
		if _, ok := p.Services[name]; ok {
			names[i] = groupName(name)
		}
	}
	return strings.Join(names, ",")
}

// untilByCondition maps each depends_on condition to the corresponding plan.Until value.
var untilByCondition = map[string]string{
	types.ServiceConditionStarted:               plan.UntilStarted,
	types.ServiceConditionHealthy:               plan.UntilReady,
	types.ServiceConditionCompletedSuccessfully: plan.UntilCompleted,
}

// StartTimeout is the default of target.start_timeout. It is long because the entrypoints of database images initialize
// their data first.
const StartTimeout = 2 * time.Minute

// HasDisk reports whether a container keeps any directory on its node's disk, which is the disk that disk faults
// affect.
func HasDisk(c *plan.Container) bool {
	return slices.ContainsFunc(c.Mounts, func(m plan.Mount) bool {
		return !m.ReadOnly && !m.IsFile && (m.Kind == plan.MountVolume || m.Kind == plan.MountBind || m.Subpath != "")
	})
}
