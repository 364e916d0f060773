package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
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
	_ = flag.Set("test.parallel", "6") // end-to-end tests mostly wait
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

func TestScript(t *testing.T) {
	t.Parallel()
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireUniqueNames: true})
}
