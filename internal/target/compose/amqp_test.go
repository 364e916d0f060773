package compose

import (
	"cmp"
	"fmt"
	"testing"

	"brownout/internal/plan"
)

func TestRabbitMQLoginIsReadFromEnvironmentOrConfigFile(t *testing.T) {
	for service, want := range map[string]string{
		`environment: {RABBITMQ_PASSWORD: unused}`:                                ":@",
		`environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_VHOST: jobs}`: "app:guest@jobs",
		`environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_PASS: pw-1x}`: "app:pw-1x@",
		`volumes: ["./mq.conf:/etc/rabbitmq/rabbitmq.conf:ro"]`:                   "ops:pw-2x@",
	} {
		resolveProject(t, `services: {mq: {image: "db:1", `+service+"}}", nil,
			"mq.conf", "default_user = ops\ndefault_pass = pw-2x\n# default_vhost = no\n")
		spec := Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}}
		r := Resolve(spec, plan.Program{Client: []string{"amqp"}}, ".")
		if r.Errors != nil {
			t.Fatal(r.Errors)
		}
		login := cmp.Or(r.Auth, new(plan.Auth))
		if got := fmt.Sprintf("%s:%s@%s", login.User, login.Password, r.Groups[0].Program.Database); got != want {
			t.Errorf("%s: got %s, want %s", service, got, want)
		}
	}
}
