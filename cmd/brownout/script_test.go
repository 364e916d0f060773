package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/dev/needs"
	"brownout/internal/escape"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// TestMain lets the test binary act as brownout when it is invoked under that name, and as a helper process when
// brownout re-executes itself.
func TestMain(m *testing.M) {
	needs.DefaultTier()
	if code, ok := runner.RunHelperProcess(os.Args, scenarios.Entries{}); ok {
		os.Exit(code)
	}
	if filepath.Base(os.Args[0]) != "brownout" {
		_ = os.Setenv("COLUMNS", "0") // tests search the output of their child processes for whole sentences
	}
	// End-to-end tests wait about half of the time. More than two for each CPU finish no sooner, and starve their nodes.
	_ = flag.Set("test.parallel", strconv.Itoa(min(2*runtime.NumCPU(), 6)))
	testscript.Main(m, map[string]func(){
		"brownout":      main,
		"serve-http":    serveHTTP,
		"serve-keys":    serveKeys,
		"serve-replica": serveReplica,
	})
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

// serveKeys is the command `serve-keys ADDRESS DIRECTORY`, a key-value store over HTTP without group commit: it syncs
// one write at a time. It does not read its log back after a restart.
func serveKeys() {
	journal, err := os.Create(filepath.Join(os.Args[2], "log"))
	if err != nil {
		log.Fatal(err)
	}
	var values sync.Map
	var oneWrite sync.Mutex

	http.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		if value, ok := values.Load(r.PathValue("key")); ok {
			_, _ = w.Write(value.([]byte))
		} else {
			http.NotFound(w, r)
		}
	})
	http.HandleFunc("PUT /{key}", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		oneWrite.Lock()
		defer oneWrite.Unlock()
		_, err = fmt.Fprintf(journal, "%s %s\n", r.PathValue("key"), value)
		if err = errors.Join(err, journal.Sync()); err != nil {
			log.Fatal(err)
		}
		values.Store(r.PathValue("key"), value)
	})
	log.Fatal(http.ListenAndServe(os.Args[1], nil))
}

// A script runs brownout with "call brownout", which saves the start of a process. A command that needs the script's
// stdin or environment variables uses "exec brownout".
func TestCommandLineSessionsInTestdataGiveTheExpectedOutput(t *testing.T) {
	scripts, err := filepath.Abs("testdata/script")
	if err != nil {
		t.Fatal(err)
	}

	// A call changes this process's directory and output, so this test must not run in parallel with others.
	t.Chdir(t.TempDir())
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); name != "PATH" && name != "TMPDIR" {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("COLUMNS", "0")
	t.Setenv(execute.DryRunUnlimitedEnv, "1") // the dry-run limits apply to the whole process

	var oneCall sync.Mutex
	call := func(script *testscript.TestScript, mustFail bool, argv []string) {
		oneCall.Lock()
		defer oneCall.Unlock()
		if code := callBrownout(t.Context(), script, argv); (code != 0) != mustFail {
			script.Fatalf("unexpected exit code %d", code)
		}
	}
	testscript.Run(t, testscript.Params{
		Dir:                scripts,
		RequireUniqueNames: true,
		Cmds:               map[string]func(*testscript.TestScript, bool, []string){"call": call},
		Setup: func(env *testscript.Env) error {
			env.Setenv("COLUMNS", "0")
			return nil
		},
	})
}

// callBrownout runs a command line in this process and in the script's directory, and returns its exit code.
func callBrownout(ctx context.Context, script *testscript.TestScript, argv []string) int {
	script.Check(os.Chdir(script.MkAbs(".")))
	console.PrintedWarnings.Clear()

	defer func(args []string) { os.Args = args }(os.Args)
	os.Args = argv
	defer func(out, errOut *escape.Writer) { console.Stdout, console.Stderr = out, errOut }(console.Stdout,
		console.Stderr)
	console.Stdout, console.Stderr = escape.NewWriter(script.Stdout()), escape.NewWriter(script.Stderr())

	// Commands choose their format by whether these files are terminals.
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	script.Check(err)
	defer null.Close()
	defer func(out, errOut *os.File) { os.Stdout, os.Stderr = out, errOut }(os.Stdout, os.Stderr)
	os.Stdout, os.Stderr = null, null

	return runCLI(ctx, argv[1:])
}
