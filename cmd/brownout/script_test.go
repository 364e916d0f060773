package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"brownout/internal/runner"
)

// TestMain lets the test binary act as brownout when it is invoked under that name, and as a helper process when
// brownout re-executes itself.
func TestMain(m *testing.M) {
	if code, ok := runner.RunHelperProcess(os.Args); ok {
		os.Exit(code)
	}
	if filepath.Base(os.Args[0]) != "brownout" {
		_ = os.Setenv("COLUMNS", "0") // tests search the output of their child processes for whole sentences
	}
	// End-to-end tests wait about half of the time. More than two for each CPU finish no sooner, and starve their nodes.
	_ = flag.Set("test.parallel", strconv.Itoa(min(2*runtime.NumCPU(), 6)))
	testscript.Main(m, map[string]func(){"brownout": main, "serve-http": serveHTTP})
}

// serveHTTP is the command `serve-http ADDRESS`, a minimal program for exec targets. It answers every request with 404.
func serveHTTP() {
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("Serving HTTP on", listener.Addr())
	log.Fatal(http.Serve(listener, http.NotFoundHandler()))
}

func TestCommandLineSessionsInTestdataGiveTheExpectedOutput(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                "testdata/script",
		RequireUniqueNames: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("COLUMNS", "0")
			return nil
		},
	})
}
