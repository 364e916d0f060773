package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"brownout/internal/plan"
	"brownout/internal/target/compose/image"
	"brownout/internal/target/compose/image/imagetest"
)

var testArchive = imagetest.Save(
	imagetest.Image{Name: "db:1", Config: v1.Config{
		Entrypoint: []string{"entry.sh"}, Cmd: []string{"db"}, Env: []string{"PATH=/bin", "A=image", "B=image"},
		User: "db", WorkingDir: "/srv", StopSignal: "SIGINT", Volumes: map[string]struct{}{"/data": {}, "/log": {}},
		ExposedPorts: map[string]struct{}{"7000/tcp": {}},
	}},
	imagetest.Image{Name: "checked:latest", Config: v1.Config{
		Cmd: []string{"x"}, Healthcheck: &v1.HealthConfig{Test: []string{"CMD-SHELL", "ping"}, Timeout: time.Second},
	}},
	imagetest.Image{Name: "tool:latest", Config: v1.Config{Cmd: []string{"tool"}}},
)

// resolveProject writes a compose file to a new directory named app, changes to that directory, and resolves the
// project. more holds additional files, as pairs of name and content.
func resolveProject(t *testing.T, text string, services map[string]Override, more ...string) ResolvedProject {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "app")
	t.Setenv(image.DirEnv, t.TempDir())
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	more = append(more, "compose.yaml", text, "images.tar", string(testArchive))
	for i := 0; i < len(more); i += 2 {
		if err := os.WriteFile(more[i], []byte(more[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	spec := Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}, Services: services}
	return Resolve(spec, plan.Program{Port: 7000, Client: []string{"redis"}, Env: map[string]string{"TAG": "1"}}, ".")
}

func TestReplicasGetTheUnknownErrorsOfTheClient(t *testing.T) {
	resolveProject(t, `services: {db: {image: "db:1"}}`, nil) // writes the project's files

	shared := plan.Program{Port: 7000, Client: []string{"redis"}, UnknownErrors: []string{"TRYAGAIN"}}
	r := Resolve(Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}}, shared, ".")
	if len(r.Groups) != 1 || len(r.Groups[0].Program.UnknownErrors) != 1 {
		t.Errorf("groups %+v, errors %v", r.Groups, r.Errors)
	}
}

func TestServiceSettingsAreMergedWithImageConfig(t *testing.T) {
	r := resolveProject(t, `
services:
  db:
    extends: {file: base.yaml, service: base}
    image: library/db:${TAG}
    command: db --peer 172.20.0.9 "a b"
    container_name: main
    hostname: db.local
    environment: {A: "${FROM_DOTENV}"}
    env_file: db.env
    networks: {default: {aliases: [store]}}
    volumes: [data:/data, ./db.env:/etc/db.env:ro, ./state:/state]
    tmpfs: /scratch:size=1m
    secrets: [pw]
    deploy: {resources: {limits: {cpus: "0.1", memory: 64M}}}
    ulimits: {nofile: 99}
    depends_on: {side: {condition: service_healthy}, prepare: {condition: service_completed_successfully}}
  side: {image: checked, networks: {default: {ipv4_address: 172.20.0.9}}}
  prepare: {image: "db:1", entrypoint: [sh]}
  off: {image: absent, profiles: [debug]}
volumes: {data: }
secrets: {pw: {file: ./.env}}
`, nil, ".env", "FROM_DOTENV=dotenv", "db.env", "C=file", "base.yaml",
		"services: {base: {restart: 'on-failure:2', shm_size: 2m}}")
	if len(r.Groups) != 3 {
		t.Fatalf("groups %v, errors %v", r.Groups, r.Errors)
	}
	side, prepare, db := r.Groups[0], r.Groups[1], r.Groups[2]
	want := plan.Group{
		Name: "db", Hostname: "db", Count: 1, Serves: true,
		After: []plan.After{{Group: "side", Until: plan.UntilReady}, {Group: "prepare", Until: plan.UntilCompleted}},
		Program: &plan.Program{
			Command: []string{"entry.sh", "db", "--peer", "172.20.0.9", "a b"}, Port: 7000, Client: []string{"redis"},
			Env: map[string]string{"PATH": "/bin", "A": "dotenv", "B": "image", "C": "file"},
			Container: &plan.Container{
				Service: "db", Image: "library/db:1", ImageID: prepare.Program.Container.ImageID,
				Archive: "images.tar", User: "db", Dir: "/srv", Hostname: "db.local",
				Aliases: []string{"db.local", "main", "store"}, ShmBytes: 2 << 20, CPUs: 0.1, MemoryBytes: 64 << 20,
				Ulimits: map[string][2]int64{"nofile": {99, 99}},
				Restart: "on-failure", MaxRestarts: 2, StopSignal: "SIGINT",
				Mounts: []plan.Mount{
					{Kind: "volume", Target: "/data", Source: "data"},
					{Kind: "bind", Target: "/etc/db.env", Source: "db.env", ReadOnly: true, IsFile: true},
					{Kind: "volume", Target: "/log", Source: "_db_log"},
					{Kind: "file", Target: "/run/secrets/pw", Source: ".env", Mode: 0o444},
					{Kind: "tmpfs", Target: "/scratch", Bytes: 1 << 20},
					{Kind: "bind", Target: "/state", Source: "state"},
				},
			},
		},
	}
	if diff := cmp.Diff(want, db); diff != "" {
		t.Error(diff)
	}
	health := plan.Question{Command: []string{"/bin/sh", "-c", "ping"}, Timeout: time.Second}
	health.Health = &plan.HealthSchedule{
		Interval: 30 * time.Second, StartInterval: 5 * time.Second, Retries: 3, Awaited: true,
	}
	if !reflect.DeepEqual(side.Program.Ready, health) {
		t.Errorf("the image's health check became %+v", side.Program.Ready)
	}
	if got := fmt.Sprint(prepare.Program.Command, prepare.Job); got != "[sh] true" {
		t.Errorf("a job with its own entrypoint: %s", got)
	}
}

func TestReplicasAndOneShotJobsAreInferredFromComposeFile(t *testing.T) {
	const members = `a: {image: "db:1"}, b: {image: "db:1"}, `
	for _, c := range []struct {
		services  string
		overrides map[string]Override
		want      string // the group names, with * after a replica and ! after a job
	}{
		{members + `front: {image: tool, ports: [7000]}`, nil, "a* b* front"},
		{members + `front: {image: "db:1", command: db grpc-proxy}`, nil, "a* b* front"},
		{members + `join: {image: "db:1", command: db-cli create, depends_on: [a, b]}`, nil, "a* b* join"},
		{members + `shell: {image: "db:1", command: sleep infinity}`, nil, "a* b* shell"},
		{members + `db-init: {image: "db:1", depends_on: [a]}`, nil, "a* b* db-init!"},
		{`seed: {image: "db:1"}, b: {image: "db:1", command: bash, depends_on: [seed]}`, nil, "b* seed*"},
		{`db: {image: "db:1"}, zk: {image: tool, scale: 3}`, nil, "db* zk"},
		{`nginx: {image: tool, expose: [7000]}, app: {image: checked, scale: 2}`, nil, "app nginx*"},
		{`leader: {image: "db:1"}, Web.1: {image: tool}`, nil, "svc-leader* web-1"},
		{
			members + `c: {image: absent}`,
			map[string]Override{"a": {Replica: new(false)}, "c": {Nodes: new(0)}},
			"a b*",
		},
		{
			members + `c: {image: tool}`,
			map[string]Override{"c": {Replica: new(true)}, "a": {Job: new(true)}},
			"a! b c*",
		},
	} {
		r := resolveProject(t, "services: {"+c.services+"}", c.overrides)
		var got []string
		for _, g := range r.Groups {
			got = append(got, g.Name+map[bool]string{true: "*"}[g.Serves]+map[bool]string{true: "!"}[g.Job])
		}
		for _, want := range strings.Fields(c.want) {
			if !strings.Contains(" "+strings.Join(got, " ")+" ", " "+want+" ") ||
				len(got) != len(strings.Fields(c.want)) {
				t.Errorf("%s: %v %v, want %s", c.services, got, r.Errors, c.want)
				break
			}
		}
	}
}

func TestResolveErrorsIncludeFileAndLine(t *testing.T) {
	for body, want := range map[string]string{
		"image: db:1\n    comand: x":                "compose.yaml:4: services.db.comand is not a key",
		"image: db:1\n    depends_on: [gone]":       "compose.yaml:4: service \"db\" depends on undefined",
		"image: db:1\n    volumes: [gone:/x]":       "compose.yaml:4: service \"db\" refers to undefined volume",
		"image: db:1\n    user: ${UNSET_HERE:?set}": "compose.yaml:4: ",
		"image: db:1\n    env_file: gone.env":       "compose.yaml:4: ",
		"image: db:1\n    restart: often":           "compose.yaml:4: ",
		"image: db:1\n    stop_signal: SIGNO":       "compose.yaml:4: service db: unknown signal",
		"image: db:1\n   user: x":                   "compose.yaml:4: ",
		"image: db:1\n    user: @x":                 "compose.yaml:4: invalid YAML",
		"image: db:1\n    user: a: b":               "compose.yaml:4: invalid YAML",
		"image: db:1\n\tuser: x":                    "line 4 is indented with a tab",
		"image:\u00a0db:1\n    user: x":             "line 3 has a no-break space",
		"image: db:1\n    scale: 99":                "has 99 containers",
		"image: db:2": "compose.yaml:3: service db: image db:2 is in none of target.images (found: " +
			"checked:latest, db:1, tool:latest); run: docker pull --platform " + image.Platform +
			" db:2 && docker save -o images.tar db:2",
		"build: .\n  t: {image: tool}": "run: docker compose -p app -f compose.yaml build db && " +
			"docker save -o images.tar app-db tool",
	} {
		r := resolveProject(t, "services:\n  db:\n    "+body+"\n", nil)
		if len(r.Errors) != 1 || !strings.Contains(r.Errors[0].String(), want) {
			t.Errorf("%q: %v, want %s", body, r.Errors, want)
		}
	}
}

func TestEachIgnoredComposeKeyYieldsOneWarning(t *testing.T) {
	r := resolveProject(t, `version: "3"
x-all: &all
  image: db:1
  cap_add: [NET_ADMIN]
  volumes: [both:/both]
services:
  a: {<<: *all, command: "db ${UNSET_HERE}"}
  b:
    <<: *all
    deploy: {replicas: 2, placement: {constraints: [x]}}
volumes: {both: }
`, nil)
	var got []string
	for _, w := range r.Warnings {
		got = append(got, fmt.Sprint(w.Line, " ", w.Msg))
	}
	want := []string{
		`0 The "UNSET_HERE" variable is not set. Defaulting to a blank string`,
		"5 volume both is shared by the nodes of a, b",
		"4 cap_add is ignored (a, b)", "10 deploy.placement is ignored (b)",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatal(diff, r.Errors)
	}
	if m := r.Groups[1].Program.Container.Mounts[0]; m.Kind != plan.MountShared {
		t.Errorf("the volume of two services is %+v", m)
	}
}

func TestContainerUserIsResolvedFromPasswdAndGroupFiles(t *testing.T) {
	const passwd, group = "root:x:0:0::/root:/bin/sh\ndb:x:70:71::/var/db:/bin/sh\n", "db:x:71:\nssl:x:9:www,db\n"
	for spec, want := range map[string]string{
		"": "{0 0 [] /root}", "db": "{70 71 [9] /var/db}", "70": "{70 71 [9] /var/db}", "db:ssl": "{70 9 [] /var/db}",
		"1001": "{1001 0 [] /}", "1001:5": "{1001 5 [] /}", "gone": `no user "gone"`, "70000": "not in 0 to 65535",
	} {
		if got := fmt.Sprint(lookupUser(spec, nil, passwd, group)); !strings.Contains(got, want) {
			t.Errorf("user %q: %s, want %s", spec, got, want)
		}
	}
}

func TestServiceCanWaitForTheLeaderOfAnother(t *testing.T) {
	leader := plan.After{Group: "seed", Until: plan.UntilLeader}
	r := resolveProject(t, `services: {seed: {image: "db:1"}, rest: {image: "db:1", depends_on: [seed]}}`,
		map[string]Override{"rest": {After: []plan.After{leader}}})
	if len(r.Groups) != 2 {
		t.Fatalf("groups %v, errors %v", r.Groups, r.Errors)
	}

	want := []plan.After{{Group: "seed", Until: plan.UntilStarted}, leader}
	if diff := cmp.Diff(want, r.Groups[1].After); diff != "" {
		t.Error(diff)
	}
}
