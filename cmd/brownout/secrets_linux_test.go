package main

import (
	"bytes"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// echoingStore logs each request with its headers. Once it has taken 20 writes, it answers with that text too: as the
// value of a read, or as the error of every other write.
const echoingStore = `
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
data, writes = {}, []

class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def log_message(*_): pass

    def reply(self, status, body=None):
        echo = self.requestline + " " + repr(dict(self.headers))
        print(echo, file=sys.stderr, flush=True)
        body = echo.encode() if body is None else body
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path not in data: return self.reply(404, b"")
        self.reply(200, data[self.path] if len(writes) < 20 else None)

    def do_PUT(self):
        data[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        writes.append(self.path)
        if len(writes) > 20 and len(writes) % 2: return self.reply(500)
        self.reply(200, b"")

ThreadingHTTPServer(("", 8080), Handler).serve_forever()
`

func TestLiveSecretThatAStoreEchoesIsInNoFileAndNoOutput(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.File("/usr/bin/python3"))
	const secret = "madeUp7Qx2Lm9"
	forms := []string{secret, strings.TrimRight(base64.StdEncoding.EncodeToString([]byte("app:"+secret)), "=")}

	for _, auth := range []string{`{token: "${secret:ECHOED}"}`, `{user: app, password: "${secret:ECHOED}"}`} {
		dir, file := writeScenario(t, `version: 1
name: echo
target:
  kind: exec
  nodes: 1
  port: 8080
  command: /usr/bin/python3 ./store.py
  auth: `+auth+`
  client: {http: {get: "/kv/{key}", put: "/kv/{key}"}}
workload: {keys: {count: 3}, load: {rate: 100/s}}
timeline: {warmup: 0s, baseline: 2s}
`)
		if err := os.WriteFile(filepath.Join(filepath.Dir(file), "store.py"), []byte(echoingStore), 0o644); err != nil {
			t.Fatal(err)
		}

		first := newCLICommand(t.Context(), dir, "run", file, "--out", "r")
		first.Env = append(first.Environ(), "ECHOED="+secret)
		output, _ := first.CombinedOutput()
		written := map[string][]byte{"run": output}
		for _, command := range []string{
			"check r", "show --details r", "show -o json r", "report r", "diagnose r",
			"export r --format csv --out tables", "export r --format edn --out tables",
		} {
			written[command], _ = newCLICommand(t.Context(), dir, strings.Fields(command)...).CombinedOutput()
		}

		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				written[path], err = os.ReadFile(path)
			}
			return err
		})
		if log := written[filepath.Join(dir, "r/nodes/n1/stderr.log")]; err != nil || !bytes.Contains(log, []byte(" ***'")) {
			t.Fatalf("%v; the store logged no masked login:\n%.500s\n%s", err, log, output)
		}

		for place, text := range written {
			for _, form := range forms {
				if bytes.Contains(text, []byte(form)) {
					t.Errorf("with %s, %s has %s", auth, place, form)
				}
			}
		}
	}
}
