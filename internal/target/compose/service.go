package compose

import (
	"cmp"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/compose/image"
)

// A service is a service of the project, merged with the configuration of its image.
type service struct {
	types.ServiceConfig
	group        string // name of the service's node group
	nodeCount    int
	imageUnnamed bool // the compose file names no image, so Image is the name that a build would give it
	image        image.Image

	argv             []string
	env              map[string]string
	container        plan.Container
	isJob, isReplica bool
	port             int // the client port; set only for a replica

	healthCommand  []string // command of the health check; nil if there is none
	healthTimeout  time.Duration
	healthSchedule plan.HealthSchedule
}

// newService returns a service with its group name and image name set. The image itself is looked up later.
func (p *project) newService(config types.ServiceConfig) *service {
	s := &service{ServiceConfig: config, nodeCount: config.GetScale(), group: groupName(config.Name)}
	s.imageUnnamed = s.Image == ""
	if s.imageUnnamed {
		s.Image = strings.ToLower(p.Name + "-" + s.Name)
	}
	if i := slices.IndexFunc(p.services, func(o *service) bool { return o.group == s.group }); i >= 0 {
		p.addError(s.Name, "", "rename one", "services %s and %s both get the node name %s",
			p.services[i].Name, s.Name, s.group)
	} else if s.group != s.Name {
		p.addWarning(s.Name, "", "both names resolve", "service %s is called %s in selectors and output",
			s.Name, s.group)
	}
	return s
}

// groupName converts a service name to a group name that is a valid selector and is not a reserved word.
func groupName(service string) string {
	name := strings.ToLower(strings.ReplaceAll(service, ".", "-"))
	// "any" and "nearest" are values of workload.endpoints.
	if !selector.IsValidGroupName(name) || name == "any" || name == "nearest" {
		name = "svc-" + name
	}
	return name[:min(len(name), 60)]
}

// mergeWithImage combines a service's settings with the configuration of its image, following Docker's rules.
func (p *project) mergeWithImage(s *service) {
	config := s.image.Config
	entrypoint := config.Entrypoint
	command := config.Cmd
	if s.Entrypoint != nil { // Overriding the entrypoint also drops the image's command.
		entrypoint = slices.DeleteFunc(slices.Clone(s.Entrypoint), func(w string) bool {
			return w == "" && len(s.Entrypoint) == 1
		})
		command = nil
	}
	if len(s.Command) > 0 {
		command = s.Command
	}
	s.argv = slices.Concat(entrypoint, command)
	if len(s.argv) == 0 && !p.isDraft {
		p.addError(s.Name, "command", "set command", "neither service %s nor its image has a command", s.Name)
	}
	s.env = map[string]string{"PATH": cluster.SearchPath}
	for _, entry := range config.Env {
		name, value, _ := strings.Cut(entry, "=")
		s.env[name] = value
	}
	for name, value := range s.Environment {
		if value != nil {
			s.env[name] = *value
		} else if name != "PATH" { // A variable without a value also removes the image's variable of that name.
			delete(s.env, name)
		}
	}
	s.container = plan.Container{
		Service: s.Name, Image: s.Image, ImageID: s.image.ID, Archive: p.portablePath(s.image.Source),
		User: cmp.Or(s.User, config.User), GroupAdd: s.GroupAdd,
		Dir:      path.Clean("/" + cmp.Or(s.WorkingDir, config.WorkingDir)),
		Hostname: s.Hostname, Aliases: p.aliases(s), Mounts: p.resolveMounts(s),
		ReadOnly: s.ReadOnly, ShmBytes: int64(s.ShmSize),
		StopSignal: cmp.Or(s.StopSignal, config.StopSignal),
	}
	if _, ok := parseSignal(s.container.StopSignal); !ok {
		p.addError(s.Name, "stop_signal", "write SIGTERM", "service %s: unknown signal %q", s.Name,
			s.container.StopSignal)
	}
	for _, name := range slices.Sorted(maps.Keys(s.ExtraHosts)) {
		for _, text := range s.ExtraHosts[name] {
			if ip, err := netip.ParseAddr(text); err == nil {
				s.container.ExtraHosts = append(s.container.ExtraHosts, ip.String()+" "+name)
			} else {
				p.ignoreSetting(s.Name, "extra_hosts", "nodes cannot reach this host", name+":"+text)
			}
		}
	}
	s.setLimits()
	p.setRestartPolicy(s)
	s.mergeHealthCheck()
}

// aliases returns the additional host names of a service. It omits the group name if that is already the name of the
// service's only node.
func (p *project) aliases(s *service) []string {
	names := []string{s.Name, s.ContainerName, s.Hostname}
	if s.nodeCount == 1 && s.ContainerName == "" {
		names = append(names, p.Name+"-"+s.Name+"-1")
	}
	for _, network := range s.Networks {
		if network != nil {
			names = append(names, network.Aliases...)
		}
	}
	for _, other := range p.Services {
		for _, link := range other.Links {
			if to, alias, _ := strings.Cut(link, ":"); to == s.Name {
				names = append(names, alias)
			}
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return name == "" || (name == s.group && s.nodeCount == 1)
	})
}

func (s *service) setLimits() {
	c := &s.container
	cpus := s.CPUS
	c.MemoryBytes = int64(s.MemLimit)
	c.Pids = s.PidsLimit
	if s.Deploy != nil && s.Deploy.Resources.Limits != nil {
		l := s.Deploy.Resources.Limits
		cpus = cmp.Or(float32(l.NanoCPUs), cpus)
		c.MemoryBytes = cmp.Or(int64(l.MemoryBytes), c.MemoryBytes)
		c.Pids = cmp.Or(l.Pids, c.Pids)
	}
	// Convert through text, so that float32(0.1) becomes 0.1 and not 0.10000000149.
	c.CPUs, _ = strconv.ParseFloat(strconv.FormatFloat(float64(cpus), 'g', -1, 32), 64)
	if c.CPUs == 0 {
		c.CPUs = float64(s.CPUQuota) / float64(cmp.Or(s.CPUPeriod, 100_000))
	}
	// A limit of -1 means unlimited, which the plan represents as 0.
	c.CPUs = max(c.CPUs, 0)
	c.MemoryBytes = max(c.MemoryBytes, 0)
	c.Pids = max(c.Pids, 0)
	for name, u := range s.Ulimits {
		if c.Ulimits == nil {
			c.Ulimits = map[string][2]int64{}
		}
		if u != nil {
			c.Ulimits[name] = [2]int64{int64(cmp.Or(u.Single, u.Soft)), int64(cmp.Or(u.Single, u.Hard))}
		}
	}
}

func (p *project) setRestartPolicy(s *service) {
	policy, attempts, limited := strings.Cut(s.Restart, ":")
	c := &s.container
	var err error
	if limited {
		c.MaxRestarts, err = strconv.Atoi(attempts)
	}
	if s.Deploy != nil && s.Deploy.RestartPolicy != nil {
		policy = cmp.Or(s.Deploy.RestartPolicy.Condition, "any")
		if n := s.Deploy.RestartPolicy.MaxAttempts; n != nil {
			c.MaxRestarts = int(min(*n, 1<<20))
		}
	}
	switch policy {
	case "", "no", "none", "false":
	case "always", "unless-stopped", "any":
		c.Restart = string(cluster.RestartAlways)
	case "on-failure":
		c.Restart = string(cluster.RestartOnFailure)
	default:
		err = strconv.ErrSyntax
	}
	if err != nil || c.MaxRestarts < 0 {
		p.addError(s.Name, "restart", "want no, always, unless-stopped or on-failure[:N]",
			"service %s: unknown restart policy %q", s.Name, cmp.Or(s.Restart, policy))
	}
}
