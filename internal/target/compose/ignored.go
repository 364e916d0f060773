package compose

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// supportedKeys lists the service keys that take effect, or that have no effect in Docker either.
var supportedKeys = strings.Fields(`command configs container_name cpu_period cpu_quota cpus depends_on entrypoint env_file
	environment expose extends extra_hosts group_add healthcheck hostname image init links mem_limit pids_limit profiles
	read_only restart scale secrets shm_size stop_signal tmpfs ulimits user volumes volumes_from working_dir
	deploy.replicas deploy.resources.limits deploy.restart_policy.condition deploy.restart_policy.max_attempts
	networks.*.aliases networks.*.ipv4_address networks.*.ipv6_address`)

// harmlessKeys lists the ignored keys that cannot cause a service to fail to start.
var harmlessKeys = strings.Fields(`annotations attach blkio_config build cap_drop cpu_shares cpuset develop label_file
	labels logging mem_reservation mem_swappiness memswap_limit oom_score_adj platform ports pull_policy
	stop_grace_period deploy.labels deploy.placement deploy.resources.reservations deploy.restart_policy.delay
	deploy.restart_policy.window deploy.rollback_config deploy.update_config`)

// ignoredKeyHints explains, for some ignored keys, what brownout does instead.
var ignoredKeyHints = map[string]string{
	"ports":        "nothing is published on this host, and clients reach the nodes directly",
	"build":        "the image comes from target.images",
	"network_mode": "each node has its own network, so localhost reaches no other service",
	"privileged":   "a node is root only inside its user namespace",
	"cap_add":      "a node is root only inside its user namespace",
}

// warnIgnored adds one warning for each ignored key, at the position of its first use.
func (p *project) warnIgnored(services []*service) {
	users := map[string][]string{}
	first := map[string]string{}
	var keys []string
	for _, s := range services {
		var tree map[string]any
		if b, err := json.Marshal(s.ServiceConfig); err != nil || json.Unmarshal(b, &tree) != nil {
			continue
		}
		for _, path := range ignoredPaths(tree, "") {
			key := withWildcardNetworkName(path)
			if !slices.Contains(harmlessKeys, key) {
				p.recordIgnored(s.Name, path, path)
			}
			if users[key] == nil {
				keys = append(keys, key)
				first[key] = path
			}
			if !slices.Contains(users[key], s.Name) {
				users[key] = append(users[key], s.Name)
			}
		}
	}
	for _, key := range keys {
		p.addWarning(users[key][0], first[key], ignoredKeyHints[key], "%s is ignored (%s)",
			strings.TrimPrefix(key, "networks.*."), strings.Join(users[key], ", "))
	}
	networks := map[string]bool{}
	for _, s := range services {
		for name := range s.Networks {
			networks[name] = true
		}
	}
	if len(networks) > 1 {
		p.warnings = append(p.warnings,
			p.problemAt([]string{"networks"}, "all nodes share one", "separate networks are ignored"))
	}
	for _, name := range slices.Sorted(maps.Keys(p.Volumes)) {
		if v := p.Volumes[name]; bool(v.External) || len(v.DriverOpts) > 0 || (v.Driver != "" && v.Driver != "local") {
			p.warnings = append(p.warnings, p.problemAt([]string{"volumes", name}, "it starts empty in every run",
				"external, driver and driver_opts of volume "+name+" are ignored"))
			for _, s := range services {
				if slices.ContainsFunc(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source == name }) {
					p.recordIgnored(s.Name, "volumes", "the external content of volume "+name)
				}
			}
		}
	}
	for _, s := range services {
		s.container.Ignored = p.ignored[s.Name]
	}
}

// ignoreSetting warns that a service's setting has no effect, and records it as ignored. key is the setting's key in
// the service, and description names the setting in the warning.
func (p *project) ignoreSetting(service, key, hint, description string) {
	p.addWarning(service, key, hint, "%s is ignored (%s)", description, service)
	p.recordIgnored(service, key, description)
}

// recordIgnored records an ignored setting and its position, so that the verdict can list it if the service fails to
// start.
func (p *project) recordIgnored(service, key, what string) {
	at := p.serviceProblem(service, key, "", "")
	p.ignored[service] = append(p.ignored[service], fmt.Sprintf("%s (%s:%d)", what, filepath.Base(at.File), at.Line))
}

// ignoredPaths returns the paths of the keys in a service's tree that are not in supportedKeys.
func ignoredPaths(tree map[string]any, prefix string) (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		path := prefix + name
		below, isMap := tree[name].(map[string]any)
		switch {
		case slices.Contains(supportedKeys, withWildcardNetworkName(path)), tree[name] == nil, isMap && len(below) == 0:
		case path == "deploy.mode" && tree[name] == "replicated":
		case slices.ContainsFunc(supportedKeys,
			func(h string) bool { return strings.HasPrefix(h, withWildcardNetworkName(path)+".") }):
			paths = append(paths, ignoredPaths(below, path+".")...)
		default:
			paths = append(paths, path)
		}
	}
	return paths
}

// withWildcardNetworkName replaces the network name in a key path with *.
func withWildcardNetworkName(path string) string {
	parts := strings.Split(path, ".")
	if parts[0] == "networks" && len(parts) > 1 {
		parts[1] = "*"
	}
	return strings.Join(parts, ".")
}

// awaitsCompletion reports whether s starts only after the service called name has exited.
func awaitsCompletion(s *service, name string) bool {
	return s.DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully
}
