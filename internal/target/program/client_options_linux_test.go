package program

import (
	"slices"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/target/client"
)

func TestEveryBuiltInClientGetsTheUnknownErrors(t *testing.T) {
	for _, name := range plan.ProtocolNames() {
		p := &plan.Program{Command: []string{"true"}, Client: []string{name}, UnknownErrors: []string{"deposed"}}
		target, err := New(plan.Target{Program: p}, ".")
		if err != nil {
			t.Fatal(err)
		}

		if _, options := target.Protocol(); !slices.Equal(client.UnknownErrorsOf(options), p.UnknownErrors) {
			t.Errorf("%s has the options %v", name, options)
		}
	}
}
