package compose

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// HTTPEntryPoint is the HTTP entry point of a project: the service to which a generated scenario sends HTTP requests.
type HTTPEntryPoint struct {
	Group string
	Port  int
	Path  string
	// Guessed is true if Path is not known to work, because no health check requests it without credentials.
	Guessed bool
}

// Words in the name of a service or its image that mark it as a reverse proxy, or as a supporting tool that is not the
// entry point.
var (
	proxyWords       = strings.Fields("proxy nginx haproxy caddy envoy traefik varnish openresty gateway lb")
	supportToolWords = strings.Fields(`adminer pgadmin phpmyadmin commander redisinsight insight exporter prometheus grafana
		jaeger zipkin kibana logstash flower mailhog mailpit mailcatcher maildev smtp portainer pgbouncer pgpool
		proxysql sentinel fpm`)
)

var (
	webPorts     = []int{80, 8080, 8000, 3000, 5000}
	nonHTTPPorts = []int{21, 22, 25, 53, 443, 465, 587, 1025, 1883, 5005, 5678, 6432, 8443, 9229, 23790, 26379, 50051}
)

// findHTTPEntryPoint returns the service that is most likely the project's HTTP entry point, or nil. sets holds the
// replica sets of the project's stores.
func (p *project) findHTTPEntryPoint(sets [][]*service) *HTTPEntryPoint {
	stateful := slices.Concat(sets...)
	others := slices.DeleteFunc(slices.Clone(p.services), func(s *service) bool {
		return s.isJob || s.isIdleContainer() || slices.Contains(stateful, s) || p.isTestRunner(s)
	})
	hasApplication := slices.ContainsFunc(others, func(s *service) bool { return !s.nameHasWord(proxyWords) })
	var best *service
	highest := 0
	for _, s := range others {
		// If the project has only stores and proxies, a proxy forwards a store's own protocol and does not serve HTTP.
		if s.nameHasWord(proxyWords) && sets != nil && !hasApplication {
			continue
		}
		if score := p.entryPointScore(s, stateful); score > highest {
			best = s
			highest = score
		}
	}
	if best == nil && sets != nil && sets[0][0].detectStore().protocol == "http" {
		best = sets[0][0]
	}
	if best == nil {
		return nil
	}
	f := &HTTPEntryPoint{Group: best.group, Port: p.draftPort(best), Path: "/", Guessed: true}
	if port, path := p.healthURL(best); port == f.Port {
		f.Path = path
		// The path may be unusable if the health check sends credentials.
		f.Guessed = findLastMatch(`(?i) (-u|--user|-H|--header)\b`, strings.Join(best.healthCommand, " ")) != ""
	}
	return f
}

// entryPointScore rates how likely a service is to be the HTTP entry point. It returns 0 for a service that cannot be
// the entry point.
func (p *project) entryPointScore(s *service, stateful []*service) int {
	routesByDocker := strings.Contains(strings.Join(s.container.Ignored, " "), "docker.sock") &&
		s.nameHasWord(proxyWords)
	if p.httpPort(s) == 0 || s.nameHasWord(supportToolWords) || routesByDocker ||
		path.Base(s.repository()) == "mongo-express" {
		return 0
	}
	healthPort, _ := p.healthURL(s)
	usesStore := slices.ContainsFunc(stateful, func(o *service) bool {
		_, depends := s.DependsOn[o.Name]
		return depends || p.refersTo(s, o)
	})
	score := 1
	for _, sign := range []struct {
		holds  bool
		weight int
	}{
		{s.nameHasWord(proxyWords) && len(s.Ports) > 0, 8},
		{healthPort != 0 || slices.Contains(webPorts, p.httpPort(s)), 3},
		{usesStore, 2},
		{len(s.Ports) > 0, 2},
		{healthPort != 0, 1},
	} {
		if sign.holds {
			score += sign.weight
		}
	}
	return score
}

// nameHasWord reports whether the name of the service or of its image contains one of the words.
func (s *service) nameHasWord(words []string) bool {
	return containsAnyWord(words, s.Name) || (!s.imageUnnamed && containsAnyWord(words, path.Base(s.repository())))
}

// httpPort returns the port on which a service most likely serves plain HTTP, or 0 if there is none.
func (p *project) httpPort(s *service) int {
	ports := s.ports()
	// Ports that the compose file declares override those of the image.
	if declared := len(s.Ports) + len(s.Expose); declared > 0 {
		ports = ports[:min(len(ports), declared)]
	}
	ports = slices.DeleteFunc(ports, func(port int) bool {
		ofStore := func(st store) bool { return st.port == port && st.protocol != "http" }
		return slices.Contains(nonHTTPPorts, port) || slices.ContainsFunc(knownStores, ofStore)
	})
	healthPort, _ := p.healthURL(s)
	if healthPort != 0 && len(s.Ports) == 0 {
		return healthPort
	}
	for _, port := range append([]int{healthPort}, webPorts...) {
		if slices.Contains(ports, port) {
			return port
		}
	}
	return cmp.Or(cmp.Or(ports...), healthPort)
}

// healthURL returns the port and the path of the HTTP request that a service's health check sends to the service
// itself. The port is 0 if there is no such request.
func (p *project) healthURL(s *service) (port int, path string) {
	check := p.expandScript(s, strings.Join(s.healthCommand, " "))
	scheme := `http://`
	if containsAnyWord([]string{"curl", "wget"}, check) {
		scheme = `(?:http://|[ '"])`
	}
	hosts := `(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1\]|` + regexp.QuoteMeta(s.Name) + `)`
	url := regexp.MustCompile(scheme + hosts + `(?::(\d+))?(/[\w./?=&~+,:@-]*)?(?:[\s'");|>]|$)`)
	m := url.FindStringSubmatch(check)
	if m == nil {
		return 0, ""
	}
	return parsePort(cmp.Or(m[1], "80")), cmp.Or(m[2], "/")
}
