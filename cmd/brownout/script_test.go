package main

import (
	"flag"
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"brownout/internal/runner"
)

// The test binary is brownout when it is called so, and each of its helpers
// when brownout starts itself again.
func TestMain(m *testing.M) {
	if code, ok := runner.Helper(os.Args); ok {
		os.Exit(code)
	}
	_ = flag.Set("test.parallel", "4") // end-to-end tests mostly wait
	testscript.Main(m, map[string]func(){"brownout": main})
}

func TestScript(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireUniqueNames: true})
}
