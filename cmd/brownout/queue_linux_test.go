package main

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

func TestExternalRabbitMQExample(t *testing.T) {
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("takes a minute; run make bugs")
	}
	needs.Host(t, needs.Root, needs.Program("/usr/lib/rabbitmq/bin/rabbitmq-server"))
	file, err := filepath.Abs("../../docs/examples/rabbitmq/quorum.yaml")
	if err != nil {
		t.Fatal(err)
	}
	res, _ := runForResult(t, file)
	wantPass(t, res)
	if len(res.Checks) == 0 || res.Checks[0].Verdict != run.Pass {
		t.Errorf("want every confirmed message delivered: %+v", res.Checks)
	}
}
