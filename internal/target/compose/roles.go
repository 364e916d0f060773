package compose

import (
	"cmp"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Words in the name of a service, of its image or of its program that suggest its role.
var (
	auxiliaryWords = strings.Fields(`proxy haproxy proxysql maxscale pgbouncer pgpool pgcat twemproxy mcrouter envoy
		traefik nginx caddy lb balancer loadbalancer gateway router mongos sentinel arbiter exporter prometheus grafana
		jaeger ui admin adminer pgadmin phpmyadmin console dashboard client workload loadgen bench benchmark backup`)
	jobWords = strings.Fields(`init initdb initializer setup bootstrap migrate migration migrations
		seed seeder creator job`)
)

// markJobs marks the services that run once and exit.
func markJobs(services []*service) {
	for _, s := range services {
		awaited := slices.ContainsFunc(services, func(o *service) bool { return awaitsCompletion(o, s.Name) })
		longRunning := s.container.Restart == "always" || len(s.Ports)+len(s.Expose) > 0 ||
			(s.HealthCheck != nil && s.healthCommand != nil) || s.isIdleContainer()
		// A service that others depend on is not a job, even if it is named seed or init: it may be a cluster's first
		// member.
		needed := slices.ContainsFunc(services, func(o *service) bool { _, ok := o.DependsOn[s.Name]; return ok })
		s.isJob = awaited || (!longRunning && !needed && len(s.DependsOn) > 0 && containsAnyWord(jobWords, s.Name))
	}
}

// guessReplicas returns the services that clients most likely connect to. These are the largest family of services (see
// [service.relatedServices]) that uses the port, excluding proxies, exporters and jobs. port is 0 if it is unknown.
func guessReplicas(services []*service, port int) []*service {
	rest := slices.DeleteFunc(slices.Clone(services), func(s *service) bool { return s.isJob })
	inFamily := func(test func(*service) bool) func(*service) bool {
		return func(s *service) bool { return slices.ContainsFunc(s.relatedServices(rest), test) }
	}
	rest = filterOrAll(rest, inFamily(func(s *service) bool { return s.exposesPort(port) || s.mentionsPort(port) }))
	rest = filterOrAll(rest, func(s *service) bool {
		return !s.isIdleContainer() && !containsAnyWord(auxiliaryWords, s.Name, path.Base(s.repository()), s.program())
	})
	rest = filterOrAll(rest, inFamily(func(s *service) bool { return s.exposesPort(port) }))
	rest = filterOrAll(rest, inFamily(func(s *service) bool { return len(s.container.Mounts) > 0 }))
	var best []*service
	// If two groups of related services have the same size, the later one in start order wins. That picks Kafka over
	// the ZooKeeper that it depends on.
	for _, s := range rest {
		if family := s.relatedServices(rest); countNodes(family) >= countNodes(best) {
			best = family
		}
	}
	// Exclude tools that only share the replicas' image. Such a tool depends on several of these services, and no other
	// service runs its program.
	return filterOrAll(best, func(s *service) bool {
		awaited := 0
		alike := 0
		for _, o := range best {
			if _, ok := s.DependsOn[o.Name]; ok {
				awaited++
			}
			if o.program() == s.program() {
				alike++
			}
		}
		return awaited < 2 || alike > 1
	})
}

// filterOrAll returns the services that pass a test, or all services if none passes.
func filterOrAll(all []*service, test func(*service) bool) []*service {
	if some := slices.DeleteFunc(slices.Clone(all), func(s *service) bool { return !test(s) }); len(some) > 0 {
		return some
	}
	return all
}

func countNodes(services []*service) (n int) {
	for _, s := range services {
		n += s.nodeCount
	}
	return n
}

// containsAnyWord reports whether any of the texts contains one of the lower-case words as a whole word, in any case.
func containsAnyWord(words []string, texts ...string) bool {
	text := strings.ToLower(strings.Join(texts, " "))
	parts := strings.FieldsFunc(text, func(r rune) bool { return r < 'a' || r > 'z' })
	return slices.ContainsFunc(parts, func(w string) bool { return slices.Contains(words, w) })
}

// relatedServices returns the services among all that are related to s: those with the same image in any version, and
// those whose name differs only in a trailing number.
func (s *service) relatedServices(all []*service) []*service {
	stem := func(s *service) string { return strings.TrimRight(s.Name, "0123456789") }
	return slices.DeleteFunc(slices.Clone(all), func(o *service) bool {
		return o.repository() != s.repository() && stem(o) != stem(s) && (o.image.ID != s.image.ID || s.image.ID == "")
	})
}

// repository returns the name of the service's image without tag and digest.
func (s *service) repository() string {
	name, _, _ := strings.Cut(s.Image, "@")
	dir, base := path.Split(name)
	base, _, _ = strings.Cut(base, ":")
	return dir + base
}

// program returns the program and subcommand that the compose file sets, such as "etcd grpc-proxy".
func (s *service) program() string {
	var words []string
	for _, w := range slices.Concat(s.Entrypoint, s.Command) {
		if len(words) == 2 || strings.HasPrefix(w, "-") || strings.ContainsAny(w, " =") {
			break
		}
		if len(words) == 0 || !strings.ContainsAny(w, "/.") {
			words = append(words, path.Base(w))
		}
	}
	if slices.Contains(s.Command, "--sentinel") {
		words = append(words, "sentinel")
	}
	return strings.Join(words, " ")
}

// isIdleContainer reports whether the service's command does nothing but keep the container alive, as in a toolbox
// container.
func (s *service) isIdleContainer() bool {
	command := strings.TrimSpace(strings.Join(s.argv, " "))
	return strings.HasSuffix(command, "sleep infinity") || strings.HasSuffix(command, "tail -f /dev/null")
}

// ports returns the service's TCP ports: first those that the compose file declares, then those of the image.
func (s *service) ports() (ports []int) {
	var declared []string
	for _, p := range s.Ports {
		declared = append(declared, strconv.Itoa(int(p.Target))+"/"+p.Protocol)
	}
	for _, text := range slices.Concat(declared, s.Expose, slices.Sorted(maps.Keys(s.image.Config.ExposedPorts))) {
		if port, err := strconv.Atoi(strings.TrimSuffix(text, "/tcp")); err == nil && port > 0 && port < 1<<16 {
			ports = append(ports, port)
		}
	}
	return ports
}

// clientPort returns defaultPort, the protocol's default port, if the service uses it. Otherwise it returns the first
// port that the service declares, or 0 if there is none.
func (s *service) clientPort(defaultPort int) int {
	ports := s.ports()
	if len(s.Ports) > 0 { // Published ports override the image's ports.
		ports = ports[:min(len(ports), len(s.Ports))]
	}
	if slices.Contains(ports, defaultPort) || (s.mentionsPort(defaultPort) && len(s.Ports) == 0) {
		return defaultPort
	}
	return cmp.Or(ports...)
}

func (s *service) exposesPort(port int) bool { return slices.Contains(s.ports(), port) }

// mentionsPort reports whether the port occurs in the service's command, environment or health check.
func (s *service) mentionsPort(port int) bool {
	text := strings.Join(slices.Concat(s.argv, s.healthCommand, slices.Collect(maps.Values(s.env))), " ")
	return port != 0 && regexp.MustCompile(`\b`+strconv.Itoa(port)+`\b`).MatchString(text)
}
