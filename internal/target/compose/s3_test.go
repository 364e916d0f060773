package compose

import (
	"cmp"
	"fmt"
	"testing"

	"brownout/internal/plan"
)

func TestMinIOLoginPortAndRegionAreReadFromTheService(t *testing.T) {
	for service, want := range map[string]string{
		`minio: {image: "db:1", ports: [9001]}`:                                                 "minioadmin:minioadmin@9000/",
		`minio: {image: "db:1", command: "server --address :9100 --console-address :9101"}`:     "minioadmin:minioadmin@9100/",
		`minio: {image: "db:1", environment: {MINIO_ROOT_USER: u, MINIO_ROOT_PASSWORD: pw-3x}}`: "u:pw-3x@9000/",
		`minio: {image: "db:1", environment: {MINIO_SECRET_KEY: pw-4x, MINIO_REGION: eu}}`:      "minioadmin:pw-4x@9000/eu",
		`garage: {image: "db:1", ports: [3900]}`:                                                ":@3900/",
	} {
		resolveProject(t, "services: {"+service+"}", nil)
		spec := Spec{Files: []string{"compose.yaml"}, Images: []string{"images.tar"}}
		r := Resolve(spec, plan.Program{Client: []string{"s3"}, API: &plan.ClientAPI{S3: &plan.S3API{}}}, ".")
		if r.Errors != nil {
			t.Fatal(r.Errors)
		}
		login := cmp.Or(r.Auth, new(plan.Auth))
		p := r.Groups[0].Program
		if got := fmt.Sprintf("%s:%s@%d/%s", login.User, login.Password, p.Port, p.API.S3.Region); got != want {
			t.Errorf("%s: got %s, want %s", service, got, want)
		}
	}
}
