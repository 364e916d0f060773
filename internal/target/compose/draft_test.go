package compose

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/plan"
)

// NewDraft must choose the replicas, the services that get faults and the client protocol.
func TestScenarioGeneratedFromComposeFileIdentifiesReplicasAndClientProtocol(t *testing.T) {
	// In the expected text, * marks a replica, ! a job, and - a service that is left out.
	for _, c := range [][2]string{
		{`cache: {image: redis}, t: {image: python, command: python3 -m unittest}`, "cache*6379 t-0 on cache redis"},
		{
			`a: {image: redis, command: redis-server --port 7002 --replicaof b 7001},
			b: {image: redis, command: --port 7001}, queue: {image: redis}`, "a*7002 b*7001 on b redis",
		},
		{
			`a: {image: redis, command: --cluster-enabled yes}, b: {image: redis, command: --cluster-enabled yes},
			c: {image: redis, command: redis-cli --cluster create a b}`, "a*6379 b*6379 c!0 on a redis",
		},
		{
			`a: {image: redis, command: redis-server s.conf --sentinel}, b: {image: valkey/valkey}`,
			"b*6379 on b redis",
		},
		{
			`app: {build: ., expose: [8000]}, cache: {image: redis}, db: {image: postgres},
			lb: {image: nginx, ports: [443, 80]}`, "cache6379 db*5432 lb80 on db on cache lb:80/",
		},
		{`db: {image: mongo}, gui: {image: mongo-express, ports: [8081]}`, "db*27017 on db"},
		{
			`db1: {image: mysql}, db2: {image: mysql}, lb: {image: haproxy, ports: [5000]}`,
			"db1*3306 db2*3306 on leader mysql",
		},
		{`cache: {image: redis}, db: {image: postgres}`, "db*5432 on db postgres"},
		{
			`web: {image: x, scale: 2, healthcheck: {test: "curl -f localhost:81/up || exit 1"}}`,
			"web*81 on web-1 web:81/up",
		},
		{`app: {image: redis, command: httpd, ports: [80]}, db: {image: redis}`, "db*6379 on db app:80/redis"},
		{`db: {image: mongo}, mq: {image: "rabbitmq:4-management", ports: [15672]}`, "mq*5672 on mq amqp"},
		{`es: {image: elasticsearch}`, "es*9200 on es es:9200/"},
		{`s: {image: quay.io/minio/minio, command: "server /data --address :9100"}`, "s*9100 on s s3"},
		{
			`m1: {image: minio/minio}, m2: {image: minio/minio}, lb: {image: nginx, ports: [9000]}`,
			"m1*9000 m2*9000 on m1 s3",
		},
		{`app: {build: ., ports: [8000]}, s: {image: minio/minio}`, "app8000 s*9000 on s app:8000/"},
		{`a: {image: tool}`, "declares a port"},
	} {
		resolveProject(t, "services: {"+strings.Join(strings.Fields(c[0]), " ")+"}", nil)
		d, err := NewDraft(Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}}, ".")
		if got := formatDraft(d); got != c[1] && !strings.Contains(fmt.Sprint(err), c[1]) {
			t.Errorf("%s: %s (%v), want %s", c[0], got, err, c[1])
		}
	}
}

func formatDraft(d Draft) (text string) {
	mark := func(set bool, sign string) string { return map[bool]string{true: sign}[set] }
	for _, r := range d.Roles {
		text += fmt.Sprint(r.Service, mark(r.Replica, "*"), mark(r.Job, "!"), mark(r.LeftOut, "-"), r.Port, " ")
	}
	for _, v := range d.Victims {
		text += "on " + v.On + " "
	}
	if f := d.Front; f != nil {
		text += fmt.Sprintf("%s:%d%s", f.Group, f.Port, f.Path)
	}
	return strings.TrimSpace(text + d.Client)
}

func TestScenarioGeneratedFromComposeFileUsesEnvExampleIfEnvIsMissing(t *testing.T) {
	resolveProject(t, `services: {db: {image: "db:${VERSION_HERE}", env_file: [.env, gone.env]}}`, nil,
		".env.example", "VERSION_HERE=1")
	d, err := NewDraft(Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}}, ".")
	if got := fmt.Sprint(d.Spec.EnvFallback); err != nil || got != "[.env=.env.example gone.env]" || len(d.Notes) != 2 {
		t.Fatalf("%s, notes %q, %v", got, d.Notes, err)
	}
	if r := Resolve(d.Spec, plan.Program{}, "."); r.Errors != nil || r.Groups[0].Program.Env["VERSION_HERE"] != "1" {
		t.Errorf("%+v", r)
	}
}

// FuzzSettings checks two properties for any shell script: a later flag overrides the script's settings, and healthURL
// returns either an absolute path or no port.
func FuzzSettings(f *testing.F) {
	f.Add(`x --port "${A:-1}" $(cat /a) a.conf`, uint16(7))
	f.Add("wget -qO- http://localhost:99999/a?b", uint16(0))
	f.Fuzz(func(t *testing.T, script string, port uint16) {
		p := &project{}
		want := strconv.Itoa(int(port))
		s := &service{argv: []string{"sh", "-c", script, "--port", want}, healthCommand: []string{script}}
		if got := p.serviceSetting(s, "port"); got != want {
			t.Errorf("port %q, want %s", got, want)
		}
		if port, path := p.healthURL(s); port != 0 && !strings.HasPrefix(path, "/") {
			t.Errorf("port %d, path %q", port, path)
		}
	})
}
