package compose

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/plan"
)

// formatContainers formats the value that field extracts from each service's container. If r has errors, it formats
// those instead.
func formatContainers(r ResolvedProject, field func(*plan.Container) any) string {
	if r.Errors != nil {
		return fmt.Sprint(r.Errors)
	}
	var parts []string
	for _, g := range r.Groups {
		parts = append(parts, fmt.Sprint(field(g.Program.Container)))
	}
	return strings.Join(parts, " ")
}

func TestResolveAssignsAddressesAndContainerNames(t *testing.T) {
	const networks = `
networks:
  n: {ipam: {config: [{subnet: 172.28.0.0/16}]}}
  tiny: {ipam: {config: [{subnet: 172.29.0.0/30}]}}`
	for b, want := range map[string]string{
		`user: x`:                 "[{ [172.28.0.2/16]}] []",
		`scale: 2, networks: [n]`: "[{app-b-1 [172.28.0.3/16]} {app-b-2 [172.28.0.4/16]}]",
		`networks: {n: , tiny: {ipv4_address: 172.29.0.2}}`: "[{ [172.29.0.2/30 172.28.0.3/16]}]",
		`networks: {n: {ipv6_address: "fd00::5"}}`:          "[{ [fd00::5/64 172.28.0.3/16]}]",
		`networks: {n: {ipv4_address: 172.28.0.2}}`:         "also the address of service a",
		`networks: {n: {ipv4_address: 127.0.0.2}}`:          "no valid ipv4_address",
		`scale: 2, networks: [tiny]`:                        "has no free address",
	} {
		r := resolveProject(t, `services: {a: {image: tool, networks: {n: {ipv4_address: 172.28.0.2}}}, b: {image: tool, `+
			b+"}}"+networks, nil)
		if got := formatContainers(r, func(c *plan.Container) any { return c.Instances }); !strings.Contains(got,
			want) {
			t.Errorf("%s: %s, want %s", b, got, want)
		}
	}
}

// A bind mount or a volume must be marked as shared if one node can write to it and another node mounts it too.
func TestResolveDetectsMountsSharedBetweenNodes(t *testing.T) {
	for _, c := range [][3]string{
		{"./d:/x", "./d:/y:ro", "bind d  true bind d  true"},
		{"./d/e/f:/x", "./d:/y", "bind d e/f true bind d  true"},
		{"./d:/x:ro", "./d:/y:ro", "bind d  false bind d  false"},
		{"./d:/x", "./d2:/y", "bind d  false bind d2  false"},
		{"vv:/x", "{type: volume, source: vv, target: /y, volume: {subpath: e/}}", "vv  false shared vv e false"},
		{"vv:/x", "{type: volume, source: vv, target: /y, volume: {subpath: ../e}}", "leaves its volume"},
	} {
		const file = "services: {a: {image: tool, volumes: [%s]}, b: {image: tool, volumes: [%s]}}\nvolumes: {vv: }"
		got := formatContainers(resolveProject(t, fmt.Sprintf(file, c[0], c[1]), nil), func(c *plan.Container) any {
			m := c.Mounts[0]
			return fmt.Sprintf("%s %s %s %t", m.Kind, m.Source, m.Subpath, m.Shared)
		})
		if !strings.Contains(got, c[2]) {
			t.Errorf("%s and %s: %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

// Resolve must list the keys that it ignores. It must also unset an environment variable that has no value.
func TestResolveListsIgnoredComposeKeys(t *testing.T) {
	r := resolveProject(t, `services: {db: {image: "db:1", ports: [7000], sysctls: {a: 1}, environment: [B]}}`, nil)
	if got := formatContainers(r,
		func(c *plan.Container) any { return c.Ignored }); got != "[sysctls (compose.yaml:1)]" {
		t.Fatalf("ignored: %s", got)
	}
	if value, set := r.Groups[0].Program.Env["B"]; set {
		t.Errorf("a variable without a value is %q", value)
	}
}

// The archive records no digests, so the image is found only through an entry NAME@DIGEST=PATH.
func TestResolveExplainsHowToSupplyDigestPinnedImage(t *testing.T) {
	ref := "db@sha256:" + strings.Repeat("1", 64)
	entry := ref + "=images.tar"
	r := resolveProject(t, "services: {a: {image: "+ref+"}, b: {image: tool}}", nil)
	if !strings.Contains(fmt.Sprint(r.Errors), entry) {
		t.Errorf("the error does not offer %s: %v", entry, r.Errors)
	}
	r = Resolve(Spec{Files: []string{"compose.yaml"}, Images: []string{entry}}, plan.Program{}, ".")
	users := formatContainers(r, func(c *plan.Container) any { return c.User })
	if users != "db " || !strings.Contains(fmt.Sprint(r.Warnings), "no digest to verify") {
		t.Errorf("users %q, warnings %v", users, r.Warnings)
	}
}

func TestRedisPasswordIsReadFromCommandOrConfigFile(t *testing.T) {
	for service, want := range map[string]string{
		`command: redis-server --requirepass first-pw --save ""`:                          "first-pw",
		`command: [redis-server, --requirepass, "two words"]`:                             "two words",
		`command: [sh, -c, 'redis-server --requirepass "$$P"'], environment: {P: of-env}`: "of-env",
		`command: [sh, -c, 'redis-server --requirepass $$(cat /p)'], volumes: [./pw:/p]`:  "of-file",
		`command: redis-server /c/r.conf, volumes: [.:/c]`:                                "of-conf",
		`command: redis-server /c/r.conf --requirepass "", volumes: [.:/c]`:               "",
		`command: redis-server, environment: {REDIS_PASSWORD: unused-pw}`:                 "",
	} {
		r := resolveProject(t, "services: {db: {image: tool, "+service+"}}", nil,
			"pw", "of-file\n", "r.conf", "requirepass of-conf\n# requirepass other\n")
		var got string
		if r.Auth != nil {
			got = r.Auth.Password
		}
		if got != want || r.Errors != nil {
			t.Errorf("%s: %q %v, want %q", service, got, r.Errors, want)
		}
	}
}
